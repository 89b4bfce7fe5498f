/**
 * Finds the messages of an outbox, and reads and writes their tags. A message's slot holds everything that is
 * replicated. Its token is its number in the outbox, its deadline is the time at which it entered, and its lease
 * duration is a tag: the index of its purpose times 2, plus 1 once it is shipped, plus 256 once it has survived a
 * purge. The tag of a copy has more fields: see copy-tag.ts.
 */

import { must } from "@kqueuey/base";
import type { OutboxItem } from "../format/transfers/transfer-commands.ts";
import type { Core } from "./core.ts";
import type { Located } from "./message-location.ts";
import { STATE } from "./pages/page-layout.ts";
import type { OutboxLane } from "./transfers/outbox-lane.ts";
import type { Purpose } from "./transfers/transfer-state.ts";
import { PURPOSES } from "./transfers/transfer-state.ts";

const SHIPPED = 1;
const PURPOSE_MASK = 14;
const SURVIVOR = 256;

/** Returns the item's message if it is in the outbox and addressed to the item's target. */
export function findInOutbox(core: Core, item: OutboxItem): Located | undefined {
  const page = core.outboxOwner(item.queue)?.find(item.sequence);
  if (page === undefined) return undefined;
  const slot = item.sequence - page.firstSequence;
  const isThere = page.state(slot) === STATE.outbox && page.targetQueue(slot) === item.target;
  return isThere ? { page, slot } : undefined;
}

/** Yields the messages of a lane, oldest first. The lane must not change meanwhile. */
export function* messagesOf(core: Core, lane: OutboxLane): Iterable<Located> {
  const { source: queue, target } = lane;
  for (let position = 0; position < lane.length; position++) {
    const message = findInOutbox(core, { queue, sequence: lane.at(position), target });
    yield must(message, "an outbox message for each element of a lane");
  }
}

/** Returns why the message is in the outbox, or undefined if its tag is invalid. */
export function purposeOf({ page, slot }: Located): Purpose | undefined {
  const mask = page.queue.topic === undefined ? ~SURVIVOR : PURPOSE_MASK;
  return PURPOSES[(page.leaseMs(slot) & mask) >>> 1];
}

/** Whether the outbox message is part of a shipment in flight, so that its target may already have it. */
export function isShipped({ page, slot }: Located): boolean {
  return (page.leaseMs(slot) & SHIPPED) !== 0;
}

/** Marks an outbox message as shipped, or as waiting again. */
export function setShipped(core: Core, { page, slot }: Located, shipped: boolean): void {
  core.touch(page);
  page.setLeaseMs(slot, (page.leaseMs(slot) & ~SHIPPED) | (shipped ? SHIPPED : 0));
}

/** Whether the message's queue was purged or deleted after the message had left it. It can then never return. */
export function isSurvivor({ page, slot }: Located): boolean {
  return (page.leaseMs(slot) & SURVIVOR) !== 0;
}

/** Records that an outbox message has survived a purge. The caller must have touched the page. */
export function markSurvivor({ page, slot }: Located): void {
  page.setLeaseMs(slot, page.leaseMs(slot) | SURVIVOR);
}
