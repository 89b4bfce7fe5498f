/**
 * Keys of standard queues in a copy. They count for a day, and the state that replicas agree on has those of the last
 * minutes alone; what a node knows beyond that lies behind the pieces, where programs of before don't look:
 *
 *     for each chunk of records: its length u32 · CRC-32 of the rest · cluster time before the first record of its age
 *     u48, and after its last u48 · the records; at the end a length of 0
 */
import { ByteReader, ByteWriter } from "@kqueuey/base";
import type { ArchivedGeneration } from "@kqueuey/queue";
import { nodeCrc32 } from "../host/crc32.ts";

export const KEYS_HEAD_BYTES = 8;
/** A chunk has 64 KiB at most. */
export const KEYS_BYTES_MAX: number = 128 * 1_024;
const TIMES_BYTES = 12;
const END = new Uint8Array(KEYS_HEAD_BYTES);

/** What of these was known at a cluster time; later keys may be of messages that the copy has not. */
export function keysKnownAt(
  ages: Iterable<ArchivedGeneration>,
  knownAt: number,
): readonly ArchivedGeneration[] {
  return [...ages].filter(({ of, endedAt }) => of === "keys" && endedAt <= knownAt);
}

/** The bytes of all their frames. */
export function bytesOfKeys(ages: readonly ArchivedGeneration[]): number {
  const headBytes = KEYS_HEAD_BYTES + TIMES_BYTES;
  const sizes = ages.flatMap(({ chunks }) => chunks.map((chunk) => headBytes + chunk.length));
  return sizes.reduce((sum, size) => sum + size, KEYS_HEAD_BYTES);
}

/** One frame at a time: a day's keys may be hundreds of megabytes. */
export function* encodeKeys(ages: readonly ArchivedGeneration[]): Generator<Uint8Array, void> {
  for (const { startedAt, endedAt, chunks } of ages) {
    for (const chunk of chunks) {
      const body = new ByteWriter(TIMES_BYTES + chunk.length);
      body.u48(startedAt);
      body.u48(endedAt);
      body.raw(chunk);
      const frame = new ByteWriter(KEYS_HEAD_BYTES + body.length);
      frame.u32(body.length);
      frame.u32(nodeCrc32(body.view()));
      frame.raw(body.view());
      yield frame.take();
    }
  }
  yield END;
}

/** How many bytes follow the head of a frame; 0 for the last one. */
export function keysLength(head: Uint8Array): number {
  return new ByteReader(head).u32();
}

/** Whether a frame is as it was written. */
export function isSound(frame: Uint8Array): boolean {
  const body = frame.subarray(KEYS_HEAD_BYTES);
  return body.length > TIMES_BYTES && new ByteReader(frame, 4).u32() === nodeCrc32(body);
}

/** Gathers the frames of a copy into ages again. */
export class KeyGatherer {
  readonly #ages = new Map<number, ArchivedGeneration & { readonly chunks: Uint8Array[] }>();

  add(frame: Uint8Array): void {
    if (keysLength(frame) === 0) return;
    const reader = new ByteReader(frame, KEYS_HEAD_BYTES);
    const [startedAt, endedAt] = [reader.u48(), reader.u48()];
    const age = this.#ages.get(startedAt) ?? { of: "keys", startedAt, endedAt, chunks: [] };
    age.chunks.push(frame.subarray(KEYS_HEAD_BYTES + TIMES_BYTES));
    this.#ages.set(startedAt, age);
  }

  get ages(): Iterable<ArchivedGeneration> {
    return this.#ages.values();
  }
}
