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

import { type ClusterTimeMs, clusterTime, must } from "@kqueuey/base";
import { FIFO_EXPIRY_BYTES_MAX, HOUSEKEEPING_STEPS_MAX } from "../../format/limits.ts";
import type { Core } from "../../state/core.ts";
import { STEP } from "../../state/core.ts";
import { countInOutbox } from "../../state/outbox-messages.ts";
import { STATE } from "../../state/pages/page-layout.ts";
import { positionOf } from "../../state/pages/page-pool.ts";
import { type QueuePage, type QueueState, secondsOfRetention } from "../../state/queue.ts";
import { ExpiryRecord } from "../../state/statistics/expiry-record.ts";
import { countEvent } from "../../state/statistics/job-events.ts";
import { MARK } from "../../state/units/units.ts";
import { recordExpiry } from "../dead-letters/dead-letter.ts";
import { expireDeduplications } from "../dedup/fifo-deduplication.ts";
import { expireHistories } from "../history/recording.ts";
import { extendByGrace } from "../leases/lease-grace.ts";
import { LEASE_EXPIRED, retryExpiredLease } from "../leases/retry.ts";
import { interruptLease, undoLease } from "../leases/settle.ts";
import {
  isStopping,
  isUnclaimed,
  observeFailure,
  recordAttemptEnd,
  tryCountInterruption,
} from "../leases/worker-leases.ts";
import {
  oldestSecondInSpan,
  type RetentionSpan,
  retentionSpans,
} from "../messages/retention-mark.ts";
import { deleteMessage, detach, putReady } from "../messages/state-transitions.ts";
import { stepMoves } from "../moves/move.ts";
import { awaitsDelayChange, continueDelayChanges } from "../queues/fifo-delay.ts";
import { runJobTimers } from "./job-timers.ts";

/** The enforcement of retention in one entry. */
interface RetentionPass {
  readonly second: number;
  /** The remaining steps, or -1 if they ran out. */
  left: number;
}

/** Performs the transitions that are due at `core.now`. */
export function runHousekeeping(core: Core): void {
  expireHistories(core);
  core.budget.refill();
  continueDelayChanges(core);
  const left = runJobTimers(core, expireDeadlines(core, HOUSEKEEPING_STEPS_MAX));
  stepMoves(core, enforceRetention(core, left));
}

/** Whether work that is already due was deferred to the next entry. */
export function isHousekeepingPending(core: Core): boolean {
  if (core.histories.timers.dueAt <= core.now || core.deadlines.dueAt <= core.now) return true;
  if (core.changingDelays.size > 0 || core.jobs.timers.dueAt <= core.now) return true;
  if (core.retentionSecond < Math.floor(core.now / 1_000)) return true;
  return (core.moves.nextStep() ?? Number.POSITIVE_INFINITY) <= core.now;
}

/** Ends the leases and the delays that are due, and returns the remaining steps. */
function expireDeadlines(core: Core, steps: number): number {
  const { deadlines, pool } = core;
  let left = steps;
  while (left > 0 && deadlines.dueAt <= core.now) {
    const page = pool.pageOf(deadlines.first);
    if (page.purged) {
      deadlines.removePage(page);
      continue;
    }
    const position = positionOf(deadlines.first);
    // The message's due time and time to live are out of date, so the later transitions must wait as well.
    if (awaitsDelayChange(page, position)) return 0;
    left -= 1;
    expireDeadline(core, page, position);
  }
  return left;
}

function expireDeadline(core: Core, page: QueuePage, position: number): void {
  core.touch(page.queue);
  core.touch(page);
  const wasLeased = page.state(position) === STATE.leased;
  core.chain.mix(wasLeased ? STEP.expire : STEP.appear);
  core.chain.number(page.queue.id);
  core.chain.number(page.firstSequence + position);
  if (wasLeased && extendByGrace(core, page, position)) return;
  if (isUnclaimed(page, position)) {
    core.chain.mix(STEP.settle);
    undoLease(core, page, position);
    return;
  }
  if (isStopping(page, position) && tryCountInterruption(core, page, position)) {
    core.chain.mix(STEP.settle);
    interruptLease(core, page, position);
    return;
  }
  detach(core, page, position);
  if (!wasLeased) {
    putReady(core, page, position);
    return;
  }
  recordAttemptEnd(core, page, position, true);
  countEvent(page.queue, "leaseExpired");
  observeFailure(core, page, position, LEASE_EXPIRED);
  retryExpiredLease(core, page, position);
}

/**
 * Enforces retention once per second and returns the remaining steps. A message is deleted in the first second that
 * starts after its full retention period, even if it is leased. Outbox messages are kept, because their target may
 * already have accepted them.
 */
function enforceRetention(core: Core, steps: number): number {
  const second = Math.floor(core.now / 1_000);
  if (core.retentionSecond >= second) return steps;
  const pass: RetentionPass = { second, left: steps };
  if (core.retentionDue <= second) {
    core.retentionTimers.visitDue(second, (id) => {
      if (pass.left < 0) return second;
      const queue = core.queues.get(id);
      if (queue === undefined || queue.topic !== undefined) return Number.POSITIVE_INFINITY;
      return enforceQueueRetention(core, queue, pass);
    });
    if (pass.left < 0) return 0;
  }
  if (expireFifoRecords(core)) core.retentionSecond = second;
  return pass.left;
}

/** Frees expired deduplication and receive attempt records. Returns false if the next entry has to continue. */
function expireFifoRecords(core: Core): boolean {
  let left = core.rules.boundsFifoExpiry ? FIFO_EXPIRY_BYTES_MAX : Number.POSITIVE_INFINITY;
  core.fifoTimers.visitDue(core.now, (id) => {
    if (left <= 0) return core.now;
    const queue = core.queues.get(id);
    if (queue?.fifo === undefined) return Number.POSITIVE_INFINITY;
    left -= expireDeduplications(core, queue, left);
    left -= queue.fifo.attempts.expire(core.now, Number.POSITIVE_INFINITY, left);
    return queue.fifo.nextExpiryAt(id, core.now);
  });
  return left > 0;
}

/** Deletes the queue's expired messages, and returns a lower bound of the second in which the next one expires. */
function enforceQueueRetention(core: Core, queue: QueueState, pass: RetentionPass): number {
  let due = Number.POSITIVE_INFINITY;
  for (const span of retentionSpans(queue, queue.attributes.retentionMs)) {
    if (!core.isFiniteRetention(span.retentionMs)) continue;
    const oldest = enforceSpanRetention(core, queue, span, pass);
    if (pass.left < 0) return pass.second;
    due = Math.min(due, core.retentionClock.add(oldest, secondsOfRetention(span.retentionMs) + 1));
  }
  if (due < Number.POSITIVE_INFINITY || queue.stored === 0) return due;
  // The timer stays, because it makes the leader of a group with messages keep the cluster time up to date.
  return pass.second + queue.retentionSeconds;
}

/** Deletes the expired messages of a span, and returns a lower bound of the enqueue seconds of its other messages. */
function enforceSpanRetention(
  core: Core,
  queue: QueueState,
  span: RetentionSpan,
  pass: RetentionPass,
): number {
  const before = core.retentionClock.add(pass.second, -secondsOfRetention(span.retentionMs));
  if (queue.oldestSecond >= before) return queue.oldestSecond;
  let oldest = Number.POSITIVE_INFINITY;
  for (let index = queue.pages.indexAfter(span.from - 1); index < queue.pages.length;) {
    const page = must(queue.pages.at(index), "page of a queue");
    if (page.firstSequence >= span.below) break;
    if (page.oldestSecond < before && countInOutbox(core, page) < page.live) {
      pass.left = enforcePageRetention(core, page, { span, before, steps: pass.left });
      if (pass.left < 0) return queue.oldestSecond;
    }
    oldest = Math.min(oldest, oldestSecondInSpan(page, span));
    // If the page was freed with its last message, the next page is now at this position.
    if (queue.pages.at(index) === page) index += 1;
  }
  // A queue with marks keeps its old bound, because the other spans may have older messages.
  if (queue.retentionMarks.length === 0) queue.oldestSecond = oldest;
  return oldest;
}

/**
 * Deletes the page's messages of a span that were enqueued before the second `before`. Returns the remaining steps, or
 * -1 if they ran out.
 */
function enforcePageRetention(
  core: Core,
  page: QueuePage,
  { span, before, steps }: { span: RetentionSpan; before: number; steps: number },
): number {
  let left = steps;
  let oldest = Number.POSITIVE_INFINITY;
  for (let position = 0; position < page.used; position++) {
    const state = page.state(position);
    if (state === STATE.dead) continue;
    const second = page.enqueuedSecond(position);
    const sequence = page.firstSequence + position;
    const isInSpan = sequence >= span.from && sequence < span.below;
    if (second >= before || state === STATE.outbox || !isInSpan) {
      oldest = Math.min(oldest, second);
      continue;
    }
    if (left === 0) return -1;
    left -= 1;
    core.touch(page.queue);
    core.touch(page);
    core.expired += 1;
    page.queue.expiries ??= new ExpiryRecord();
    recordExpiry(core, page, position, page.queue.expiries);
    core.chain.mix(STEP.retire);
    core.chain.number(page.queue.id);
    core.chain.number(sequence);
    detach(core, page, position);
    deleteMessage(core, page, position);
    if (page.live === 0) break;
  }
  page.oldestSecond = oldest;
  return left;
}

/**
 * Frees up to `pages` pages of purged messages, and stops at a page that a running checkpoint still needs. Returns
 * whether more pages remain. It also packs some of the pages that a purge has left sparse.
 */
export function sweepPurgedPages(core: Core, pages: number): boolean {
  for (let i = 0; i < pages; i++) {
    const page = core.purgedPages.at(-1);
    if (page === undefined || page.mark === MARK.leaving) break;
    core.purgedPages.pop();
    sweepPage(core, page);
  }
  if (pages > 0) core.pool.packSparse();
  return core.purgedPages.length > 0;
}

function sweepPage(core: Core, page: QueuePage): void {
  for (let position = 0; position < page.used; position++) {
    if (page.state(position) !== STATE.dead) core.releasedBodies.add(page.entry(position), 1);
  }
  for (const table of [page.queue.countsInTable, page.queue.failures]) {
    if (table.size === 0) continue;
    for (let position = 0; position < page.used; position++)
      table.delete(page.firstSequence + position);
  }
  core.deadlines.removePage(page);
  core.pool.free(page);
}

/** Returns a lower bound of the next cluster time at which housekeeping has work. */
export function nextDueTime(core: Core): ClusterTimeMs | undefined {
  if (core.changingDelays.size > 0) return clusterTime(core.now);
  // Retention is enforced once per second, so a message that is already too old waits for the next second.
  const second = Math.max(core.retentionDue, core.retentionSecond + 1);
  const retention = core.stored > 0 ? second * 1_000 : Number.POSITIVE_INFINITY;
  const move = core.moves.nextStep() ?? Number.POSITIVE_INFINITY;
  const due = Math.min(
    core.deadlines.dueAt,
    retention,
    move,
    core.jobs.timers.dueAt,
    core.histories.timers.dueAt,
  );
  return Number.isFinite(due) ? (Math.max(due, 0) as ClusterTimeMs) : undefined;
}
