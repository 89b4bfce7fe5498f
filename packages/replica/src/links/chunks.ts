/** Operations on a frame that is given as consecutive chunks. None of them copies bytes. */
import { equalBytes } from "@kqueuey/base";

/** The bytes of a frame. */
export type Chunks = readonly Uint8Array[];

/** The search for a command compares at most this many bytes for each byte that it searches. */
const COMPARISONS_PER_BYTE_MAX = 4;

/** Returns the total size of the chunks. */
export function lengthOf(chunks: Chunks): number {
  let length = 0;
  for (const chunk of chunks) length += chunk.length;
  return length;
}

/** Returns views of the bytes from offset `from` up to offset `to`. */
export function sliceChunks(chunks: Chunks, from: number, to: number): Uint8Array[] {
  const views: Uint8Array[] = [];
  let start = 0;
  for (const chunk of chunks) {
    const first = Math.max(0, from - start);
    const end = Math.min(chunk.length, to - start);
    if (first < end) views.push(chunk.subarray(first, end));
    start += chunk.length;
  }
  return views;
}

/** Returns true if two frames consist of equal chunks. */
export function equalChunks(one: Chunks, other: Chunks): boolean {
  return (
    one.length === other.length &&
    one.every((chunk, at) => other[at] !== undefined && equalBytes(chunk, other[at]))
  );
}

/**
 * Returns the first offset from `from` on at which one chunk contains `wanted`. Clients choose these bytes, so the
 * search gives up on repetitive data instead of taking quadratic time.
 */
export function findInChunks(chunks: Chunks, wanted: Uint8Array, from: number): number | undefined {
  let start = 0;
  for (const chunk of chunks) {
    let budget = COMPARISONS_PER_BYTE_MAX * chunk.length;
    for (
      let at = Math.max(0, from - start);
      at + wanted.length <= chunk.length && budget > 0;
      at++
    ) {
      let equal = 0;
      while (equal < wanted.length && chunk[at + equal] === wanted[equal]) equal += 1;
      if (equal === wanted.length) return start + at;
      budget -= equal;
    }
    start += chunk.length;
  }
  return undefined;
}
