/**
 * Encodes the deduplication keys of standard queues in a backup. Keys are valid for 24 hours, but the replicated state
 * holds only those of the last few minutes. Older keys are archived outside that state in periods, each of which
 * covers one time interval. A backup appends these periods after the snapshot chunks, where older versions of
 * KQueuey ignore them:
 *
 *     per chunk of records: length u32 · CRC-32 of the rest · cluster time before the period's first record u48 ·
 *     cluster time after its last record u48 · the records
 *     terminator: a length of 0
 */
import { ByteReader, ByteWriter } from "@kqueuey/base";
import type { ArchivedPeriod } from "@kqueuey/queue";
import { nodeCrc32 } from "../host/crc32.ts";

/** The size of a frame's header: length and checksum. */
export const KEYS_HEAD_BYTES = 8;
/** The maximum accepted frame size. A chunk of records has at most 64 KiB. */
export const KEYS_BYTES_MAX: number = 128 * 1_024;
const TIMES_BYTES = 12;
/** The frame that follows a snapshot's last keys. */
export const KEYS_END: Uint8Array = new Uint8Array(KEYS_HEAD_BYTES);

/** Encodes the frame for one of the parts with keys that a `GroupSnapshot` provides. */
export function encodeKeyFrame(part: Uint8Array): Uint8Array {
  const frame = new ByteWriter(KEYS_HEAD_BYTES + part.length);
  frame.u32(part.length);
  frame.u32(nodeCrc32(part));
  frame.raw(part);
  return frame.take();
}

/** Returns the number of bytes that follow a frame's header, or 0 for the terminator. */
export function keysLength(head: Uint8Array): number {
  return new ByteReader(head).u32();
}

/** Returns whether a frame's checksum is valid. */
export function isValidKeyFrame(frame: Uint8Array): boolean {
  const body = frame.subarray(KEYS_HEAD_BYTES);
  return body.length > TIMES_BYTES && new ByteReader(frame, 4).u32() === nodeCrc32(body);
}

/** Reassembles the frames of a backup into archived periods. */
export class KeyFrameCollector {
  readonly #periods = new Map<number, ArchivedPeriod & { readonly chunks: Uint8Array[] }>();

  add(frame: Uint8Array): void {
    if (keysLength(frame) === 0) return;
    const reader = new ByteReader(frame, KEYS_HEAD_BYTES);
    const [startedAt, endedAt] = [reader.u48(), reader.u48()];
    const period = this.#periods.get(startedAt) ?? {
      of: "keys",
      startedAt,
      endedAt,
      chunks: [],
    };
    period.chunks.push(frame.subarray(KEYS_HEAD_BYTES + TIMES_BYTES));
    this.#periods.set(startedAt, period);
  }

  get periods(): Iterable<ArchivedPeriod> {
    return this.#periods.values();
  }
}
