/**
 * Delta encoding of up to 256 bytes against a *base* of up to 256 bytes. A difference is a series of runs:
 *
 *     run  u8 number of literal bytes · those bytes · [u8 offset in the base · u8 bytes to copy, less `BLOCK_BYTES`]
 *
 * Only the last run can lack its copy. The encoder finds copies through a hash table of the base's blocks, so it also
 * finds text that has moved because a number before it has a different length.
 */
import type { ByteWriter } from "@kqueuey/base";

/** The size of a block, which is also the shortest copy. */
const BLOCK_BYTES = 4;
/** The offset of a block in the current base, by its hash. */
const blockOffsets = new Uint8Array(256);

/**
 * Appends the difference of `bytes` from `base`, and returns true if it saves at least a quarter of the bytes.
 * Otherwise it appends nothing.
 */
export function tryWriteDifference(
  writer: ByteWriter,
  bytes: Uint8Array,
  base: Uint8Array,
): boolean {
  const start = writer.length;
  const sizeMax = (3 * bytes.length) >>> 2;
  indexBlocks(base);
  let done = 0;
  while (done < bytes.length) {
    const literalsMax = sizeMax - (writer.length - start);
    let at = findBlock(bytes, base, done, done + literalsMax);
    if (at < 0) {
      if (bytes.length - done >= literalsMax) break;
      writeLiterals(writer, bytes, done, bytes.length);
      return true;
    }
    const shift = (blockOffsets[hashOf(blockAt(bytes, at))] ?? 0) - at;
    const end = findMismatch(bytes, base, at, shift);
    while (at > done && at + shift > 0 && bytes[at - 1] === base[at - 1 + shift]) at--;
    writeLiterals(writer, bytes, done, at);
    writer.u8(at + shift);
    writer.u8(end - at - BLOCK_BYTES);
    done = end;
  }
  if (done > 0 && done === bytes.length && writer.length - start <= sizeMax) return true;
  writer.truncate(start);
  return false;
}

/** Appends the bytes that `difference` describes. */
export function applyDifference(
  writer: ByteWriter,
  difference: Uint8Array,
  base: Uint8Array,
): void {
  let at = 0;
  while (at < difference.length) {
    const end = at + 1 + (difference[at] ?? 0);
    for (at += 1; at < end; at++) writer.u8(difference[at] ?? 0);
    if (at === difference.length) return;
    const offset = difference[at] ?? 0;
    writer.raw(base.subarray(offset, offset + BLOCK_BYTES + (difference[at + 1] ?? 0)));
    at += 2;
  }
}

/** A quick test of whether a base is worth trying. */
export function beginsAlike(bytes: Uint8Array, base: Uint8Array): boolean {
  return findMismatch(bytes, base, 0, 0) >= 2 * BLOCK_BYTES;
}

function indexBlocks(base: Uint8Array): void {
  blockOffsets.fill(0);
  // The first of several blocks with one hash wins, because most reasons begin like their base.
  const last = base.length - (base.length % BLOCK_BYTES) - BLOCK_BYTES;
  for (let at = last; at >= 0; at -= BLOCK_BYTES) blockOffsets[hashOf(blockAt(base, at))] = at;
}

/** Returns the first offset from `start` to `last` at which `bytes` has an indexed block of the base, or -1. */
function findBlock(bytes: Uint8Array, base: Uint8Array, start: number, last: number): number {
  const end = base.length < BLOCK_BYTES ? -1 : Math.min(last, bytes.length - BLOCK_BYTES);
  if (start > end) return -1;
  let block = blockAt(bytes, start) << 8;
  for (let at = start; at <= end; at++) {
    block = (block >>> 8) | ((bytes[at + BLOCK_BYTES - 1] ?? 0) << 24);
    const offset = blockOffsets[hashOf(block)] ?? 0;
    if (base[offset] === (block & 0xff) && blockAt(base, offset) === block) return at;
  }
  return -1;
}

/** Returns the first offset from `start` at which `bytes` differs from the shifted base, or at which either ends. */
function findMismatch(bytes: Uint8Array, base: Uint8Array, start: number, shift: number): number {
  const end = Math.min(bytes.length, base.length - shift);
  let at = start;
  while (at < end && bytes[at] === base[at + shift]) at++;
  return at;
}

function writeLiterals(writer: ByteWriter, bytes: Uint8Array, start: number, end: number): void {
  writer.u8(end - start);
  for (let at = start; at < end; at++) writer.u8(bytes[at] ?? 0);
}

function blockAt(bytes: Uint8Array, at: number): number {
  const low = (bytes[at] ?? 0) | ((bytes[at + 1] ?? 0) << 8);
  return low | ((bytes[at + 2] ?? 0) << 16) | ((bytes[at + 3] ?? 0) << 24);
}

function hashOf(block: number): number {
  return Math.imul(block, 0x9e37_79b1) >>> 24;
}
