/**
 * Content-defined chunking for incremental backups: splits a snapshot into parts that stay identical from one backup to
 * the next.
 *
 * Messages and index pages are stored as records that start with a length and a checksum. Between backups, the records
 * of acknowledged messages disappear and new records are appended, so offsets shift. A part boundary is therefore
 * chosen by a record's own checksum, not by its position.
 */
import { ByteReader } from "@kqueuey/base";
import type { SnapshotChunkLocation } from "@kqueuey/storage";

/** The average size of a part. `PART_BYTES_MAX` is the maximum. */
const PART_BYTES = 16 * 1_024;
const PART_BYTES_MAX = 256 * 1_024;
/** The size of the header at the start of every record file. */
const FILE_HEADER_BYTES = 16;
/** A record's length and checksum. */
const RECORD_HEAD_BYTES = 8;
/** A multiplier that spreads the checksums of records that differ in only a few bits. */
const SPREAD = 0x9e37_79b1;

/** Consumes snapshot chunks and emits content-defined parts. */
export class Chunker {
  readonly #emit: (part: Uint8Array) => Promise<void>;
  /** The buffered bytes, starting with the current part. */
  #open: Uint8Array = new Uint8Array(0);
  /** The offset of the next record in `#open`. */
  #next = 0;

  constructor(emit: (part: Uint8Array) => Promise<void>) {
    this.#emit = emit;
  }

  /** Consumes the next snapshot chunk. The chunks of all files must be passed in order. */
  async add({ file, position, length }: SnapshotChunkLocation, bytes: Uint8Array): Promise<void> {
    if (position === 0) this.#next = file.kind === "manifest" ? file.length : FILE_HEADER_BYTES;
    this.#open = joined(this.#open, bytes);
    await this.#cut();
    if (position + length < file.length) return;
    if (this.#open.length > 0) await this.#emit(this.#open);
    this.#open = new Uint8Array(0);
  }

  async #cut(): Promise<void> {
    // `from` is the offset in `open` at which the current part starts.
    let from = 0;
    const open = this.#open;
    while (true) {
      const end = Math.min(this.#next, open.length);
      while (end - from > PART_BYTES_MAX) {
        await this.#emit(open.subarray(from, from + PART_BYTES_MAX));
        from += PART_BYTES_MAX;
      }
      if (this.#next + RECORD_HEAD_BYTES > open.length) break;
      const reader = new ByteReader(open, this.#next);
      const length = reader.u32();
      const isBoundary = Math.imul(reader.u32(), SPREAD) >>> 0 < (length / PART_BYTES) * 2 ** 32;
      if (isBoundary && this.#next > from) {
        await this.#emit(open.subarray(from, this.#next));
        from = this.#next;
      }
      this.#next += Math.max(length, RECORD_HEAD_BYTES);
    }
    this.#open = open.slice(from);
    this.#next -= from;
  }
}

function joined(first: Uint8Array, second: Uint8Array): Uint8Array {
  if (first.length === 0) return second;
  const both = new Uint8Array(first.length + second.length);
  both.set(first);
  both.set(second, first.length);
  return both;
}
