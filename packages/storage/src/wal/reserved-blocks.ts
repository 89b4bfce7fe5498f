/**
 * The blocks at the end of the WAL that let a node get out of a full disk. While no further segment is ready, each
 * kind of write must leave the blocks of the kinds after it:
 *
 * 1. A follower's entries stop at the reserved blocks.
 * 2. Votes, the writes of a start and snapshots that free little space may use three quarters of them.
 * 3. The removal or reset of a group may use all but one. So may a snapshot and the appends for which it waits, if it
 *    frees at least the size of the reserved blocks, or replaces entries that keep a segment from being reclaimed.
 * 4. The last block is for the record that reclaims a segment.
 */
import type { GroupId, Ring } from "@kqueuey/base";
import { BLOCK_BYTES } from "./format.ts";
import type { PendingAppend } from "./pending-append.ts";
import type { ActiveSegment } from "./writer-state.ts";

/** Enough for dozens of elections and restarts. */
const RESERVED_BYTES_MAX = 256 * BLOCK_BYTES;

/** Returns the size of the reserved blocks, which are at most a quarter of a segment. */
export function reservedBytes(segmentBytes: number): number {
  return Math.min(RESERVED_BYTES_MAX, segmentBytes / 4);
}

/** Returns the bytes that the queued appends must leave free if no further segment is ready. */
export function keptBytes(
  { segment, position }: ActiveSegment,
  queue: Ring<PendingAppend>,
): number {
  // The largest entry needs nearly a whole segment.
  if (position === 0) return BLOCK_BYTES;
  for (let at = 0; at < queue.size; at++) if (queue.peek(at)?.isUrgent) return BLOCK_BYTES;
  return Math.max(1, Math.floor(reservedBytes(segment.bytes) / 4 / BLOCK_BYTES)) * BLOCK_BYTES;
}

/** Lets the queued appends of a group use the blocks for snapshots. Returns true if that changed any of them. */
export function expediteAppends(queue: Ring<PendingAppend>, group: GroupId): boolean {
  let hasChanged = false;
  for (let at = 0; at < queue.size; at++) {
    const pending = queue.peek(at);
    if (pending?.group !== group || pending.isUrgent) continue;
    pending.isUrgent = true;
    hasChanged = true;
  }
  return hasChanged;
}
