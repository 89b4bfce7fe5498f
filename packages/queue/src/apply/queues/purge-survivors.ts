/**
 * Keeps the messages in transit when their source queue is purged or deleted. Dead letters, retries and follow-up
 * messages have already left the queue as far as users can tell, so they are *survivors*. A message of a move task
 * still counts as the queue's own, and is removed.
 *
 * A survivor keeps its slot and its position in its lane, so shipments in flight are not affected. The work is
 * proportional to the number of pages that hold a survivor. All other pages are left to the incremental sweep.
 */

import type { Core } from "../../state/core.ts";
import type { Located } from "../../state/message-location.ts";
import type { GroupTable } from "../../state/order/group-table.ts";
import { markSurvivor, purposeOf } from "../../state/outbox-messages.ts";
import { STATE } from "../../state/pages/page-layout.ts";
import { referenceTo } from "../../state/pages/page-pool.ts";
import type { QueuePage, QueueState } from "../../state/queue.ts";
import { NOT_SET } from "../../state/timers/timer-heap.ts";
import { attachJob } from "../messages/job-index.ts";
import { trackEnqueueSecond } from "../messages/state-transitions.ts";
import { joinTenant } from "../order/fair.ts";
import { closeLane } from "../outbox/outbox.ts";

/** Takes all messages but the survivors out of the queue's lanes, and returns the pages that hold a survivor. */
export function purgeLanes(core: Core, queue: QueueState): ReadonlySet<QueuePage> {
  const pages = new Set<QueuePage>();
  const isKept = (sequence: number): boolean => {
    const page = queue.find(sequence);
    if (page === undefined || !survives({ page, slot: sequence - page.firstSequence }))
      return false;
    pages.add(page);
    return true;
  };
  queue.outbox = 0;
  queue.outboxMoves = 0;
  for (const lane of queue.lanes?.values() ?? []) {
    if (core.rules.transitSurvivesPurge && lane.retain(isKept) > 0) queue.outbox += lane.length;
    else closeLane(core, queue, lane);
  }
  return pages;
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
  const state = page.state(slot);
  if (state === STATE.delayed) core.delays.remove(page, slot);
  if (state === STATE.leased) core.wheel.remove(referenceTo(page, slot), page.visibleAt(slot));
  core.releasedBodies.add(page.entry(slot), 1);
  page.queue.countsInTable.delete(page.firstSequence + slot);
  page.queue.failures.delete(page.firstSequence + slot);
  page.setJob(slot, undefined);
  page.setState(slot, STATE.dead);
  page.live -= 1;
}
