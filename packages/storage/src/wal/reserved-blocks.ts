/**
 * The blocks at the end of the WAL that let a node get out of a full disk. While no further segment is ready, each
 * kind of write must leave the blocks of the kinds after it:
 *
 * 1. A follower's entries stop at the reserved blocks.
 * 2. Votes and the writes of a start may use three quarters of them.
 * 3. A snapshot or the removal of a group, which makes the group's entries and bodies redundant, may use all but one.
 * 4. The last block is for the record that reclaims a segment.
 */
import type { Ring } from "@kqueuey/base";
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
  for (let at = 0; at < queue.size; at++) if (queue.peek(at)?.replacesLog) return BLOCK_BYTES;
  return Math.max(1, Math.floor(reservedBytes(segment.bytes) / 4 / BLOCK_BYTES)) * BLOCK_BYTES;
}
