/**
 * An append-only, chunked log of records that expire after five minutes, with an index by key. Each FIFO queue has two
 * such logs. One maps deduplication ids to the sequence number of the first send. The other maps receive attempt ids to
 * the leases that the receive created. A record expires exactly five minutes of cluster time after it was written, but
 * a lookup for an earlier time finds it until its chunk is freed. A record is:
 *
 *     16 bytes of key · u48 cluster time · u16 length · content
 */

import { ByteReader, ByteWriter, must } from "@kqueuey/base";
import type { Key } from "../../format/keys.ts";
import { KEY_BYTES, KEY_WORDS, readKey, sameKey } from "../../format/keys.ts";
import { FIFO_WINDOW_MS } from "../../format/limits.ts";
import type { UnitDeps } from "../units/units.ts";
import { TrackedUnit, UNIT_KIND, type Unit, unitKey } from "../units/units.ts";
import { KeyIndex, type KeyOwner } from "./key-index.ts";

const CHUNK_BYTES_MAX = 60 * 1024;
const RECORD_HEADER_BYTES = 24;
/** A record's position is its chunk's number in the log (16 bits) and its offset in the chunk (16 bits). */
const CHUNKS_MAX = 0xffff;
const FIFO_UNIT_VERSION = 1;

/** The content types of a checkpoint unit of kind `fifo`. */
export const FIFO_UNIT = { groups: 1, deduplications: 2, attempts: 3 } as const;

/** Writes the header of a checkpoint unit of kind `fifo`. */
export function encodeFifoUnit(writer: ByteWriter, content: number, queueId: number): void {
  writer.u8(FIFO_UNIT_VERSION);
  writer.u8(content);
  writer.u48(queueId);
}

/** Reads the output of `encodeFifoUnit`. Returns undefined if it is malformed. */
export function decodeFifoUnit(
  reader: ByteReader,
): { readonly content: number; readonly queueId: number } | undefined {
  const version = reader.u8();
  const content = reader.u8();
  const queueId = reader.u48();
  const ok = reader.ok && version === FIFO_UNIT_VERSION && content >= 1 && content <= 3;
  return ok ? { content, queueId } : undefined;
}

class WindowChunk extends TrackedUnit {
  readonly key: number;
  readonly #content: number;
  readonly #queueId: number;
  readonly records: ByteWriter = new ByteWriter(1_024);
  /** The cluster time of the last record. */
  lastAt = 0;

  constructor(number: number, content: number, queueId: number) {
    super();
    this.key = unitKey(UNIT_KIND.fifo, number);
    this.#content = content;
    this.#queueId = queueId;
  }

  encode(writer: ByteWriter): void {
    encodeFifoUnit(writer, this.#content, this.#queueId);
    writer.raw(this.records.view());
  }
}

const NO_LIMIT = Number.POSITIVE_INFINITY;

/** Keyed records that expire after `FIFO_WINDOW_MS`. */
export class WindowLog implements KeyOwner {
  readonly #deps: UnitDeps;
  readonly #content: number;
  readonly #queueId: number;
  readonly #index: KeyIndex = new KeyIndex(this);
  #chunks: WindowChunk[] = [];
  /** The number of the first chunk, counted from the start of the log. */
  #first = 0;
  #bytes = 0;
  readonly #key: Key = new Uint32Array(KEY_WORDS);

  constructor(deps: UnitDeps, content: number, queueId: number) {
    this.#deps = deps;
    this.#content = content;
    this.#queueId = queueId;
  }

  /** The total size of the records in bytes. */
  get bytes(): number {
    return this.#bytes;
  }

  get indexBytes(): number {
    return this.#index.bytes;
  }

  /** The cluster time of the oldest stored record, even if it has expired, or infinity if there is none. */
  get firstAt(): number {
    const records = this.#chunks[0]?.records.view();
    return records ? new ByteReader(records, KEY_BYTES).u48() : Number.POSITIVE_INFINITY;
  }

  /** The cluster time of the newest record, or negative infinity if there is none. */
  get lastAt(): number {
    return this.#chunks.at(-1)?.lastAt ?? Number.NEGATIVE_INFINITY;
  }

  /** Returns the size of the chunks whose records have all expired. */
  expiredBytes(now: number): number {
    let bytes = 0;
    for (const { lastAt, records } of this.#chunks) {
      if (lastAt + FIFO_WINDOW_MS > now) break;
      bytes += records.length;
    }
    return bytes;
  }

  /** Returns a reader for the content of the key's latest record, or undefined if there is none or it has expired. */
  find(key: Key, now: number): ByteReader | undefined {
    const position = this.#index.find(key);
    if (position < 0) return undefined;
    const { bytes, at } = this.#at(position);
    const reader = new ByteReader(bytes, at + KEY_BYTES);
    if (reader.u48() + FIFO_WINDOW_MS <= now) return undefined;
    const length = reader.u16();
    return new ByteReader(bytes, reader.position, reader.position + length);
  }

  /** Returns the cluster time of the key's latest record, which must exist. */
  timeOf(key: Key): number {
    const { bytes, at } = this.#at(this.#index.find(key));
    return new ByteReader(bytes, at + KEY_BYTES).u48();
  }

  /** Appends a record, which supersedes any earlier one with the same key. */
  record(key: Key, now: number, content: Uint8Array): void {
    const length = RECORD_HEADER_BYTES + content.length;
    let chunk = this.#chunks.at(-1);
    if (chunk === undefined || chunk.records.length + length > CHUNK_BYTES_MAX) {
      if (this.#chunks.length === CHUNKS_MAX) this.#dropFirst();
      chunk = new WindowChunk(this.#deps.takeUnit(), this.#content, this.#queueId);
      this.#chunks.push(chunk);
      this.#deps.units.add(chunk);
    } else {
      this.#deps.units.touch(chunk);
    }
    const offset = chunk.records.length;
    for (const word of key) chunk.records.u32(word);
    chunk.records.u48(now);
    chunk.records.u16(content.length);
    chunk.records.raw(content);
    chunk.lastAt = now;
    this.#bytes += length;
    this.#index.set(key, this.#position(this.#chunks.length - 1, offset));
  }

  /**
   * Frees the chunks whose records have all expired, and further chunks while the size exceeds `bytesMax`. It stops
   * once it has freed `freedMax` bytes, and returns the number of bytes that it has freed.
   */
  expire(now: number, bytesMax: number = NO_LIMIT, freedMax: number = NO_LIMIT): number {
    const before = this.#bytes;
    for (
      let [chunk] = this.#chunks;
      chunk && before - this.#bytes < freedMax;
      [chunk] = this.#chunks
    ) {
      if (chunk.lastAt + FIFO_WINDOW_MS > now && this.#bytes <= bytesMax) break;
      this.#dropFirst();
    }
    return before - this.#bytes;
  }

  /** Like `expire`, but keeps expired chunks for another `graceMs` while the log is no larger than `graceBytes`. */
  expireWithGrace(
    now: number,
    graceMs: number,
    graceBytes: number,
    freedMax: number = NO_LIMIT,
  ): number {
    const freed = this.expire(now, NO_LIMIT, Math.min(freedMax, this.#bytes - graceBytes));
    return freed + this.expire(now - graceMs, NO_LIMIT, freedMax - freed);
  }

  /** Removes the log's checkpoint units. The log must not be used afterwards. */
  close(): void {
    for (const chunk of this.#chunks) this.#deps.units.remove(chunk);
    this.#chunks = [];
  }

  units(): readonly Unit[] {
    return this.#chunks;
  }

  holdsKey(position: number, key: Key): boolean {
    const { bytes, at } = this.#at(position);
    readKey(bytes, at, this.#key);
    return sameKey(this.#key, key);
  }

  /** Loads the next chunk; chunks must come in ascending order. Returns false if the unit is malformed. */
  load(number: number, reader: ByteReader): boolean {
    const records = reader.raw(reader.remaining);
    if (records.length > CHUNK_BYTES_MAX || records.length === 0) return false;
    const chunk = new WindowChunk(number, this.#content, this.#queueId);
    const before = this.#chunks.at(-1)?.lastAt ?? 0;
    chunk.records.raw(records);
    chunk.saved = true;
    chunk.lastAt = before;
    this.#chunks.push(chunk);
    const walk = new ByteReader(records);
    const key: Key = new Uint32Array(KEY_WORDS);
    while (walk.remaining > 0) {
      const offset = walk.position;
      walk.skip(KEY_BYTES);
      const at = walk.u48();
      walk.skip(walk.u16());
      if (!walk.ok || at < chunk.lastAt) return false;
      chunk.lastAt = at;
      readKey(records, offset, key);
      this.#index.set(key, this.#position(this.#chunks.length - 1, offset));
    }
    this.#bytes += records.length;
    return this.#chunks.length <= CHUNKS_MAX;
  }

  /** Validates every record with `check`. Returns a description of the first problem, or undefined. */
  check(now: number, check: (reader: ByteReader) => string | undefined): string | undefined {
    for (const chunk of this.#chunks) {
      if (chunk.lastAt > now) return "a deduplication or attempt record is from the future";
      const reader = new ByteReader(chunk.records.view());
      while (reader.remaining > 0) {
        reader.skip(KEY_BYTES + 6);
        const end = reader.u16() + reader.position;
        const content = new ByteReader(reader.bytes, reader.position, end);
        const found = check(content);
        if (found !== undefined) return found;
        reader.skip(end - reader.position);
      }
    }
    return undefined;
  }

  #dropFirst(): void {
    const chunk = must(this.#chunks.shift(), "a chunk to drop");
    const bytes = chunk.records.view();
    const base = (this.#first & 0xffff) * 0x1_0000;
    const reader = new ByteReader(bytes);
    while (reader.remaining > 0) {
      const offset = reader.position;
      readKey(bytes, offset, this.#key);
      this.#index.remove(this.#key, base + offset);
      reader.skip(KEY_BYTES + 6);
      reader.skip(reader.u16());
    }
    this.#bytes -= bytes.length;
    this.#first += 1;
    this.#deps.units.remove(chunk);
  }

  #position(chunk: number, offset: number): number {
    return ((this.#first + chunk) & 0xffff) * 0x1_0000 + offset;
  }

  #at(position: number): { readonly bytes: Uint8Array; readonly at: number } {
    const chunk = (Math.floor(position / 0x1_0000) - this.#first) & 0xffff;
    const bytes = must(this.#chunks[chunk], "the chunk of a record").records.view();
    return { bytes, at: position % 0x1_0000 };
  }
}
