/** Applies `extendJobs` and `releaseJobs`, the forms of `extend` and `fail` with job options, and `storeTraces`. */

import { DEAD_LETTER_NOW } from "../../format/commands/command.ts";
import {
  type JobExtension,
  type JobRelease,
  KEEP_DEADLINE,
  KEEP_DEADLINE_STOPPING,
  readExtendJobs,
  readReleaseJobs,
} from "../../format/commands/job-commands.ts";
import { SETTLED } from "../../format/commands/outcome.ts";
import { readStoreTraces } from "../../format/history/history-commands.ts";
import { PLAIN_JOB } from "../../format/messages/job-record.ts";
import { type Core, STEP } from "../../state/core.ts";
import type { Located } from "../../state/message-location.ts";
import { locate } from "../../state/message-location.ts";
import { FLAG_BACKOFF, STATE } from "../../state/pages/page-layout.ts";
import { jobsOf, type QueueState } from "../../state/queue.ts";
import { countEvent } from "../../state/statistics/job-events.ts";
import { type Call, queueOf } from "../call.ts";
import { hasDeadLetterQueue, moveToDeadLetterQueue } from "../dead-letters/dead-letter.ts";
import { recordTrace } from "../history/recording.ts";
import { raiseLevelFor } from "../levels/raise-level.ts";
import { holdGroup } from "../limits/delivery-limits.ts";
import { dropsDetail, storeFailure } from "../limits/memory-cap.ts";
import { isCancelled, recordFailedAttempt } from "../messages/job-index.ts";
import { countPostponement, restartRetention } from "../messages/retention.ts";
import { detach } from "../messages/state-transitions.ts";
import { policyDelayMs, retryAfter } from "./retry.ts";
import {
  checkLease,
  completeSettle,
  hasLeaseEnded,
  interruptLease,
  settle,
  uncountRun,
} from "./settle.ts";
import {
  claimLease,
  flagStopping,
  observeFailure,
  recordAttemptEnd,
  tryCountInterruption,
} from "./worker-leases.ts";

/** Applies `extendJobs`. */
export function applyExtendJobs(core: Core, call: Call): void {
  settleEach(core, call, readExtendJobs(call.reader()), (queue, lease) => {
    const { progress } = lease;
    const result =
      lease.ms === KEEP_DEADLINE || lease.ms === KEEP_DEADLINE_STOPPING
        ? keepDeadline(core, queue, lease)
        : settle(core, queue, { kind: "extend", failure: "", ...lease });
    const found = progress === "" ? undefined : locate(queue, lease.sequence);
    if (result !== SETTLED.ok || found === undefined) return result;
    const { page, position } = found;
    // An extension of 0 ms ends the lease.
    if (page.state(position) === STATE.leased && !dropsDetail(core, queue, "progress"))
      page.setJob(position, { ...(page.job(position) ?? PLAIN_JOB), progress });
    return result;
  });
}

/** Returns what an extension would, and leaves the deadline as it is. */
function keepDeadline(core: Core, queue: QueueState, lease: JobExtension): number {
  const found = locate(queue, lease.sequence);
  if (found === undefined) return SETTLED.gone;
  const { page, position } = found;
  const checked = checkLease(page, position, lease.token);
  if (checked !== SETTLED.ok) return checked;
  if (hasLeaseEnded(core, page, position)) return SETTLED.notInFlight;
  // The caller may store a progress report.
  core.touch(page);
  if (lease.isFlagged === true) claimLease(core, page, position);
  if (lease.ms === KEEP_DEADLINE_STOPPING) flagStopping(core, page, position);
  return isCancelled(page, position) ? SETTLED.cancelled : SETTLED.ok;
}

/** Applies `releaseJobs`. */
export function applyReleaseJobs(core: Core, call: Call): void {
  settleEach(core, call, readReleaseJobs(call.reader()), (queue, lease) =>
    release(core, queue, lease),
  );
}

/** Applies `storeTraces`. */
export function applyStoreTraces(core: Core, call: Call): void {
  settleEach(core, call, readStoreTraces(call.reader()), (queue, { sequence, token, stack }) => {
    const found = locate(queue, sequence);
    if (found === undefined) return SETTLED.gone;
    const checked = checkLease(found.page, found.position, token);
    if (checked !== SETTLED.ok) return checked;
    if (hasLeaseEnded(core, found.page, found.position)) return SETTLED.notInFlight;
    recordTrace(core, found.page, found.position, stack);
    return SETTLED.ok;
  });
}

/** Applies a command whose result for each lease is what `act` returns. */
export function settleEach<Lease extends { readonly sequence: number }>(
  core: Core,
  call: Call,
  leases: readonly Lease[],
  act: (queue: QueueState, lease: Lease) => number,
): void {
  const queue = queueOf(core, call);
  if (queue === undefined) return;
  core.touch(queue);
  core.chain.mix(STEP.settle);
  core.chain.number(queue.id);
  const results = leases.map((lease) => act(queue, lease));
  for (const result of results) core.chain.mix(result);
  call.results.set(results);
  const allOk = results.every((result) => result === SETTLED.ok);
  completeSettle(call, queue, results.length, allOk);
}

function release(core: Core, queue: QueueState, lease: JobRelease): number {
  const found = locate(queue, lease.sequence);
  if (found === undefined) return SETTLED.gone;
  const { page, position } = found;
  const checked = checkLease(page, position, lease.token);
  if (checked !== SETTLED.ok) return checked;
  if (hasLeaseEnded(core, page, position)) return SETTLED.notInFlight;
  const { ms, failure, usesRetryPolicy, holdGroupMs } = lease;
  core.touch(page);
  if (lease.isPostponed === true) return postpone(core, found, lease);
  if (lease.isInterrupted === true && tryCountInterruption(core, page, position))
    return interruptLease(core, page, position);
  const isCrash = lease.isFlagged === true || lease.isInterrupted === true;
  recordAttemptEnd(core, page, position, isCrash && ms !== DEAD_LETTER_NOW);
  if (failure !== "" || usesRetryPolicy || ms === DEAD_LETTER_NOW) {
    countEvent(queue, "failed");
    observeFailure(core, page, position, failure);
    recordFailedAttempt(core, found, failure);
  }
  // The reason follows the attempt, so that the page does not first store a second copy of it.
  storeFailure(core, page, position, failure);
  holdGroupOf(core, found, holdGroupMs);
  detach(core, page, position);
  if (ms === DEAD_LETTER_NOW && hasDeadLetterQueue(core, queue)) {
    moveToDeadLetterQueue(core, page, position);
    return SETTLED.ok;
  }
  const byPolicy = usesRetryPolicy ? policyDelayMs(page, position) : undefined;
  retryAfter(core, page, position, byPolicy ?? (ms === DEAD_LETTER_NOW ? 0 : ms));
  return SETTLED.ok;
}

/** Ends a lease without counting its delivery. The message keeps the failure reason of its last counted attempt. */
function postpone(core: Core, message: Located, { ms, holdGroupMs, batchCap }: JobRelease): number {
  const { page, position } = message;
  raiseLevelFor(core, "canPostpone");
  const isHeld = holdGroupOf(core, message, holdGroupMs);
  detach(core, page, position);
  uncountRun(core, page, position);
  restartRetention(core, message, core.now + ms);
  if (batchCap !== undefined) storeBatchCap(core, message, batchCap);
  else if (core.rules.countsPostponements) countPostponement(message);
  // A delay of its own would outlast a resume of the group, and at the head of a FIFO group would block all of it.
  const waitsForHold = isHeld && ms === holdGroupMs && core.rules.postponesBehindHold;
  const isDelayed = retryAfter(core, page, position, waitsForHold ? 0 : ms);
  // The receive count may be 0 again, so a change of the queue's delay would take this for the initial delay.
  if (isDelayed && page.queue.fifo !== undefined) page.setFlag(position, FLAG_BACKOFF);
  return SETTLED.ok;
}

/** A queue that is short of memory only replaces caps. Each worker also remembers the caps that it has set. */
function storeBatchCap(core: Core, { page, position }: Located, batchCap: number): void {
  const job = page.job(position) ?? PLAIN_JOB;
  if (job.batchCap === undefined && dropsDetail(core, page.queue, "attempt")) return;
  // A receive reads job records only in a queue that has job state.
  jobsOf(core, page.queue);
  page.setJob(position, { ...job, batchCap });
  core.chain.mix(batchCap);
}

/** Returns whether the hold has been stored. */
function holdGroupOf(core: Core, { page, position }: Located, ms: number): boolean {
  const group = page.group(position);
  return ms > 0 && group > 0 && holdGroup(core, page.queue, group, core.now + ms);
}
