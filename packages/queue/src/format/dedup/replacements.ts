/**
 * The bitmap of the messages of a send that have replaced another message in its slot. It has at most 125 bytes, so the
 * retry record stays small enough to be archived.
 */
import type { ByteReader } from "@kqueuey/base";

/** Added to the count of messages in a retry record if the bitmap follows. */
export const HAS_REPLACEMENTS = 0x8000;

/** Sets the bit of one message, and returns the bitmap. The first call for a send creates it. */
export function markReplacement(
  bitmap: Uint8Array | undefined,
  position: number,
  count: number,
): Uint8Array {
  const bits = bitmap ?? new Uint8Array(Math.ceil(count / 8));
  bits[position >> 3] = (bits[position >> 3] ?? 0) | (1 << (position & 7));
  return bits;
}

/** Whether the message at `position` has replaced another. */
export function isReplacement(bitmap: Uint8Array | undefined, position: number): boolean {
  return ((bitmap?.[position >> 3] ?? 0) & (1 << (position & 7))) !== 0;
}

/** Reads the bitmap of a send of `count` messages. */
export function decodeReplacements(reader: ByteReader, count: number): Uint8Array {
  return new Uint8Array(reader.raw(Math.ceil(count / 8)));
}
