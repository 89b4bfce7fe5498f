/**
 * Finds the messages of an outbox, and reads and writes their tags. A message's position holds everything that is
 * replicated. Its token is its number in the outbox, its deadline is the time at which it entered, and its lease
 * duration is a tag: the index of its purpose times 2, plus 1 once it is shipped, plus 256 once it has survived a
 * purge. The tag of a copy has more fields: see copy-tag.ts.
 */

import { must } from "@kqueuey/base";
import type { OutboxItem } from "../format/transfers/transfer-commands.ts";
import type { Core } from "./core.ts";
import { type Located, locate } from "./message-location.ts";
import { STATE } from "./pages/page-layout.ts";
import type { QueuePage, QueueState } from "./queue.ts";
import type { OutboxLane } from "./transfers/outbox-lane.ts";
import type { Purpose } from "./transfers/transfer-state.ts";
import { PURPOSES } from "./transfers/transfer-state.ts";

const SHIPPED = 1;
const PURPOSE_MASK = 14;
const MOVE = PURPOSES.indexOf("move") * 2;
/** The bit of a tag that says that the message has survived a purge. */
export const SURVIVOR = 256;

/** Returns the item's message if it is in the outbox and addressed to the item's target. */
export function findInOutbox(core: Core, item: OutboxItem): Located | undefined {
  const page = core.outboxOwner(item.queue)?.find(item.sequence);
  if (page === undefined) return undefined;
  const position = item.sequence - page.firstSequence;
  const isThere =
    page.state(position) === STATE.outbox && page.targetQueue(position) === item.target;
  return isThere ? { page, position } : undefined;
}

/** Yields the messages of a lane, oldest first. The lane must not change meanwhile. */
export function* messagesOf(core: Core, lane: OutboxLane): Iterable<Located> {
  const { source: queue, target } = lane;
  for (let position = 0; position < lane.length; position++) {
    const message = findInOutbox(core, { queue, sequence: lane.at(position), target });
    yield must(message, "an outbox message for each element of a lane");
  }
}

/** Returns the messages that move tasks have put in a lane, oldest first, without visiting the others. */
export function movesIn(queue: QueueState, lane: OutboxLane): Located[] {
  return Array.from(lane.moves ?? [], (sequence) => locateInLane(queue, sequence));
}

/** Finds a message's position by binary search, because the outbox numbers in a lane ascend. */
export function positionIn(lane: OutboxLane, { page, position }: Located): number {
  const number = page.token(position);
  let low = 0;
  for (let high = lane.length - 1; low < high;) {
    const middle = (low + high) >>> 1;
    const other = locateInLane(page.queue, lane.at(middle));
    if (other.page.token(other.position) < number) low = middle + 1;
    else high = middle;
  }
  return low;
}

function locateInLane(queue: QueueState, sequence: number): Located {
  return must(locate(queue, sequence), "an outbox message for each element of a lane");
}

/** Returns the number of a page's messages that are in the outbox, without visiting them. */
export function countInOutbox(core: Core, page: QueuePage): number {
  const ready = page.freshCount + page.redeliveredCount + page.groupedReady;
  return page.live - ready - core.deadlines.countIn(page);
}

/** Returns why the message is in the outbox, or undefined if its tag is invalid. */
export function purposeOf({ page, position }: Located): Purpose | undefined {
  const mask = page.queue.topic === undefined ? ~SURVIVOR : PURPOSE_MASK;
  return PURPOSES[(page.leaseMs(position) & mask) >>> 1];
}

/** Whether the outbox message is part of a shipment in flight, so that its target may already have it. */
export function isShipped({ page, position }: Located): boolean {
  return (page.leaseMs(position) & SHIPPED) !== 0;
}

/** Marks an outbox message as shipped, or as waiting again. */
export function setShipped(core: Core, { page, position }: Located, shipped: boolean): void {
  core.touch(page);
  page.setLeaseMs(position, (page.leaseMs(position) & ~SHIPPED) | (shipped ? SHIPPED : 0));
}

/** Whether the message's queue was purged or deleted after the message had left it. It can then never return. */
export function isSurvivor({ page, position }: Located): boolean {
  return (page.leaseMs(position) & SURVIVOR) !== 0;
}

/** Whether a tag is that of a move task's message. */
export function isMoveTag(tag: number): boolean {
  return (tag & PURPOSE_MASK) === MOVE;
}
