/**
 * The layout of a page. Position i holds the message with sequence number `firstSequence + i`. There is no object
 * per message: a position is a row of 32-bit words in each of several typed arrays, called planes.
 *
 * base plane, 24 bytes, always present:
 *     0  log index of the body's entry, low 32 bits
 *     1  offset of the body record in its entry (24 bits) << 8 | flags (8 bits)
 *     2  visible-at, low 32 bits: the cluster time at which a delay or lease ends
 *     3  message group (24 bits, 0: none) << 8 | size class of the body record
 *     4  next message of the group, as a reference into the page pool; not checkpointed
 *         (in a standard queue: left child in the heap of the group's ready messages)
 *     5  log index, high 8 bits << 24 | visible-at, high 8 bits << 16 | enqueue time in seconds after the page's base
 *
 * chain plane, 4 bytes, in FIFO queues: previous message of the group.
 *
 * tree plane, 12 bytes, in pages of standard queues with grouped messages: right child, parent and rank in the heap.
 *
 * lease plane, 20 bytes, from the first lease or delay in the page: see lease-plane.ts.
 *
 * mark plane, 1 byte, from the first lease of a worker in the page: see lease-marks.ts.
 *
 * interruption plane, 1 byte, in pages with a message whose worker has stopped: see interruptions.ts.
 *
 * origin plane, 28 bytes, in pages that hold a moved message or one whose retention period was restarted:
 *     0, 1, 2  low 32 bits of origin queue, origin sequence, source queue
 *     3  origin queue, high 16 | origin sequence, high 16 << 16
 *     4  source queue, high 16 | enqueue second, high 9 << 16 | postponements (7 bits) << 25
 *     5  enqueue second, low 32 (biased by 2^40, because it may precede this Raft group's time 0)
 *     6  receive count on arrival
 *
 * notification plane, 8 bytes, in pages that hold a copy with an SNS envelope: see notifications.ts.
 *
 * A plane has one row per position or, once the page is packed, one per message that was live at that time: see
 * packing.ts. The lease, mark, interruption and origin planes may have even fewer: see sparse-rows.ts. References,
 * links and ready bitmaps always use positions.
 *
 * A value that exceeds its field would overwrite a neighbour, so setters call `checkField`. Commands cannot fail that
 * check, because they are validated against limits that fit the fields: see page-layout.test.ts.
 */

import { assert } from "@kqueuey/base";

/**
 * The state of a position. "fresh" and "redelivered" are the two ready states: never received here, and received
 * before.
 */
export const STATE = {
  dead: 0,
  delayed: 1,
  fresh: 2,
  redelivered: 3,
  leased: 4,
  outbox: 5,
} as const;

/** Extracts the state from a position's flags. */
export const STATE_MASK = 7;
/** The position's lease words are valid: the message has a receive count and possibly a token. */
export const FLAG_LEASE = 8;
/** The position's origin words are valid: the message was moved here, unless its origin queue is 0. */
export const FLAG_ORIGIN = 16;
/** A retried FIFO receive attempt reissued the lease, so it can no longer be undone as undelivered. */
export const FLAG_REISSUED = 32;
/** The message has a failure reason in the queue's `failures` table. */
export const FLAG_FAILED = 64;
/** The delay follows an expired lease, which can still be renewed, or else the postponement of a FIFO message. */
export const FLAG_BACKOFF = 128;
/** The number of words per row of the base plane. */
export const BASE_WORDS = 6;
/** The number of words per row of the origin plane. */
export const ORIGIN_WORDS = 7;
/** The smallest page size. Page sizes are powers of two. */
export const PAGE_POSITIONS_MIN = 16;
/** The largest page size. */
export const PAGE_POSITIONS_MAX = 512;
/** The number of words per row of the tree plane. */
export const TREE_WORDS = 3;
/** The maximum number of seconds between a page's base second and the enqueue time of one of its messages. */
export const PAGE_SECONDS_MAX = 0xffff;
/** The width of the offset of a body record. */
export const OFFSET_BITS = 24;
/** The width of the number of a message group. */
export const GROUP_BITS = 24;

/** Asserts that a value fits in an unsigned field of up to 30 bits, and returns it. */
export function checkField(value: number, bits: number): number {
  assert(value >= 0 && value < 1 << bits, "a value must fit in its packed field");
  return value;
}

/** Whether a state is one of the two ready states, fresh or redelivered. */
export function isReady(positionState: number): boolean {
  return positionState === STATE.fresh || positionState === STATE.redelivered;
}
