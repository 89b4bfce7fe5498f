/**
 * Time-driven transitions, which run at the start of every entry in this order:
 *
 * 1. Leases and delays expire, ordered by (deadline, queue, sequence).
 * 2. The timers of job control run, ordered by queue.
 * 3. Messages past their retention period are deleted, ordered by (queue, sequence).
 * 4. Move tasks take their steps, ordered by queue.
 *
 * An entry performs at most 1,024 steps and leaves the rest to the next one. Every order is total and depends only on
 * replicated state. Expired history is removed first, within a limit of its own.
 */

import { type ClusterTimeMs, must } from "@kqueuey/base";
import { FIFO_EXPIRY_BYTES_MAX, HOUSEKEEPING_STEPS_MAX } from "../../format/limits.ts";
import type { Core } from "../../state/core.ts";
import { STEP } from "../../state/core.ts";
import { LEASE_WORDS, NEXT_WORD } from "../../state/pages/lease-plane.ts";
import { STATE } from "../../state/pages/page-layout.ts";
import { NO_REFERENCE, referenceTo, slotOf } from "../../state/pages/page-pool.ts";
import type { QueuePage, QueueState } from "../../state/queue.ts";
import { ExpiryRecord } from "../../state/statistics/expiry-record.ts";
import { countEvent } from "../../state/statistics/job-events.ts";
import { MARK } from "../../state/units/units.ts";
import { recordExpiry, requeue } from "../dead-letters/dead-letter.ts";
import { expireDeduplications } from "../dedup/fifo-deduplication.ts";
import { expireHistories } from "../history/recording.ts";
import { retryExpiredLease } from "../leases/retry.ts";
import { deleteMessage, detach, putReady } from "../messages/state-transitions.ts";
import { stepMoves } from "../moves/move.ts";
import { runJobTimers } from "./job-timers.ts";

/** Overwrites the wheel link of a purged message to show that it has been removed from the timing wheel. */
const UNLINKED = 0xffff_fffe;

/** Performs the transitions that are due at `core.now`. */
export function runHousekeeping(core: Core): void {
  expireHistories(core);
  core.budget.refill();
  const left = runJobTimers(core, expireDeadlines(core, HOUSEKEEPING_STEPS_MAX));
  stepMoves(core, enforceRetention(core, left));
}

/** Whether work that is already due was deferred to the next entry. */
export function isHousekeepingPending(core: Core): boolean {
  if (core.histories.timers.dueAt <= core.now || core.delays.dueAt <= core.now) return true;
  if (core.wheel.due(core.now) >= 0 || core.jobs.timers.dueAt <= core.now) return true;
  if (core.retentionSecond < Math.floor(core.now / 1_000)) return true;
  return (core.moves.nextStep() ?? Number.POSITIVE_INFINITY) <= core.now;
}

/** Merges the leases and the delays that are due into one order, and returns the remaining steps. */
function expireDeadlines(core: Core, steps: number): number {
  let left = steps;
  const due: number[] = [];
  while (left > 0) {
    const deadline = core.wheel.due(core.now);
    if (deadline < 0) break;
    due.length = 0;
    // If many leases share a deadline, processing them takes several log entries. They are sorted only once, and the
    // timing wheel then keeps that order.
    const isArranged = core.wheel.isArranged(deadline);
    core.wheel.collect(deadline, due, isArranged ? left : undefined);
    let messages = dropPurged(core, due);
    if (!isArranged) {
      messages = sortDue(core, messages);
      if (messages.length > left) core.wheel.arrange(deadline, messages);
    }
    for (const reference of messages) {
      left = expireDelays(core, left, deadline, reference);
      if (left === 0) break;
      left -= 1;
      expireDeadline(core, core.pool.pageOf(reference), slotOf(reference));
    }
  }
  return expireDelays(core, left, core.now, NO_REFERENCE);
}

/** Ends the delays that are due by `time` and precede `lease`, if one expires then. Returns the remaining steps. */
function expireDelays(core: Core, steps: number, time: number, lease: number): number {
  const { delays, pool } = core;
  let left = steps;
  while (left > 0 && delays.dueAt <= time) {
    const reference = delays.first;
    const page = pool.pageOf(reference);
    if (page.purged) {
      delays.removePage(page);
      continue;
    }
    const isTie = lease !== NO_REFERENCE && delays.dueAt === time;
    if (isTie && compare(page, reference, pool.pageOf(lease), lease) > 0) break;
    left -= 1;
    expireDeadline(core, page, slotOf(reference));
  }
  return left;
}

function expireDeadline(core: Core, page: QueuePage, slot: number): void {
  core.touch(page.queue);
  core.touch(page);
  const wasLeased = page.state(slot) === STATE.leased;
  core.chain.mix(wasLeased ? STEP.expire : STEP.appear);
  core.chain.number(page.queue.id);
  core.chain.number(page.firstSequence + slot);
  detach(core, page, slot);
  if (!wasLeased) {
    putReady(core, page, slot);
    return;
  }
  countEvent(page.queue, "leaseExpired");
  if (page.queue.jobs === undefined && page.jobs === undefined) requeue(core, page, slot);
  else retryExpiredLease(core, page, slot);
}

/** Removes purged messages from the timing wheel and returns the other references. */
function dropPurged(core: Core, references: readonly number[]): number[] {
  const alive: number[] = [];
  for (const reference of references) {
    const page = core.pool.pageOf(reference);
    if (page.purged) unlinkPurged(core, page, slotOf(reference));
    else alive.push(reference);
  }
  return alive;
}

function unlinkPurged(core: Core, page: QueuePage, slot: number): void {
  core.wheel.remove(referenceTo(page, slot), page.visibleAt(slot));
  const lease = must(page.lease, "a linked slot has a lease plane");
  lease[page.row(slot) * LEASE_WORDS + NEXT_WORD] = UNLINKED;
}

/**
 * Sorts by (queue, sequence). A timing wheel bucket is usually in exactly the reverse order, so that case is checked
 * first.
 */
function sortDue(core: Core, references: number[]): number[] {
  references.reverse();
  const pages = references.map((reference) => core.pool.pageOf(reference));
  let sorted = true;
  for (let i = 1; i < references.length && sorted; i++) {
    const before = must(pages[i - 1], "page of a reference");
    const after = must(pages[i], "page of a reference");
    sorted = compare(before, references[i - 1] ?? 0, after, references[i] ?? 0) < 0;
  }
  if (sorted) return references;
  return references.sort((a, b) => compare(core.pool.pageOf(a), a, core.pool.pageOf(b), b));
}

function compare(a: QueuePage, referenceA: number, b: QueuePage, referenceB: number): number {
  if (a.queue.id !== b.queue.id) return a.queue.id - b.queue.id;
  return a.firstSequence + slotOf(referenceA) - (b.firstSequence + slotOf(referenceB));
}

/**
 * Enforces retention once per second and returns the remaining steps. A message is deleted in the first second that
 * starts after its full retention period, even if it is leased. Outbox messages are kept, because their target may
 * already have accepted them.
 */
function enforceRetention(core: Core, steps: number): number {
  const second = Math.floor(core.now / 1_000);
  let left = steps;
  if (core.retentionSecond >= second) return left;
  if (core.retentionDue <= second) {
    let due = Number.POSITIVE_INFINITY;
    for (const id of core.queueOrder) {
      const queue = must(core.queues.get(id), "a queue for each listed id");
      if (queue.topic !== undefined) continue;
      left = enforceQueueRetention(core, queue, {
        before: second - queue.retentionSeconds,
        steps: left,
      });
      if (left < 0) return 0;
      due = Math.min(due, queue.oldestSecond + queue.retentionSeconds + 1);
    }
    core.retentionDue = due;
  }
  if (expireFifoRecords(core)) core.retentionSecond = second;
  return left;
}

/** Frees expired deduplication and receive attempt records. Returns false if the next entry has to continue. */
function expireFifoRecords(core: Core): boolean {
  let left = core.rules.boundsFifoExpiry ? FIFO_EXPIRY_BYTES_MAX : Number.POSITIVE_INFINITY;
  for (const id of core.queueOrder) {
    const queue = core.queues.get(id);
    if (queue?.fifo === undefined) continue;
    left -= expireDeduplications(core, queue, left);
    left -= queue.fifo.attempts.expire(core.now, Number.POSITIVE_INFINITY, left);
  }
  return left > 0;
}

/**
 * Deletes the queue's messages enqueued before the second `before`. Returns the remaining steps, or -1 if they ran out.
 */
function enforceQueueRetention(
  core: Core,
  queue: QueueState,
  task: { before: number; steps: number },
): number {
  let left = task.steps;
  if (queue.oldestSecond >= task.before) return left;
  let oldest = Number.POSITIVE_INFINITY;
  for (let position = 0; position < queue.pages.length; ) {
    const page = must(queue.pages.at(position), "page of a queue");
    if (page.oldestSecond < task.before) {
      left = enforcePageRetention(core, page, { before: task.before, steps: left });
      if (left < 0) return -1;
    }
    if (page.live > 0) oldest = Math.min(oldest, page.oldestSecond);
    // If the page was freed with its last message, the next page is now at this position.
    if (queue.pages.at(position) === page) position += 1;
  }
  queue.oldestSecond = oldest;
  return left;
}

function enforcePageRetention(
  core: Core,
  page: QueuePage,
  task: { before: number; steps: number },
): number {
  let left = task.steps;
  let oldest = Number.POSITIVE_INFINITY;
  for (let slot = 0; slot < page.used; slot++) {
    const state = page.state(slot);
    if (state === STATE.dead) continue;
    const second = page.enqueuedSecond(slot);
    if (second >= task.before || state === STATE.outbox) {
      oldest = Math.min(oldest, second);
      continue;
    }
    if (left === 0) return -1;
    left -= 1;
    core.touch(page.queue);
    core.touch(page);
    core.expired += 1;
    page.queue.expiries ??= new ExpiryRecord();
    recordExpiry(core, page, slot, page.queue.expiries);
    core.chain.mix(STEP.retire);
    core.chain.number(page.queue.id);
    core.chain.number(page.firstSequence + slot);
    detach(core, page, slot);
    deleteMessage(core, page, slot);
    if (page.live === 0) break;
  }
  page.oldestSecond = oldest;
  return left;
}

/**
 * Frees up to `pages` pages of purged messages, and stops at a page that a running checkpoint still needs. Returns
 * whether more pages remain.
 */
export function sweepPurgedPages(core: Core, pages: number): boolean {
  for (let i = 0; i < pages; i++) {
    const page = core.purgedPages.at(-1);
    if (page === undefined || page.mark === MARK.leaving) break;
    core.purgedPages.pop();
    sweepPage(core, page);
  }
  return core.purgedPages.length > 0;
}

function sweepPage(core: Core, page: QueuePage): void {
  for (let slot = 0; slot < page.used; slot++) {
    const state = page.state(slot);
    if (state === STATE.dead) continue;
    core.releasedBodies.add(page.entry(slot), 1);
    if (state !== STATE.leased) continue;
    const next = page.lease?.[page.row(slot) * LEASE_WORDS + NEXT_WORD];
    if (next !== UNLINKED) unlinkPurged(core, page, slot);
  }
  for (const table of [page.queue.countsInTable, page.queue.failures]) {
    if (table.size === 0) continue;
    for (let slot = 0; slot < page.used; slot++) table.delete(page.firstSequence + slot);
  }
  core.delays.removePage(page);
  core.pool.free(page);
}

/** Returns a lower bound of the next cluster time at which housekeeping has work. */
export function nextDueTime(core: Core): ClusterTimeMs | undefined {
  const deadline = core.wheel.nextDeadline() ?? Number.POSITIVE_INFINITY;
  // Retention is enforced once per second, so a message that is already too old waits for the next second.
  const second = Math.max(core.retentionDue, core.retentionSecond + 1);
  const retention = core.stored > 0 ? second * 1_000 : Number.POSITIVE_INFINITY;
  const move = core.moves.nextStep() ?? Number.POSITIVE_INFINITY;
  const due = Math.min(
    deadline,
    core.delays.dueAt,
    retention,
    move,
    core.jobs.timers.dueAt,
    core.histories.timers.dueAt,
  );
  return Number.isFinite(due) ? (Math.max(due, 0) as ClusterTimeMs) : undefined;
}
