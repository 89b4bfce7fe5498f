/**
 * The state transitions of a message. Every transition goes through this file, which keeps the counters, ready sets,
 * deadline index and checkpoint marks consistent with the states of the messages.
 *
 *     (new) --> delayed --due--> ready <--> leased --> dead
 *     (new) --> ready                      leased --> delayed (release with delay)
 *
 * A transition has two halves: `detach` removes a message from its current state, and a `put` function or a deletion
 * must follow. In between, the message is "detached". A newly appended message is detached too. The transitions
 * into and out of the outbox build on these functions, in outbox.ts.
 */

import { assert, unreachable } from "@kqueuey/base";
import { FIFO_IN_FLIGHT_MAX } from "../../format/limits.ts";
import { sizeOfClass } from "../../format/messages/size-class.ts";
import type { Core } from "../../state/core.ts";
import {
  FLAG_BACKOFF,
  PAGE_POSITIONS_MAX,
  PAGE_POSITIONS_MIN,
  PAGE_SECONDS_MAX,
  STATE,
} from "../../state/pages/page-layout.ts";
import { tallySource } from "../../state/pages/source-tally.ts";
import type { QueuePage, QueueState } from "../../state/queue.ts";
import { takeSequence } from "../../state/queue.ts";
import { afterLeaseEnded, parkEarly } from "../limits/parking.ts";
import {
  isInReadyHeap,
  isOfTenant,
  reserveHeapNode,
  tenantNotLeased,
  tenantNotReady,
  tenantReady,
} from "../order/fair.ts";
import { groupDetached, groupReady, leaveGroup } from "../order/fifo.ts";
import { detachJob, startTimeToLive } from "./job-index.ts";

/**
 * Returns the page for the queue's next message, which is enqueued in `second`. A new page is sized for the larger of
 * the queue's depth and `expected` more messages, so that small queues use little memory.
 */
export function openPage(
  core: Core,
  queue: QueueState,
  expected: number,
  second: number,
): QueuePage {
  const last = queue.pages.last();
  if (last !== undefined && acceptsMessages(last, second)) {
    core.touch(last);
    return last;
  }
  const wanted = Math.max(queue.stored, expected);
  let size = PAGE_POSITIONS_MIN;
  while (size < wanted && size < PAGE_POSITIONS_MAX) size *= 2;
  // Free an empty last page now, because no later deletion would free it.
  if (last !== undefined && last.live === 0) freePage(core, last);
  if (last !== undefined && last.live > 0) core.pool.onClosed(last);
  const page = core.pool.allocate({
    number: core.takeUnit(),
    queue,
    size,
    firstSequence: queue.nextSequence,
    baseSecond: second,
  });
  if (queue.fifo !== undefined) page.chain = new Uint32Array(size);
  core.units.add(page);
  queue.pages.push(page);
  return page;
}

/** Whether a queue's last page can accept a message that is enqueued in `second`. */
export function acceptsMessages(last: QueuePage, second: number): boolean {
  const age = second - last.baseSecond;
  return !last.full && age >= 0 && age <= PAGE_SECONDS_MAX;
}

/** Closes the queue's last page, so that the next message starts a new page and may have any sequence number. */
export function closeTail(core: Core, queue: QueueState): void {
  const last = queue.pages.last();
  if (last === undefined || last.full) return;
  if (last.live === 0) {
    freePage(core, last);
    return;
  }
  core.touch(last);
  last.close();
}

/** The location of a message's body record in the Raft log, and its size class. */
export interface BodyLocation {
  readonly entry: number;
  readonly offset: number;
  readonly sizeClass: number;
}

/** Appends a detached message that is enqueued now, and returns its position. `page` must not be full. */
export function appendMessage(core: Core, page: QueuePage, body: BodyLocation): number {
  const queue = page.queue;
  const second = Math.floor(core.now / 1_000);
  takeSequence(queue);
  core.stored += 1;
  if (body.entry < core.appliedIndex) page.isInLogOrder = false;
  const position = page.append(body.entry, body.offset, { sizeClass: body.sizeClass, second });
  trackEnqueueSecond(core, queue, second);
  return position;
}

/** Takes the queue's next sequence number and leaves its position empty, because a page has consecutive numbers. */
export function skipPosition(core: Core, queue: QueueState, expected: number): number {
  const second = Math.floor(core.now / 1_000);
  const page = openPage(core, queue, expected, second);
  page.append(0, 0, { sizeClass: 0, second });
  page.live -= 1;
  trackEnqueueSecond(core, queue, second);
  if (page.live === 0 && page.full) freePage(core, page);
  return takeSequence(queue);
}

/** Updates the lower bounds that retention uses for a message that was enqueued in `second`. */
export function trackEnqueueSecond(core: Core, queue: QueueState, second: number): void {
  if (second < queue.oldestSecond) queue.oldestSecond = second;
  const due = second + queue.retentionSeconds + 1;
  core.retentionTimers.lower(queue.id, due);
}

/** Makes a detached message ready: as redelivered if it was received in this queue before, otherwise as fresh. */
export function putReady(core: Core, page: QueuePage, position: number): void {
  const queue = page.queue;
  const redelivered = page.receivesHere(position) > 0;
  page.setState(position, redelivered ? STATE.redelivered : STATE.fresh);
  if (isInReadyHeap(page, position)) tenantReady(page, position);
  else if (page.setReady(position, redelivered)) queue.pages.setReady(page, redelivered, true);
  queue.available += 1;
  if (queue.jobs !== undefined) parkEarly(core, queue, page.group(position));
  if (queue.fifo !== undefined) groupReady(core, page, position);
  else if (!queue.woken) core.wake(queue);
}

/** Makes a detached message delayed until `time`. */
export function putDelayed(core: Core, page: QueuePage, position: number, time: number): void {
  core.pool.ensureLeaseRow(page, position);
  if (page.queue.fair !== undefined) reserveHeapNode(page, position);
  page.setState(position, STATE.delayed);
  page.setVisibleAt(position, time);
  core.deadlines.insert(page, position);
  page.queue.delayed += 1;
}

/** Makes a detached message delayed until `time`, or ready if that time has come. */
export function putDue(core: Core, page: QueuePage, position: number, time: number): void {
  if (time > core.now) putDelayed(core, page, position, time);
  else putReady(core, page, position);
}

/** Makes a detached message leased until `time`. Its lease words must already be written. */
export function putLeased(core: Core, page: QueuePage, position: number, time: number): void {
  page.setState(position, STATE.leased);
  page.setVisibleAt(position, time);
  core.deadlines.insert(page, position);
  page.queue.inFlight += 1;
  if (isOfTenant(page, position)) page.queue.fair?.changeInFlight(page.group(position), 1);
}

/** Removes a ready, delayed or leased message from its state. The caller must then give it a new state or delete it. */
export function detach(core: Core, page: QueuePage, position: number): void {
  const queue = page.queue;
  const state = page.state(position);
  switch (state) {
    case STATE.fresh:
    case STATE.redelivered: {
      const redelivered = state === STATE.redelivered;
      if (isInReadyHeap(page, position)) tenantNotReady(page, position);
      else if (page.clearReady(position, redelivered))
        queue.pages.setReady(page, redelivered, false);
      queue.available -= 1;
      break;
    }
    case STATE.delayed:
      core.deadlines.remove(page, position);
      queue.delayed -= 1;
      page.clearFlag(position, FLAG_BACKOFF);
      break;
    case STATE.leased:
      core.deadlines.remove(page, position);
      queue.inFlight -= 1;
      if (isOfTenant(page, position)) tenantNotLeased(page, position);
      if (queue.fifo !== undefined && queue.inFlight === FIFO_IN_FLIGHT_MAX - 1) core.wake(queue);
      if (queue.jobs !== undefined) afterLeaseEnded(core, queue, page.group(position));
      break;
    default:
      assert(false, "only a ready, delayed or leased message can be detached");
  }
  if (queue.fifo !== undefined) groupDetached(page, position);
  if (--page.changesUntilReview <= 0) core.pool.scheduleReview(page);
}

/** Deletes a detached message and releases its body. The page is freed with its last message. */
export function deleteMessage(core: Core, page: QueuePage, position: number): void {
  core.releasedBodies.add(page.entry(position), 1);
  removeMessage(core, page, position);
}

/** Removes a detached message from this queue without releasing its body, which a moved message still needs. */
export function removeMessage(core: Core, page: QueuePage, position: number): void {
  const queue = page.queue;
  // The reason goes first, or the page would restore it from the attempts that are removed with the job record.
  queue.failures.delete(page.firstSequence + position);
  if (page.jobs !== undefined) releaseJob(core, page, position);
  if (queue.fifo !== undefined) leaveGroup(core, page, position);
  else if (isOfTenant(page, position)) queue.fair?.tenants.release(page.group(position));
  page.setState(position, STATE.dead);
  if (queue.countsInTable.size > 0) queue.countsInTable.delete(page.firstSequence + position);
  if (queue.sources !== undefined) tallySource(page, position, -1);
  queue.bodyBytes -= sizeOfClass(page.sizeClass(position));
  page.live -= 1;
  core.stored -= 1;
  if (page.live > 0) {
    if (page.live <= page.packAt) core.pool.schedulePacking(page);
    if (--page.changesUntilReview <= 0) core.pool.scheduleReview(page);
    return;
  }
  const last = queue.pages.last();
  if (page !== last || page.full) freePage(core, page);
  // The page is kept for the next message, so reset its lower bound of enqueue times.
  else page.oldestSecond = Number.POSITIVE_INFINITY;
  // An empty queue keeps a small page for its next message, but frees a large one.
  if (queue.stored === 0) freeTail(core, queue);
}

/** Takes the job record from a detached message. A message that waited for it in its slot then takes its turn. */
export function releaseJob(core: Core, page: QueuePage, position: number): void {
  const next = detachJob(core, page, position);
  if (next === undefined) return;
  const dueAt = Math.max(core.now, next.page.job(next.position)?.dueAt ?? 0);
  core.touch(next.page);
  detach(core, next.page, next.position);
  startTimeToLive(core, next, dueAt);
  putDue(core, next.page, next.position, dueAt);
}

function freeTail(core: Core, queue: QueueState): void {
  const last = queue.pages.last();
  if (last !== undefined && last.live === 0 && last.size > PAGE_POSITIONS_MIN) freePage(core, last);
}

function freePage(core: Core, page: QueuePage): void {
  const queue = page.queue;
  assert(page.live === 0, "a page with live messages must not be freed");
  core.touch(page);
  queue.recent = undefined;
  queue.pages.remove(page);
  core.units.remove(page);
  core.pool.free(page);
}

/** Returns the name of a state, for invariant violation reports. */
export function stateName(state: number): keyof typeof STATE {
  switch (state) {
    case STATE.dead:
      return "dead";
    case STATE.delayed:
      return "delayed";
    case STATE.fresh:
      return "fresh";
    case STATE.redelivered:
      return "redelivered";
    case STATE.leased:
      return "leased";
    case STATE.outbox:
      return "outbox";
    default:
      return unreachable(state as never);
  }
}
