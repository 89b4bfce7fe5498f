/**
 * Maintains the marks of workers' leases, from feature level 9.
 *
 * A last attempt is *unclaimed* until its worker announces that it is about to start the job. If it expires before
 * that, no handler has run, and the receive is undone. A *crash* is a counted attempt of a worker that ended by expiry
 * or with a flagged release. A last attempt that follows two crashes is a *suspect*. Workers run a suspect beside no
 * other job that has crashed twice.
 */

import { LAST_ATTEMPT } from "../../format/commands/outcome.ts";
import type { Core } from "../../state/core.ts";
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
export function isWorkerLease(page: QueuePage, slot: number): boolean {
  return (marksOf(page, slot) & MARK_WORKER) !== 0;
}

/** Whether the lease is a last attempt that has not been claimed. */
export function isUnclaimed(page: QueuePage, slot: number): boolean {
  return (marksOf(page, slot) & MARK_UNCLAIMED) !== 0;
}

/** Returns the `LAST_ATTEMPT` of a message that has been granted. */
export function lastAttemptOf(core: Core, page: QueuePage, slot: number): number {
  if (!isExhausted(core, page, slot)) return LAST_ATTEMPT.no;
  return hasCrashedTwice(page, slot) ? LAST_ATTEMPT.suspect : LAST_ATTEMPT.yes;
}

/** Whether a message has been granted to a worker, and its previous two attempts were crashes. */
export function hasCrashedTwice(page: QueuePage, slot: number): boolean {
  return isWorkerLease(page, slot) && crashesOf(page, slot) >= SUSPECT_CRASHES_MIN;
}

/** Claims a lease that has not ended. The caller must have touched the page, here and in the functions below. */
export function claimLease(core: Core, page: QueuePage, slot: number): void {
  core.chain.mix(marksOf(page, slot));
  keepMarks(page, slot, ~MARK_UNCLAIMED);
}

/** Records how a counted attempt has ended. */
export function recordAttemptEnd(
  core: Core,
  page: QueuePage,
  slot: number,
  isCrash: boolean,
): void {
  if (isCrash)
    core.leaseObserver?.onAbandoned(
      page.queue.id,
      page.token(slot),
      page.visibleAt(slot) <= core.now,
    );
  if (marksOf(page, slot) === 0) return;
  if (!isCrash) setMarks(page, slot, marksOf(page, slot) & MARK_WORKER);
  else if (isWorkerLease(page, slot))
    setMarks(page, slot, MARK_WORKER | Math.min(crashesOf(page, slot) + 1, CRASHES_MASK));
  core.chain.mix(marksOf(page, slot));
}

/** Tells the leader about a failed attempt. The handler of a cancelled job is expected to fail. */
export function observeFailure(core: Core, page: QueuePage, slot: number, failure: string): void {
  if (core.leaseObserver === undefined || isCancelled(page, slot)) return;
  const sequence = page.firstSequence + slot;
  const attempt = { sequence, token: page.token(slot), failure, failedAtMs: core.wall };
  core.leaseObserver.onFailed(page.queue.id, attempt);
}

/** Takes back the crash with which a lease has ended, if any, because the lease is being revived or undone. */
export function uncountCrash(page: QueuePage, slot: number): void {
  if (isWorkerLease(page, slot) && page.state(slot) !== STATE.leased && crashesOf(page, slot) > 0)
    setMarks(page, slot, marksOf(page, slot) - 1);
}

function crashesOf(page: QueuePage, slot: number): number {
  return marksOf(page, slot) & CRASHES_MASK;
}
