/**
 * A *block* has two bits for each of 1,024 consecutive places of one parent. One bit says that a holder of the place
 * has failed, and the other that a holder is done, which takes precedence. Blocks are merged with a bitwise or, so
 * they can be repeated and reordered. The encoding omits the zero bytes at both ends:
 *
 *     u8 block number · u8 offset of the first stored byte · blob bytes
 */
import type { ByteReader, ByteWriter } from "@kqueuey/base";
import { CHILDREN_MAX } from "../limits.ts";

/** The number of places in a block. */
export const BLOCK_PLACES = 1_024;
/** The size of a block's bits. */
export const BLOCK_BYTES: number = BLOCK_PLACES / 4;

/** The states of a place. A place only rises, and the last two values are also its bits. */
export const PLACE = { pending: 0, failed: 1, done: 2 } as const;
/** One of the values of `PLACE`. */
export type PlaceState = (typeof PLACE)[keyof typeof PLACE];

/** The places of a parent whose indexes begin at `number * BLOCK_PLACES`. */
export interface PlaceBlock {
  readonly number: number;
  /** `BLOCK_BYTES` bytes. Each has four places, of which the first is in the lowest two bits. */
  readonly bits: Uint8Array;
}

/** Returns the state of the place with this index, given the bits of the block that contains it. */
export function placeState(bits: Uint8Array, index: number): PlaceState {
  return stateAt(bits, index % BLOCK_PLACES);
}

/** Returns the state of the place at this offset in the bits of one or more consecutive blocks. */
export function stateAt(bits: Uint8Array, offset: number): PlaceState {
  const pair = (bits[offset >> 2] ?? 0) >> (2 * (offset % 4));
  if ((pair & PLACE.done) !== 0) return PLACE.done;
  return (pair & PLACE.failed) === 0 ? PLACE.pending : PLACE.failed;
}

/** Sets one bit of the place with this index, in the bits of the block that contains it. */
export function markPlace(bits: Uint8Array, index: number, state: PlaceState): void {
  const at = (index % BLOCK_PLACES) >> 2;
  bits[at] = (bits[at] ?? 0) | (state << (2 * (index % 4)));
}

/** Appends a block in which at least one bit is set. */
export function encodePlaceBlock(writer: ByteWriter, { number, bits }: PlaceBlock): void {
  const first = bits.findIndex((byte) => byte !== 0);
  writer.u8(number);
  writer.u8(first);
  writer.blob(bits.subarray(first, bits.findLastIndex((byte) => byte !== 0) + 1));
}

/** Reads a block, which shares no memory with the reader. Invalid fields fail the reader. */
export function decodePlaceBlock(reader: ByteReader): PlaceBlock {
  const number = reader.u8();
  const first = reader.u8();
  const stored = reader.blob();
  const bits = new Uint8Array(BLOCK_BYTES);
  const isTrimmed = (stored[0] ?? 0) !== 0 && stored.at(-1) !== 0;
  if (isTrimmed && first + stored.length <= BLOCK_BYTES) bits.set(stored, first);
  else reader.fail();
  if (number * BLOCK_PLACES >= CHILDREN_MAX) reader.fail();
  return { number, bits };
}
