/** Applies receives. Messages are chosen at apply time, so a lease is always replicated before a consumer sees it. */

import type { ClusterTimeMs, DurationMs } from "@kqueuey/base";
import {
  QUEUE_DEFAULT,
  RECEIVE_BOUNDED,
  RECEIVE_NAMED,
  RECEIVE_WORKER,
  WORKER_FLAGS,
} from "../../format/commands/command.ts";
import type { GrantedOutcome } from "../../format/commands/outcome.ts";
import { countsOf } from "../../format/fan-in/child-counts.ts";
import type { Key } from "../../format/keys.ts";
import { KEY_WORDS } from "../../format/keys.ts";
import { hasFanIn, type Job } from "../../format/messages/job-record.ts";
import { hasLimits } from "../../format/queues/job-attributes.ts";
import type { Core } from "../../state/core.ts";
import { STEP } from "../../state/core.ts";
import { envelopeOriginOf } from "../../state/pages/notifications.ts";
import type { QueueState } from "../../state/queue.ts";
import type { Call } from "../call.ts";
import { queueOf, reject } from "../call.ts";
import { requeue } from "../dead-letters/dead-letter.ts";
import { recordReceiver } from "../history/recording.ts";
import {
  hasCrashedTwice,
  isWorkerLease,
  lastAttemptOf,
  markWorkerLeases,
} from "../leases/worker-leases.ts";
import { chargeQueue, isNearLimit, queueAllowance } from "../limits/delivery-limits.ts";
import { leaseRange } from "../messages/ranges.ts";
import { resultDemandOf } from "../messages/unique-slots.ts";
import {
  type Allowance,
  closeAllowance,
  type Grant,
  openAllowance,
  takeReady,
} from "./granting.ts";
import { chooseFairly } from "./receive-fair.ts";
import { chooseFromGroups, recordAttempt, repeatAttempt } from "./receive-fifo.ts";

const attemptKey: Key = new Uint32Array(KEY_WORDS);

/** Applies `receive` to any type of queue. */
export function applyReceive(core: Core, call: Call): void {
  const queue = queueOf(core, call);
  if (queue === undefined) return;
  const flags = call.u16();
  const limit = flags & ~(RECEIVE_WORKER | RECEIVE_NAMED | WORKER_FLAGS);
  const bytes = call.u32();
  const requestedMs = call.u32();
  const inFlightMax = (limit & RECEIVE_BOUNDED) === 0 ? Number.POSITIVE_INFINITY : call.u32();
  const worker = (flags & RECEIVE_WORKER) === 0 ? "" : call.text();
  const { fifo } = queue;
  const hasAttempt = fifo !== undefined && call.key(attemptKey);
  if (hasAttempt) {
    const repeated = repeatAttempt(core, call, { queue, fifo, key: attemptKey });
    if (repeated !== undefined) {
      core.touch(queue);
      endReceive(core, call, queue, { repeated: true, ...repeated });
      return;
    }
  }
  // A FIFO queue has its own in-flight limit, at which a receive returns nothing instead of being rejected.
  const capacity = fifo === undefined ? inFlightMax - queue.inFlight : Number.POSITIVE_INFINITY;
  if (capacity <= 0) {
    reject(core, call, "in-flight-limit");
    return;
  }
  const messages = Math.min(limit & ~RECEIVE_BOUNDED, capacity, queueAllowance(core, queue));
  const leaseMs =
    requestedMs === QUEUE_DEFAULT ? queue.attributes.visibilityTimeoutMs : requestedMs;
  // A lease of 0 ms has ended before its worker could claim it.
  const isWorker = (flags & WORKER_FLAGS) !== 0 && core.rules.marksWorkerLeases && leaseMs > 0;
  const grantFirst = queue.nextToken;
  let isInterrupted = false;
  if (queue.available > 0 && messages > 0) {
    core.touch(queue);
    const allowance = openAllowance(core, messages, bytes, leaseMs);
    // A FIFO queue is served group by group. Otherwise redelivered messages precede fresh ones, each in sequence order.
    if (fifo !== undefined) chooseFromGroups(core, call, { queue, fifo, allowance });
    else if (queue.fair !== undefined)
      chooseFairly(core, call, { queue, fair: queue.fair, allowance, isWorker });
    else if (choose(core, call, queue, { allowance, redelivered: true })) {
      choose(core, call, queue, { allowance, redelivered: false });
    }
    isInterrupted = closeAllowance(core, allowance) && call.leased.count === 0;
    if (queue.jobs !== undefined && call.leased.count > 0)
      chargeQueue(core, queue, call.leased.count);
  }
  recordReceiver(core, call, queue, worker);
  if (isWorker && call.leased.count > 0) markWorkerLeases(core, call.leased);
  const grant = { grantFirst, leaseMs };
  if (hasAttempt && leaseMs > 0 && call.leased.count > 0) {
    recordAttempt(core, call, { fifo, key: attemptKey, grant });
  }
  endReceive(core, call, queue, { repeated: false, grantFirst, leaseMs });
  if (isInterrupted && call.outcome?.kind === "granted")
    call.outcome = { isInterrupted, ...call.outcome };
}

function endReceive(
  core: Core,
  call: Call,
  queue: QueueState,
  end: Grant & { readonly repeated: boolean },
): void {
  const { grantFirst, leaseMs } = end;
  const count = call.leased.count;
  core.chain.mix(STEP.grant);
  core.chain.number(queue.id);
  core.chain.number(grantFirst);
  core.chain.mix(count);
  if (count > 0) recordGrant(call, { grantFirst, leaseMs });
  if (call.needsOutcome) {
    call.outcome = grantedOutcome(core, call, queue, {
      grantFirst: count === 0 ? 0 : grantFirst,
      grantCount: count,
      leaseMs,
      replayed: end.repeated,
    });
  }
  // A lease of 0 ms leaves the messages visible. Requeue them only now, so that this receive cannot choose them twice.
  if (leaseMs === 0) call.leased.forEachMessage((page, position) => requeue(core, page, position));
}

/** Grants either redelivered or fresh messages. Returns false if the allowance is used up. */
function choose(
  core: Core,
  call: Call,
  queue: QueueState,
  from: { allowance: Allowance; redelivered: boolean },
): boolean {
  const { allowance, redelivered } = from;
  for (;;) {
    const page = queue.pages.firstReady(redelivered);
    if (page === undefined) return true;
    let position = page.nextReady(0, redelivered);
    while (position >= 0) {
      if (!takeReady(core, call, { page, position, redelivered, allowance })) return false;
      if (page.live === 0) break;
      if (!redelivered) leaseRange(core, call, { page, first: position }, allowance);
      position = page.nextReady(position + 1, redelivered);
    }
  }
}

/** Writes the retry record: the tokens, the lease duration and the ranges of sequence numbers. */
function recordGrant(call: Call, grant: { grantFirst: number; leaseMs: number }): void {
  const record = call.beginRecord();
  if (record === undefined) return;
  const count = call.leased.count;
  record.u48(grant.grantFirst);
  record.u16(count);
  record.u32(grant.leaseMs);
  call.leased.writeSequences(record);
}

/** Builds the outcome for the call's messages, which must already be leased. */
export function grantedOutcome(
  core: Core,
  call: Call,
  queue: QueueState,
  grant: { grantFirst: number; grantCount: number; leaseMs: number; replayed: boolean },
): GrantedOutcome {
  const count = call.leased.count;
  // All columns share one buffer, so a grant costs one off-heap allocation instead of seven.
  const buffer = new ArrayBuffer(count * 48);
  const wide = count * 8;
  const sequences = new Float64Array(buffer, 0, count);
  const entries = new Float64Array(buffer, wide, count);
  const tokens = new Float64Array(buffer, wide * 2, count);
  const deadlines = new Float64Array(buffer, wide * 3, count);
  const receiveCounts = new Uint32Array(buffer, wide * 5 + count * 4, count);
  const firstReceived = new Float64Array(buffer, wide * 4, count);
  const offsets = new Uint32Array(buffer, wide * 5, count);
  let filled = 0;
  let requiresClaims: true | undefined;
  call.leased.forEachRange((page, first, length) => {
    const token = page.token(first);
    const deadline = page.visibleAt(first);
    const receiveCount = page.receiveCount(first);
    const firstReceivedAt = page.firstReceived(first);
    for (let i = filled, position = first; position < first + length; i++, position++) {
      sequences[i] = page.firstSequence + position;
      entries[i] = page.entry(position);
      offsets[i] = page.offset(position);
      tokens[i] = token + (position - first);
      deadlines[i] = deadline;
      receiveCounts[i] = receiveCount;
      firstReceived[i] = firstReceivedAt;
    }
    filled += length;
    if (isWorkerLease(page, first)) requiresClaims = true;
  });
  const origins = originColumns(call);
  const outcome: GrantedOutcome = {
    kind: "granted",
    queueId: queue.id,
    replayed: grant.replayed,
    grantFirst: grant.grantFirst,
    grantCount: grant.grantCount,
    count,
    leaseMs: grant.leaseMs as DurationMs,
    nowMs: core.now as ClusterTimeMs,
    sequences,
    entries,
    offsets,
    tokens,
    deadlines,
    receiveCounts,
    firstReceived,
    requiresClaims,
    originQueues: origins?.originQueues,
    originSequences: origins?.originSequences,
    sourceQueues: origins?.sourceQueues,
    failures: queue.failures.size > 0 ? failuresOf(call) : undefined,
  };
  const marked = withLastAttempts(
    core,
    origins !== undefined ? withEnvelopes(outcome, call) : outcome,
    call,
    queue,
  );
  const whole = withCrashes(marked, call);
  const hasJobFields = queue.jobs !== undefined || isBounded(queue);
  return hasJobFields ? withJobFields(core, whole, call, queue) : whole;
}

/** Whether the queue has a limit or a maximum length, so that the end of a job can make room for another. */
function isBounded({ attributes: { jobs } }: QueueState): boolean {
  return hasLimits(jobs) || jobs?.maxMessages !== undefined;
}

/** Adds the origins from which the node or edge that responds renders envelopes. */
function withEnvelopes(outcome: GrantedOutcome, { leased }: Call): GrantedOutcome {
  if (!leased.hasPage((page) => page.notifications !== undefined)) return outcome;
  const envelopes = leased.map(envelopeOriginOf);
  return envelopes.some(Boolean) ? { envelopes, ...outcome } : outcome;
}

/** Marks the messages that have no further attempt after this one. */
function withLastAttempts(
  core: Core,
  outcome: GrantedOutcome,
  call: Call,
  queue: QueueState,
): GrantedOutcome {
  const policy = queue.attributes.deadLetter;
  if (policy === undefined || !core.rules.reportsLastAttempts) return outcome;
  if (outcome.receiveCounts.every((count) => count < policy.maximumReceives)) return outcome;
  const isLastAttempt = new Uint8Array(
    call.leased.map((page, position) => lastAttemptOf(core, page, position)),
  );
  return isLastAttempt.some(Boolean) ? { isLastAttempt, ...outcome } : outcome;
}

/** Marks the messages that have crashed twice, which have had at least two deliveries before this one. */
function withCrashes(outcome: GrantedOutcome, { leased }: Call): GrantedOutcome {
  if (!outcome.requiresClaims || outcome.receiveCounts.every((count) => count <= 2)) return outcome;
  const column = leased.map((page, position) => Number(hasCrashedTwice(page, position)));
  return column.some(Boolean) ? { crashedTwice: new Uint8Array(column), ...outcome } : outcome;
}

/** Adds what the worker needs to know about the job features of the queue and of the messages. */
function withJobFields(
  core: Core,
  outcome: GrantedOutcome,
  call: Call,
  queue: QueueState,
): GrantedOutcome {
  const jobs = call.leased.map((page, position) => page.jobs?.options(position));
  const keeps = jobs.map(resultDemandOf);
  const isEndAwaited = isBounded(queue) || jobs.some((job) => Boolean(job?.slot));
  return {
    ...(isEndAwaited && core.rules.reportsAwaitedEnds && { isEndAwaited }),
    ...(jobs.some((job) => job?.batchCap !== undefined) && {
      batchCaps: Uint16Array.from(jobs, (job) => job?.batchCap ?? 0),
    }),
    ...(jobs.some(hasFanIn) && fanInColumns(jobs)),
    ...(queue.jobs?.isPrioritized === true && { pacing: "prioritized" }),
    ...(isNearLimit(core, queue) && { pacing: "limited" }),
    ...(keeps.some(Boolean) && { keepsResult: new Uint8Array(keeps) }),
    ...outcome,
  };
}

function fanInColumns(
  jobs: readonly (Pick<Job, "children" | "place"> | undefined)[],
): Pick<GrantedOutcome, "children" | "hasPlace"> {
  const children = jobs.map((job) => countsOf(job?.children));
  const places = jobs.map((job) => Number(job?.place !== undefined));
  return {
    ...(children.some(Boolean) && { children }),
    ...(places.some(Boolean) && { hasPlace: new Uint8Array(places) }),
  };
}

/** Returns the failure reason of each of the call's messages, or undefined if none has one. */
function failuresOf(call: Call): readonly string[] | undefined {
  const failures = call.leased.map((page, position) => page.failure(position));
  return failures.some((failure) => failure !== "") ? failures : undefined;
}

/** Returns undefined if none of the call's messages was moved here. */
function originColumns({
  leased,
}: Call): Pick<GrantedOutcome, "originQueues" | "originSequences" | "sourceQueues"> | undefined {
  if (!leased.hasPage((page) => page.origin !== undefined)) return undefined;
  const originQueues = new Float64Array(leased.count);
  const originSequences = new Float64Array(leased.count);
  const sourceQueues = new Float64Array(leased.count);
  leased.forEachMessage((page, position, i) => {
    originQueues[i] = page.originQueue(position);
    originSequences[i] = page.originSequence(position);
    sourceQueues[i] = page.sourceQueue(position);
  });
  return originQueues.some((id) => id !== 0)
    ? { originQueues, originSequences, sourceQueues }
    : undefined;
}
