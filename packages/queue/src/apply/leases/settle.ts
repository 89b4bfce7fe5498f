/**
 * Applies the commands that act on existing leases: `tombstone` (acknowledge), `extend`, `release`, `undelivered` (undo
 * a receive whose response was not delivered) and `fail` (release with a failure reason). tombstone.ts reads the
 * receipts of acknowledgements.
 */

import { assert } from "@kqueuey/base";
import { DEAD_LETTER_NOW, EXTEND_REVIVES, type LeaseFlag } from "../../format/commands/command.ts";
import { readLeaseFlags } from "../../format/commands/lease-flags.ts";
import { SETTLED } from "../../format/commands/outcome.ts";
import { keyText } from "../../format/keys.ts";
import { LEASE_TOTAL_MS_MAX } from "../../format/limits.ts";
import { hasLimits } from "../../format/queues/job-attributes.ts";
import type { Core } from "../../state/core.ts";
import { STEP } from "../../state/core.ts";
import { GRACES_MASK, keepMarks } from "../../state/pages/lease-marks.ts";
import { FLAG_BACKOFF, FLAG_LEASE, FLAG_REISSUED, STATE } from "../../state/pages/page-layout.ts";
import type { QueuePage, QueueState } from "../../state/queue.ts";
import { countEvent } from "../../state/statistics/job-events.ts";
import type { Call } from "../call.ts";
import { queueOf } from "../call.ts";
import {
  deadLettersImmediately,
  dropIfObsolete,
  hasDeadLetterQueue,
  isExhausted,
  moveToDeadLetterQueue,
  requeue,
} from "../dead-letters/dead-letter.ts";
import { recordFinished, recordUncountedRun } from "../history/recording.ts";
import { isGroupPaused } from "../limits/delivery-limits.ts";
import { storeFailure } from "../limits/memory-cap.ts";
import { dropIfCancelled } from "../messages/cancelled-lease.ts";
import { isAcknowledged, isCancelled, recordFailedAttempt } from "../messages/job-index.ts";
import { deleteMessage, detach, putDelayed, putLeased } from "../messages/state-transitions.ts";
import { hasToken } from "../receives/granting.ts";
import { storeResult } from "../results/results.ts";
import { graceEndOf } from "./lease-grace.ts";
import { expiryDelayMs } from "./retry.ts";
import { claimLease, observeFailure, recordAttemptEnd, uncountCrash } from "./worker-leases.ts";

type SettleKind = "tombstone" | "extend" | "release" | "undelivered" | "fail";

/** Applies a settle command to each of its receipts, with a separate result for each. */
export function applySettle(core: Core, call: Call, kind: Exclude<SettleKind, "tombstone">): void {
  const queue = queueOf(core, call);
  if (queue === undefined) return;
  core.touch(queue);
  const reader = call.reader();
  const flags = readLeaseFlags(reader);
  const count = flags.length;
  call.at = reader.position;
  const timed = kind === "extend" || kind === "release" || kind === "fail";
  let allOk = true;
  core.chain.mix(STEP.settle);
  core.chain.number(queue.id);
  for (let i = 0; i < count; i++) {
    const sequence = call.u48();
    const token = call.u48();
    const ms = timed ? call.u32() : 0;
    const failure = kind === "fail" ? call.text() : "";
    const result = settle(core, queue, {
      kind,
      sequence,
      token,
      ms,
      failure,
      isFlagged: flags[i] === 1,
    });
    call.results[i] = result;
    if (result !== SETTLED.ok) allOk = false;
    core.chain.mix(sequence * 8 + result);
  }
  completeSettle(call, queue, count, allOk);
}

/** Completes a settle command, whose `count` results are in `call.results`. */
export function completeSettle(call: Call, queue: QueueState, count: number, allOk: boolean): void {
  const record = call.beginRecord();
  record?.u16(count);
  record?.u8(allOk ? 1 : 0);
  if (!allOk) record?.raw(call.results.subarray(0, count));
  if (!call.needsOutcome) return;
  const results = call.results.slice(0, count);
  call.outcome = { kind: "settled", queueId: queue.id, results, replayed: false };
}

interface Lease extends LeaseFlag {
  readonly kind: SettleKind;
  readonly sequence: number;
  readonly token: number;
  readonly ms: number;
  readonly failure: string;
}

/** Returns `SETTLED.ok` if the message is still in its queue and `token` is its current fencing token. */
export function checkLease(page: QueuePage, position: number, token: number): number {
  const state = page.state(position);
  if (state === STATE.dead || state === STATE.outbox) return SETTLED.gone;
  return hasToken(page, position, token) ? SETTLED.ok : SETTLED.stale;
}

/** Acts on one lease, and returns its `SETTLED` result. */
export function settle(core: Core, queue: QueueState, lease: Lease): number {
  const page = queue.find(lease.sequence);
  if (page === undefined) return SETTLED.gone;
  const position = lease.sequence - page.firstSequence;
  const checked = checkLease(page, position, lease.token);
  if (checked !== SETTLED.ok) return checked;
  const isFlagged = lease.isFlagged === true;
  switch (lease.kind) {
    case "tombstone":
      // An expired lease can still be acknowledged until the message is leased again. FIFO queues do not allow this,
      // because the expiry has already unlocked the message group.
      if (queue.fifo !== undefined && hasLeaseEnded(core, page, position))
        return SETTLED.notInFlight;
      return acknowledge(core, page, position);
    case "undelivered":
      if ((page.flags(position) & FLAG_REISSUED) !== 0) return SETTLED.stale;
      return undoLease(core, page, position);
    case "extend": {
      const revives = lease.ms >= EXTEND_REVIVES;
      const ms = revives ? lease.ms - EXTEND_REVIVES : lease.ms;
      if (!hasLeaseEnded(core, page, position))
        return extend(core, page, { position, ms, claims: isFlagged });
      if (isFlagged || !revives || !isRevivable(page, position)) return SETTLED.notInFlight;
      // An extension of 0 has nothing to do if the message is already visible.
      return ms === 0 && !isBackingOff(page, position)
        ? SETTLED.ok
        : extend(core, page, { position, ms });
    }
    case "release":
      if (hasLeaseEnded(core, page, position)) return SETTLED.notInFlight;
      if (page.failure(position) !== "") setFailure(core, page, position, "");
      return release(core, page, { position, ms: lease.ms, isCrash: isFlagged });
    case "fail":
      if (hasLeaseEnded(core, page, position)) return SETTLED.notInFlight;
      setFailure(core, page, position, lease.failure);
      countEvent(queue, "failed");
      observeFailure(core, page, position, lease.failure);
      if (core.rules.hasJobRecords) recordFailedAttempt(core, { page, position }, lease.failure);
      if (lease.ms === DEAD_LETTER_NOW) return deadLetterNow(core, page, position);
      return release(core, page, { position, ms: lease.ms, isCrash: isFlagged });
  }
}

/** Deletes an acknowledged message. The result is `SETTLED.gone` if this is not its first acknowledgement. */
export function acknowledge(core: Core, page: QueuePage, position: number): number {
  const { queue } = page;
  const result = isAcknowledged(page, position) ? SETTLED.gone : SETTLED.ok;
  core.touch(page);
  detach(core, page, position);
  if (dropIfCancelled(core, page, position)) return result;
  core.leaseObserver?.onFinished(queue.id, page.token(position), 1);
  if (page.jobs !== undefined) storeResult(core, { page, position }, "done");
  else if (queue.history !== undefined) recordFinished(core, page, position, "done");
  deleteMessage(core, page, position);
  return result;
}

/** Whether the message is no longer leased, or its lease has expired. */
export function hasLeaseEnded(core: Core, page: QueuePage, position: number): boolean {
  if (page.state(position) !== STATE.leased) return true;
  // Housekeeping may need several entries to move the deadlines that a grace protects.
  return page.visibleAt(position) <= core.now && graceEndOf(core, page, position) <= core.now;
}

/**
 * Whether an expired lease may still be extended. In a FIFO queue it may not, because the expiry has already unlocked
 * the message group. Nor may it in a queue with limits, where another lease may have taken its place, or
 * in a paused message group, where no lease may start.
 */
export function isRevivable(page: QueuePage, position: number): boolean {
  const { queue } = page;
  if (hasLimits(queue.attributes.jobs) || isInPausedGroup(queue, page.group(position)))
    return false;
  return (
    queue.fifo === undefined &&
    (page.state(position) !== STATE.delayed || isBackingOff(page, position))
  );
}

function isInPausedGroup(queue: QueueState, group: number): boolean {
  const key = group === 0 ? undefined : queue.groups?.keyOf(group);
  return key !== undefined && isGroupPaused(queue, keyText(key));
}

function isBackingOff(page: QueuePage, position: number): boolean {
  return (page.flags(position) & FLAG_BACKOFF) !== 0;
}

/** A backoff has overwritten the deadline of the lease. If the delay has changed since, the result is an estimate. */
function deadlineOf(core: Core, page: QueuePage, position: number): number {
  if (!isBackingOff(page, position)) return page.visibleAt(position);
  return Math.min(core.now, page.visibleAt(position) - expiryDelayMs(core, page, position));
}

function extend(
  core: Core,
  page: QueuePage,
  change: { position: number; ms: number; claims?: boolean },
): number {
  const { position, ms } = change;
  if (ms === 0) return release(core, page, change);
  // A delay that was ended early has left its due time in place of the deadline, so this may be in the future.
  const estimate = deadlineOf(core, page, position) - page.leaseMs(position);
  const grantedAt = core.rules.boundsLeaseStart ? Math.min(estimate, core.now) : estimate;
  const leaseMs = core.now + ms - grantedAt;
  if (leaseMs > LEASE_TOTAL_MS_MAX) return SETTLED.tooLong;
  core.touch(page);
  uncountCrash(page, position);
  keepMarks(page, position, ~GRACES_MASK);
  if (change.claims === true) claimLease(core, page, position);
  detach(core, page, position);
  if (leaseMs < 0) page.replayNegativeLeaseMs(position, leaseMs);
  else page.setLeaseMs(position, leaseMs);
  putLeased(core, page, position, core.now + ms);
  core.chain.mix(ms);
  core.leaseObserver?.onExtended(page.queue.id, page.token(position));
  return isCancelled(page, position) ? SETTLED.cancelled : SETTLED.ok;
}

function release(
  core: Core,
  page: QueuePage,
  change: { position: number; ms: number; isCrash?: boolean },
): number {
  const { position, ms } = change;
  core.touch(page);
  recordAttemptEnd(core, page, position, change.isCrash === true);
  detach(core, page, position);
  if (ms === 0) requeue(core, page, position);
  else if (deadLettersImmediately(page) && isExhausted(core, page, position))
    moveToDeadLetterQueue(core, page, position);
  else if (!dropIfObsolete(core, page, position)) putDelayed(core, page, position, core.now + ms);
  core.chain.mix(ms);
  return SETTLED.ok;
}

/** Stores the failure reason for the next consumer, replacing any earlier one. */
function setFailure(core: Core, page: QueuePage, position: number, failure: string): void {
  core.touch(page);
  storeFailure(core, page, position, failure);
  core.chain.mix(failure.length);
}

/** Dead-letters a message that its consumer rejected permanently. Without a dead-letter queue, releases it instead. */
function deadLetterNow(core: Core, page: QueuePage, position: number): number {
  if (!hasDeadLetterQueue(core, page.queue)) return release(core, page, { position, ms: 0 });
  core.touch(page);
  detach(core, page, position);
  moveToDeadLetterQueue(core, page, position);
  return SETTLED.ok;
}

/** Undoes a lease: restores the receive count and invalidates the fencing token. */
export function undoLease(core: Core, page: QueuePage, position: number): number {
  core.touch(page);
  uncountCrash(page, position);
  const delayed = page.state(position) === STATE.delayed;
  if (!delayed) detach(core, page, position);
  page.clearFlag(position, FLAG_BACKOFF);
  uncountReceive(page, position);
  if (!delayed) requeue(core, page, position);
  return SETTLED.ok;
}

/** Ends a lease whose run a shutdown has interrupted, without using an attempt. The page must have been touched. */
export function interruptLease(core: Core, page: QueuePage, position: number): number {
  detach(core, page, position);
  uncountRun(core, page, position);
  requeue(core, page, position);
  return SETTLED.ok;
}

/**
 * Gives back the attempt of a detached message that has been postponed or interrupted. A cancelled message is about to
 * be removed and needs no further attempt, so its history record counts the one during which it was cancelled.
 */
export function uncountRun(core: Core, page: QueuePage, position: number): void {
  if (core.rules.recordsEveryRun && isCancelled(page, position)) return;
  recordUncountedRun(core, page, position);
  uncountReceive(page, position);
}

/** Takes the last delivery out of the receive count of a detached or delayed message, and invalidates its token. */
function uncountReceive(page: QueuePage, position: number): void {
  const count = page.receiveCount(position) - 1;
  assert(count >= 0, "a leased message must have a receive count of at least 1");
  const firstReceived = count === 0 ? 0 : page.firstReceived(position);
  page.setLease(position, { token: 0, leaseMs: 0, firstReceived, count });
  if (count === 0) page.clearFlag(position, FLAG_LEASE);
}
