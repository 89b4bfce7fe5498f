/**
 * Maintains the marks of workers' leases, from feature level 9.
 *
 * A last attempt is *unclaimed* until its worker announces that it is about to start the job. If it expires before
 * that, no handler has run, and the receive is undone. A *crash* is a counted attempt of a worker that ended by expiry
 * or with a flagged release. A last attempt that follows two crashes is a *suspect*. Workers run a suspect beside no
 * other job that has crashed twice. From feature level 11, such a job also waits after an expiry: see retry.ts.
 *
 * From feature level 10, an *interruption* is the end of a delivery that a shutdown has cut short: the worker releases
 * the job as interrupted, or the lease expires after the worker has flagged it as stopping. The first ten interruptions
 * of a message in its queue use no attempt. Each further one is a crash, so that a job which provokes shutdowns ends.
 */

import { LAST_ATTEMPT } from "../../format/commands/outcome.ts";
import { INTERRUPTIONS_MAX } from "../../format/limits.ts";
import type { Core } from "../../state/core.ts";
import {
  clearStopping,
  FLAG_STOPPING,
  INTERRUPTIONS_MASK,
  interruptionsOf,
  setInterruptions,
} from "../../state/pages/interruptions.ts";
import {
  CRASHES_MASK,
  keepMarks,
  MARK_UNCLAIMED,
  MARK_WORKER,
  marksOf,
  setMarks,
} from "../../state/pages/lease-marks.ts";
import { STATE } from "../../state/pages/page-layout.ts";
import type { QueuePage } from "../../state/queue.ts";
import { isExhausted } from "../dead-letters/dead-letter.ts";
import type { LeasedMessages } from "../leased-messages.ts";
import { isCancelled } from "../messages/job-index.ts";

/** After a single crash, all jobs of a failed host would be suspects, and would run one after another. */
const SUSPECT_CRASHES_MIN = 2;

/** Marks the leases that a receive has just granted to a worker. */
export function markWorkerLeases(core: Core, leased: LeasedMessages): void {
  // The boundaries of ranges differ between replicas, so the chain hash takes a sum.
  let sum = 0;
  leased.forEachRange((page, first, length) => {
    const marks =
      marksOf(page, first) | MARK_WORKER | (isExhausted(core, page, first) ? MARK_UNCLAIMED : 0);
    setMarks(page, first, marks);
    if (length > 1) page.marks?.fill(marks, first, first + length);
    sum += marks * length;
  });
  core.chain.mix(sum);
  core.hasServedWorkers = true;
}

/** Whether the message's current fencing token was granted to a worker. */
export function isWorkerLease(page: QueuePage, position: number): boolean {
  return (marksOf(page, position) & MARK_WORKER) !== 0;
}

/** Whether the lease is a last attempt that has not been claimed. */
export function isUnclaimed(page: QueuePage, position: number): boolean {
  return (marksOf(page, position) & MARK_UNCLAIMED) !== 0;
}

/** Returns the `LAST_ATTEMPT` of a message that has been granted. */
export function lastAttemptOf(core: Core, page: QueuePage, position: number): number {
  if (!isExhausted(core, page, position)) return LAST_ATTEMPT.no;
  return hasCrashedTwice(page, position) ? LAST_ATTEMPT.suspect : LAST_ATTEMPT.yes;
}

/** Whether a message was last granted to a worker, and the last two of its attempts that have ended were crashes. */
export function hasCrashedTwice(page: QueuePage, position: number): boolean {
  return isWorkerLease(page, position) && crashesOf(page, position) >= SUSPECT_CRASHES_MIN;
}

/** Claims a lease that has not ended. The caller must have touched the page, here and in the functions below. */
export function claimLease(core: Core, page: QueuePage, position: number): void {
  core.chain.mix(marksOf(page, position));
  keepMarks(page, position, ~MARK_UNCLAIMED);
}

/** Records that the worker of a lease is stopping. Renewals keep this flag, and the end of the lease clears it. */
export function flagStopping(core: Core, page: QueuePage, position: number): void {
  setInterruptions(page, position, interruptionsOf(page, position) | FLAG_STOPPING);
  core.chain.mix(interruptionsOf(page, position));
}

/** Whether the message is leased to a worker that is stopping. */
export function isStopping(page: QueuePage, position: number): boolean {
  return (interruptionsOf(page, position) & FLAG_STOPPING) !== 0;
}

/** Counts an interruption that uses no attempt. Returns false if the message has had all of those. */
export function tryCountInterruption(core: Core, page: QueuePage, position: number): boolean {
  const count = interruptionsOf(page, position) & INTERRUPTIONS_MASK;
  if (count >= INTERRUPTIONS_MAX) return false;
  setInterruptions(page, position, count + 1);
  core.chain.mix(count + 1);
  return true;
}

/** Records how a counted attempt has ended. */
export function recordAttemptEnd(
  core: Core,
  page: QueuePage,
  position: number,
  isCrash: boolean,
): void {
  if (isCrash)
    core.leaseObserver?.onAbandoned(
      page.queue.id,
      page.token(position),
      page.visibleAt(position) <= core.now,
    );
  clearStopping(page, position);
  if (marksOf(page, position) === 0) return;
  if (!isCrash) setMarks(page, position, marksOf(page, position) & MARK_WORKER);
  else if (isWorkerLease(page, position))
    setMarks(page, position, MARK_WORKER | Math.min(crashesOf(page, position) + 1, CRASHES_MASK));
  core.chain.mix(marksOf(page, position));
}

/** Tells the leader about a failed attempt. The handler of a cancelled job is expected to fail. */
export function observeFailure(
  core: Core,
  page: QueuePage,
  position: number,
  failure: string,
): void {
  if (core.leaseObserver === undefined || isCancelled(page, position)) return;
  const sequence = page.firstSequence + position;
  const attempt = { sequence, token: page.token(position), failure, failedAtMs: core.wall };
  core.leaseObserver.onFailed(page.queue.id, attempt);
}

/** Takes back the crash with which a lease has ended, if any, because the lease is being revived or undone. */
export function uncountCrash(page: QueuePage, position: number): void {
  if (
    isWorkerLease(page, position) &&
    page.state(position) !== STATE.leased &&
    crashesOf(page, position) > 0
  )
    setMarks(page, position, marksOf(page, position) - 1);
}

function crashesOf(page: QueuePage, position: number): number {
  return marksOf(page, position) & CRASHES_MASK;
}
