/**
 * Finds the stored messages whose deduplication keys a lookup in this replica may miss. Only a message's body has its
 * key, so this view errs on the side of listing a message. A key is certain to be found only if
 *
 * - the message was sent or imported straight into this queue or partition, which records its key, and
 * - this replica still has every key record of the queue since then.
 */

import type { Core } from "../../state/core.ts";
import { STATE } from "../../state/pages/page-layout.ts";
import type { QueuePage, QueueState } from "../../state/queue.ts";

/** The number of pages whose messages are examined. A single range covers all that follow them. */
const PAGES_MAX = 128;

/** Consecutive sequence numbers, including both ends. */
export interface SequenceRange {
  readonly first: number;
  readonly last: number;
}

/** Returns ascending ranges that contain every such message of a standard queue or partition. */
export function unindexedRanges(core: Core, queue: QueueState): readonly SequenceRange[] {
  const lostUntilMs = core.requests.archive.keysLostUntil(queue.id);
  const suspects = queue.pages
    .all()
    .filter((page) => page.hasMovedMessages || page.baseSecond * 1_000 <= lostUntilMs);
  const ranges = suspects.slice(0, PAGES_MAX).flatMap((page) => rangeIn(page, lostUntilMs) ?? []);
  const rest = suspects[PAGES_MAX];
  if (rest !== undefined) ranges.push({ first: rest.firstSequence, last: queue.nextSequence - 1 });
  return ranges;
}

function rangeIn(page: QueuePage, lostUntilMs: number): SequenceRange | undefined {
  let first = 0;
  let last = page.used - 1;
  while (first <= last && !isUnindexed(page, first, lostUntilMs)) first += 1;
  while (last > first && !isUnindexed(page, last, lostUntilMs)) last -= 1;
  if (first > last) return undefined;
  return { first: page.firstSequence + first, last: page.firstSequence + last };
}

function isUnindexed(page: QueuePage, position: number, lostUntilMs: number): boolean {
  if (page.state(position) === STATE.dead) return false;
  if (page.storedSecond(position) * 1_000 <= lostUntilMs) return true;
  const origin = page.originQueue(position);
  if (origin === 0) return false;
  // A replacement in a slot has an origin too, but it was sent to this queue after its position was first filled.
  return origin !== page.queue.id || page.originSequence(position) < page.firstSequence + position;
}
