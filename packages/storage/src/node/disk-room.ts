/**
 * The *room* of a node is the number of bytes that it can still write: the free space of its disk plus the unwritten
 * part of its WAL. The *share* is the number of bytes that one queue may hold. It is a multiple of the room, so one
 * queue can use most of a disk but never all of it, and the share falls below the largest queues first.
 */

/** The room of one node. */
export interface DiskRoom {
  readonly roomBytes: number;
  /** The size of a WAL segment, which is the unit in which the node allocates and reclaims space. */
  readonly segmentBytes: number;
}

/** With less room than this many segments, a disk is full as soon as the WAL starts another segment. */
export const WAL_SEGMENTS = 4;
/** Acknowledged messages take up to one more segment, because the active segment cannot be reclaimed. */
const UNSHARED_SEGMENTS = WAL_SEGMENTS + 1;
/** A single queue gets eight ninths of the space beyond the unshared segments. */
const SHARE_FACTOR = 8;
/** A queue that holds less than this part of a segment is never the reason why a disk is nearly full. */
const SHARE_SEGMENTS_MIN = 1 / 4;

/** Returns the bytes of message bodies above which a queue or topic gets no more sends. */
export function diskShareOf({ roomBytes, segmentBytes }: DiskRoom): number {
  const spareBytes = roomBytes - UNSHARED_SEGMENTS * segmentBytes;
  return Math.max(SHARE_FACTOR * spareBytes, SHARE_SEGMENTS_MIN * segmentBytes);
}
