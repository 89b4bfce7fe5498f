/**
 * The layout of a page's lease plane: the typed array that holds the lease of each message in the page. It has five
 * words per row, is allocated with the first lease or delay in the page, and is freed when no message uses it. It may
 * have rows for only some positions: see sparse-rows.ts.
 *
 *     0  fencing token, relative to the page's base
 *     1  lease duration in ms (26 bits) | receive count (6 bits; 63: see the queue's table) << 26
 *     2  time of the first receive in wall-clock ms, relative to the page's base
 *     3  next position in the page's list of deadlines (while leased or delayed)
 *     4  previous position in that bucket or list
 *
 * For a message in transit to another Raft group, word 0 is its number in the queue's outbox, the duration is a tag
 * (see outbox.ts), and words 3 and 4 are the target queue. A position's words are undefined until written.
 *
 * Tokens and times have 48 bits but are close together within a page, so each column stores offsets from a base that
 * its first value sets. A value can be too far from the base after a wall-clock jump, or when a counter advanced by
 * 2^31. The column is then widened by 16 bits per position, which keeps it exact. Base and width depend on history and
 * may differ on a restored replica, so only the decoded values may influence replicated state.
 */
import type { ByteReader } from "@kqueuey/base";

/** The number of words per position. */
export const LEASE_WORDS = 5;
/** The word that holds the fencing token. */
export const TOKEN_WORD = 0;
/** The word that holds the time of the first receive. */
export const FIRST_RECEIVED_WORD = 2;
/** The word that links to the next position in the page's list of deadlines. */
export const NEXT_WORD = 3;
/** The word that links to the previous position in the page's list of deadlines. */
export const PREVIOUS_WORD = 4;
/** A receive count of 63 or more is stored in the queue's `countsInTable`. */
export const COUNT_IN_TABLE = 63;
/** The width of the lease duration in word 1. */
export const LEASE_MS_BITS = 26;
/** Extracts the lease duration from word 1. */
export const LEASE_MS_MASK = 0x3ff_ffff;
/** The base of a column that is unused or wide. `isNear` is false for every offset from it. */
export const NO_BASE: number = Number.NEGATIVE_INFINITY;
const HIGH = 0x1_0000_0000;
/** The base is this far below the first value, so that later values may be smaller or larger. */
const BELOW_FIRST = 0x8000_0000;

/** A message's current or most recent lease. The token stays valid until the next lease. */
export interface Lease {
  /** 0 if no token is valid. */
  readonly token: number;
  readonly leaseMs: number;
  /** In wall-clock ms. */
  readonly firstReceived: number;
  /** The number of receives so far, excluding those that were undone. */
  readonly count: number;
}

/** Returns the base for a column whose first value is `first`. Offset 0 is reserved for the value 0. */
export function baseFor(first: number): number {
  return Math.max(0, first - BELOW_FIRST);
}

/** Whether an offset from the base fits in a word. */
export function isNear(distance: number): boolean {
  return distance > 0 && distance < HIGH;
}

/** Widens a column: replaces its offsets with the low 32 bits of the values, and returns their high 16 bits. */
export function widenColumn(plane: Uint32Array, word: number, base: number): Uint16Array {
  const highs = new Uint16Array(plane.length / LEASE_WORDS);
  for (let position = 0; position < highs.length; position++) {
    const at = position * LEASE_WORDS + word;
    const distance = plane[at] ?? 0;
    const number = distance === 0 ? 0 : base + distance;
    plane[at] = number;
    highs[position] = Math.floor(number / HIGH);
  }
  return highs;
}

/** Decodes a lease as `Page.encode` writes it. Returns undefined for an encoding that `Page.encode` never produces. */
export function decodeLease(reader: ByteReader): Lease | undefined {
  const token = reader.u48();
  const word = reader.u32();
  const firstReceived = reader.u48();
  const short = word >>> LEASE_MS_BITS;
  const count = short < COUNT_IN_TABLE ? short : reader.u32();
  if (short === COUNT_IN_TABLE && count < COUNT_IN_TABLE) return undefined;
  return { token, leaseMs: word & LEASE_MS_MASK, firstReceived, count };
}
