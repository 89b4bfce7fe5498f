/**
 * Keeps the messages in transit when their source queue is purged or deleted. Dead letters, retries and follow-up
 * messages have already left the queue as far as users can tell, so they are *survivors*. A message of a move task
 * still counts as the queue's own, and is removed.
 *
 * A survivor keeps its position in its page and its place in its lane, so shipments in flight are not affected. The
 * work is proportional to the number of pages that hold a survivor. All other pages are left to the incremental sweep.
 */

import { sizeOfClass } from "../../format/messages/size-class.ts";
import type { Core } from "../../state/core.ts";
import { FairState } from "../../state/order/fair-state.ts";
import type { GroupTable } from "../../state/order/group-table.ts";
import {
  countInOutbox,
  isMoveTag,
  movesIn,
  positionIn,
  SURVIVOR,
} from "../../state/outbox-messages.ts";
import { LEASE_WORDS, NEXT_WORD, PREVIOUS_WORD } from "../../state/pages/lease-plane.ts";
import { BASE_WORDS, FLAG_FAILED, STATE, STATE_MASK } from "../../state/pages/page-layout.ts";
import type { QueuePage, QueueState } from "../../state/queue.ts";
import type { OutboxLane } from "../../state/transfers/outbox-lane.ts";
import { endPlace } from "../fan-in/children.ts";
import { countJob } from "../messages/job-index.ts";
import { trackEnqueueSecond } from "../messages/state-transitions.ts";
import { retainTenant } from "../order/fair.ts";
import { linkLast } from "../order/fifo.ts";
import { closeLane } from "../outbox/outbox.ts";
import { type RunningJobs, restoreAsCancelled } from "./running-jobs.ts";

const HIGH = 0x1_0000_0000;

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
  for (let position = 0; position < page.used; position++)
    if (survives(page, position)) return true;
  return false;
}

/**
 * Puts a page back in its emptied queue, with only its survivors and its running jobs. `formerGroups` is the table to
 * which the page's group numbers refer. The caller passes the pages in sequence order.
 */
export function keepSurvivors(
  core: Core,
  page: QueuePage,
  formerGroups: GroupTable | undefined,
  running: RunningJobs = new Map(),
): void {
  core.touch(page);
  core.deadlines.removePage(page);
  page.ready.fill(0);
  page.freshCount = 0;
  page.redeliveredCount = 0;
  page.groupedReady = 0;
  page.groupedRedelivered = 0;
  const { queue } = page;
  purgeRows(core, page, new Set(Array.from(running.keys(), (position) => page.row(position))));
  if (page.jobs !== undefined || queue.failures.size + queue.countsInTable.size > 0)
    purgeDetails(core, page);
  if (formerGroups !== undefined) rejoinGroups(core, page, formerGroups);
  page.queue.pages.push(page);
  restoreAsCancelled(core, page, running);
  core.stored += page.live;
  trackEnqueueSecond(core, page.queue, page.oldestSecond);
  if (page.live <= page.packAt) core.pool.schedulePacking(page);
}

/** Fails the places of a page's messages that a purge is about to remove. A running job ends with its lease instead. */
export function failPurgedPlaces(
  core: Core,
  page: QueuePage,
  running: RunningJobs | undefined,
): void {
  if ((page.jobs?.places ?? 0) === 0) return;
  for (let position = 0; position < page.used; position++)
    if (!survives(page, position) && !running?.has(position)) endPlace(core, { page, position });
}

/** A follow-up message that a queue sends to itself is purged, as it would have been after its arrival. */
function survives(page: QueuePage, position: number): boolean {
  if (page.state(position) !== STATE.outbox || isMoveTag(page.leaseMs(position))) return false;
  return page.targetQueue(position) !== page.queue.publicId;
}

/** Marks the survivors and deletes the other messages. It may visit millions, so it reads the planes directly. */
function purgeRows(core: Core, page: QueuePage, runningRows: ReadonlySet<number>): void {
  const { base, queue } = page;
  const lease = core.pool.ensureLeasePlane(page);
  const rowCount = page.rows === undefined ? page.used : page.rowCount;
  const ownId = queue.publicId;
  let live = 0;
  let bodyBytes = 0;
  let entry = 0;
  let released = 0;
  for (let row = 0; row < rowCount; row++) {
    const at = row * BASE_WORDS;
    const flags = base[at + 1] ?? 0;
    const state = flags & STATE_MASK;
    if (state === STATE.dead) continue;
    const isSurvivor = state === STATE.outbox && markIfSurvivor(lease, row * LEASE_WORDS, ownId);
    if (isSurvivor || (state === STATE.leased && runningRows.has(row))) {
      bodyBytes += sizeOfClass((base[at + 3] ?? 0) & 0xff);
      live += 1;
      continue;
    }
    base[at + 1] = flags & ~STATE_MASK;
    const next = (base[at] ?? 0) + ((base[at + 5] ?? 0) >>> 24) * HIGH;
    if (next !== entry && released > 0) core.releasedBodies.add(entry, released);
    released = next === entry ? released + 1 : 1;
    entry = next;
  }
  if (released > 0) core.releasedBodies.add(entry, released);
  page.live = live;
  queue.bodyBytes += bodyBytes;
}

/** Applies the test of `survives` to the lease words of an outbox message, which start at `at`. */
function markIfSurvivor(lease: Uint32Array, at: number, ownId: number): boolean {
  const tag = lease[at + 1] ?? 0;
  const target = (lease[at + NEXT_WORD] ?? 0) + (lease[at + PREVIOUS_WORD] ?? 0) * HIGH;
  if (isMoveTag(tag) || target === ownId) return false;
  lease[at + 1] = tag | SURVIVOR;
  return true;
}

/** Drops what the deleted messages have outside the planes, and counts the job records of the survivors again. */
function purgeDetails(core: Core, page: QueuePage): void {
  const { queue, jobs } = page;
  queue.jobRecordBytes += jobs?.bytes ?? 0;
  // No time to live runs in the outbox, and `restoreAsCancelled` attaches the records of running jobs again.
  if (jobs !== undefined) jobs.expiries = undefined;
  for (let position = 0; position < page.used; position++) {
    const job = jobs?.get(position);
    if (page.state(position) === STATE.outbox) {
      if (job !== undefined) countJob(core, queue, job);
      continue;
    }
    if (job !== undefined) page.setJob(position, undefined);
    if (page.state(position) === STATE.leased) continue;
    if ((page.flags(position) & FLAG_FAILED) !== 0)
      queue.failures.delete(page.firstSequence + position);
    if (queue.countsInTable.size > 0) queue.countsInTable.delete(page.firstSequence + position);
  }
}

/** Adds the remaining messages to the queue's new table of message groups. */
function rejoinGroups(core: Core, page: QueuePage, formerGroups: GroupTable): void {
  const { queue } = page;
  for (let position = 0; position < page.used; position++) {
    const former = page.state(position) === STATE.dead ? 0 : page.group(position);
    if (former === 0) continue;
    const group = formerGroups.copyTo(queue.groups ?? addTenants(core, queue), former);
    page.setGroup(position, group);
    if (queue.fifo !== undefined && page.state(position) === STATE.leased)
      linkLast(core.pool, queue.fifo, page, position);
    else if (queue.fair === undefined) queue.groups?.retain(group);
    else retainTenant(queue.fair, page, position);
  }
}

function addTenants(core: Core, queue: QueueState): GroupTable {
  queue.fair = new FairState(core, queue.id);
  return queue.fair.tenants;
}
