/**
 * Keeps the messages in transit when their source queue is purged or deleted. Dead letters, retries and follow-up
 * messages have already left the queue as far as users can tell, so they are *survivors*. A message of a move task
 * still counts as the queue's own, and is removed.
 *
 * A survivor keeps its slot and its position in its lane, so shipments in flight are not affected. The work is
 * proportional to the number of pages that hold a survivor. All other pages are left to the incremental sweep.
 */

import { sizeOfClass } from "../../format/messages/size-class.ts";
import type { Core } from "../../state/core.ts";
import type { Located } from "../../state/message-location.ts";
import type { GroupTable } from "../../state/order/group-table.ts";
import {
  countInOutbox,
  markSurvivor,
  movesIn,
  positionIn,
  purposeOf,
} from "../../state/outbox-messages.ts";
import { STATE } from "../../state/pages/page-layout.ts";
import type { QueuePage, QueueState } from "../../state/queue.ts";
import { NOT_SET } from "../../state/timers/timer-heap.ts";
import type { OutboxLane } from "../../state/transfers/outbox-lane.ts";
import { attachJob } from "../messages/job-index.ts";
import { trackEnqueueSecond } from "../messages/state-transitions.ts";
import { joinTenant } from "../order/fair.ts";
import { closeLane } from "../outbox/outbox.ts";

/** Takes all messages but the survivors out of the queue's lanes, and returns the pages that hold a survivor. */
export function purgeLanes(core: Core, queue: QueueState): ReadonlySet<QueuePage> {
  queue.outbox = 0;
  queue.outboxMoves = 0;
  for (const lane of queue.lanes?.values() ?? []) {
    const isKept = core.rules.transitSurvivesPurge && lane.target !== queue.publicId;
    if (isKept) removeMoves(queue, lane);
    if (isKept && lane.length > 0) queue.outbox += lane.length;
    else closeLane(core, queue, lane);
  }
  const pages = queue.outbox === 0 ? [] : queue.pages.all();
  return new Set(pages.filter((page) => hasSurvivor(core, page)));
}

function removeMoves(queue: QueueState, lane: OutboxLane): void {
  const positions = movesIn(queue, lane).map((message) => positionIn(lane, message));
  lane.moveToFront(positions);
  lane.removeFirst(positions.length);
  lane.moves = undefined;
}

function hasSurvivor(core: Core, page: QueuePage): boolean {
  if (countInOutbox(core, page) === 0) return false;
  for (let slot = 0; slot < page.used; slot++) if (survives({ page, slot })) return true;
  return false;
}

/**
 * Puts a page back in its emptied queue, with only its survivors. `formerGroups` is the table to which the page's group
 * numbers refer. The caller passes the pages in sequence order.
 */
export function keepSurvivors(
  core: Core,
  page: QueuePage,
  formerGroups: GroupTable | undefined,
): void {
  core.touch(page);
  core.deadlines.removePage(page);
  page.ready.fill(0);
  page.freshCount = 0;
  page.redeliveredCount = 0;
  page.groupedReady = 0;
  if (page.jobs?.expiries !== undefined) page.jobs.expiries.position = NOT_SET;
  page.queue.jobRecordBytes += page.jobs?.bytes ?? 0;
  for (let slot = 0; slot < page.used; slot++) {
    if (page.state(slot) === STATE.dead) continue;
    if (survives({ page, slot })) reindex(core, { page, slot }, formerGroups);
    else erase(core, page, slot);
  }
  page.queue.pages.push(page);
  core.stored += page.live;
  trackEnqueueSecond(core, page.queue, page.oldestSecond);
  if (page.live <= page.packAt) core.pool.schedulePacking(page);
}

/** A follow-up message that a queue sends to itself is purged, as it would have been after its arrival. */
function survives(message: Located): boolean {
  const { page, slot } = message;
  if (page.state(slot) !== STATE.outbox || purposeOf(message) === "move") return false;
  return page.targetQueue(slot) !== page.queue.publicId;
}

/** Adds a survivor to the indexes of its queue, which the purge has emptied. */
function reindex(core: Core, message: Located, formerGroups: GroupTable | undefined): void {
  const { page, slot } = message;
  markSurvivor(message);
  page.queue.bodyBytes += sizeOfClass(page.sizeClass(slot));
  const job = page.job(slot);
  if (job !== undefined) attachJob(core, page, slot, job);
  if (formerGroups === undefined || page.group(slot) === 0) return;
  const key = formerGroups.keyOf(page.group(slot));
  const { fifo } = page.queue;
  if (fifo === undefined) {
    joinTenant(core, page, slot, key);
    return;
  }
  page.setGroup(slot, fifo.groups.open(key));
  fifo.groups.retain(page.group(slot));
}

/** Deletes a purged message, which the counters and indexes of its queue no longer include. */
function erase(core: Core, page: QueuePage, slot: number): void {
  core.releasedBodies.add(page.entry(slot), 1);
  page.queue.countsInTable.delete(page.firstSequence + slot);
  page.queue.failures.delete(page.firstSequence + slot);
  page.setJob(slot, undefined);
  page.setState(slot, STATE.dead);
  page.live -= 1;
}
