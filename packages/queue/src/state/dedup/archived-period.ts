/**
 * The storage format of the request archive, which keeps the outcomes of past commands so that late retries are
 * recognised. The records are stored in immutable chunks and grouped by period (about one minute of requests). A
 * record has one of three forms:
 *
 *     12 bytes of hash · u8 0 · varints: queue, first sequence, count   for a send
 *     12 bytes of hash · u8 length · the command's encoded outcome      for other commands
 *     12 bytes of hash · u8 6 · u16 length · the encoded outcome        for a longer outcome
 */

import { ByteReader, ByteWriter, must } from "@kqueuey/base";
import { COMMAND } from "../../format/commands/command.ts";
import { HAS_OCCUPANTS } from "../../format/dedup/originals.ts";
import { ARCHIVED_HASH_BYTES as HASH_BYTES, isBatchHash } from "../../format/dedup/request-hash.ts";
import { CHUNK_BYTES, CHUNKS_MAX, RecordIndex } from "./record-index.ts";

/** The size of a send's retry record: kind, queue, first sequence number and count. */
const SEND_BYTES = 15;
const OUTCOME_BYTES_MAX = 255;
/** Announces a 16-bit length. No retry record is as short as this. */
const LONG_OUTCOME = 6;
/** Every retry record starts with the command's kind and its queue. */
const OUTCOME_HEADER_BYTES = 7;
/** The average size of a record's index entry, including free cells. */
export const INDEX_ENTRY_BYTES = 7;
/** The size of a queue's entry in `IndexedRecords.usage`. */
const USAGE_ENTRY_BYTES = 40;

/**
 * The archived records of one period (about one minute of requests). Replicas archive the same records, store them
 * on disk and fetch missing periods from each other. At the size limit, each replica evicts records on its own.
 */
export interface ArchivedPeriod {
  /** `calls` holds request ids, kept for the retry window. `keys` holds deduplication keys, kept for a day. */
  readonly of: "calls" | "keys";
  /** With `endedAt`, the range of cluster time that contains its records. */
  readonly startedAt: number;
  readonly endedAt: number;
  readonly chunks: readonly Uint8Array[];
}

/** Selects the records that a lookup passes over. A deduplication key that was released has several records. */
export type RecordFilter = (record: Uint8Array) => boolean;

/** Chunks of archived records with an index by hash. */
export class IndexedRecords {
  readonly chunks: Uint8Array[] = [];
  /** The bytes of the indexed records and their index entries, by queue. */
  readonly usage: Map<number, number> = new Map();
  readonly #index = new RecordIndex(this.chunks, HASH_BYTES);
  #bytes = 0;
  #usedBytes = 0;
  /** The chunk and the offset of the first record that is not indexed yet. */
  #nextChunk = 0;
  #nextOffset = 0;

  get bytes(): number {
    return this.#bytes + this.#index.bytes;
  }

  /** The memory that evicting all indexed records would free. */
  get recordBytes(): number {
    return this.#usedBytes + this.usage.size * USAGE_ENTRY_BYTES;
  }

  get isFull(): boolean {
    return this.chunks.length === CHUNKS_MAX;
  }

  find(hash: Uint8Array, isHidden?: RecordFilter): Uint8Array | undefined {
    const position = this.#index.find(
      hash,
      isHidden &&
        ((at) => {
          const record = this.#recordAt(at);
          return record !== undefined && isHidden(record);
        }),
    );
    return position < 0 ? undefined : this.#recordAt(position);
  }

  #recordAt(position: number): Uint8Array | undefined {
    const chunk = must(this.chunks[Math.floor(position / CHUNK_BYTES)], "the chunk of a record");
    return readOutcome(new ByteReader(chunk, (position % CHUNK_BYTES) + HASH_BYTES));
  }

  /**
   * Adds a chunk of whole records. Returns false and adds nothing if the chunk is malformed. If the index is full,
   * drops the chunk and returns true.
   */
  add(records: Uint8Array): boolean {
    if (records.length > CHUNK_BYTES) return false;
    if (this.isFull) return true;
    const reader = new ByteReader(records);
    while (reader.remaining > 0) skipRecord(reader);
    if (!reader.ok) return false;
    this.append(records);
    this.indexRecords(Number.POSITIVE_INFINITY);
    return true;
  }

  /**
   * Like `add`, for a chunk that is known to be valid. Its records are found only after `indexRecords` reaches them.
   */
  append(records: Uint8Array): void {
    if (this.isFull) return;
    this.chunks.push(records);
    this.#bytes += records.length;
  }

  /** Indexes about `bytes` of the appended records. Returns true if all records are indexed. */
  indexRecords(bytes: number): boolean {
    let budget = bytes;
    while (this.#nextChunk < this.chunks.length) {
      const chunk = must(this.chunks[this.#nextChunk], "the next chunk to index");
      const reader = new ByteReader(chunk, this.#nextOffset);
      const end = this.#nextOffset + budget;
      while (reader.remaining > 0 && reader.position < end) {
        const start = reader.position;
        this.#index.add(this.#nextChunk, start);
        const queue = skipRecord(reader);
        const used = reader.position - start + INDEX_ENTRY_BYTES;
        this.#usedBytes += used;
        this.usage.set(queue, (this.usage.get(queue) ?? 0) + used);
      }
      budget = end - reader.position;
      this.#nextOffset = reader.position;
      if (reader.remaining > 0) return false;
      this.#nextChunk += 1;
      this.#nextOffset = 0;
    }
    return true;
  }
}

/** Encodes records and groups them into chunks. */
export class RecordChunker {
  readonly #open = new ByteWriter(CHUNK_BYTES);
  readonly #onChunk: (records: Uint8Array) => void;

  /** `onChunk` is called with each completed chunk. */
  constructor(onChunk: (records: Uint8Array) => void) {
    this.#onChunk = onChunk;
  }

  /** Adds a record under the first 12 bytes of `hash`. One over 255 bytes needs a batch key or occupants. */
  add(hash: Uint8Array, outcome: Uint8Array): void {
    const { length } = outcome;
    if (length > OUTCOME_BYTES_MAX && !isBatchHash(hash) && !hasOccupants(outcome)) return;
    if (this.#open.length + HASH_BYTES + (needsLongForm(length) ? 3 : 1) + length > CHUNK_BYTES)
      this.end();
    this.#open.raw(hash.subarray(0, HASH_BYTES));
    writeOutcome(this.#open, outcome);
  }

  /** Emits the remaining records as a final chunk. */
  end(): void {
    if (this.#open.length > 0) this.#onChunk(this.#open.take());
  }
}

/** Moves the reader past a record. Returns the id of the record's queue, or 0 if it has none. */
export function skipRecord(reader: ByteReader): number {
  reader.skip(HASH_BYTES);
  const length = readLength(reader);
  if (length === 0) {
    const queue = reader.varint();
    reader.varint();
    reader.varint();
    return queue;
  }
  if (length < OUTCOME_HEADER_BYTES) {
    reader.skip(length);
    return 0;
  }
  reader.skip(1);
  const queue = reader.u48();
  reader.skip(length - OUTCOME_HEADER_BYTES);
  return queue;
}

/** Whether the record is that of a send with duplicates in unique slots, which a late retry must not store. */
function hasOccupants(outcome: Uint8Array): boolean {
  const countWord = new ByteReader(outcome, SEND_BYTES - 2).u16();
  return outcome[0] === COMMAND.send && (countWord & HAS_OCCUPANTS) !== 0;
}

function needsLongForm(length: number): boolean {
  return length > OUTCOME_BYTES_MAX || length === LONG_OUTCOME;
}

function readLength(reader: ByteReader): number {
  const length = reader.u8();
  return length === LONG_OUTCOME ? reader.u16() : length;
}

function writeOutcome(writer: ByteWriter, outcome: Uint8Array): void {
  if (outcome[0] !== COMMAND.send || outcome.length !== SEND_BYTES) {
    if (needsLongForm(outcome.length)) {
      writer.u8(LONG_OUTCOME);
      writer.u16(outcome.length);
    } else writer.u8(outcome.length);
    writer.raw(outcome);
    return;
  }
  const reader = new ByteReader(outcome, 1);
  writer.u8(0);
  writer.varint(reader.u48());
  writer.varint(reader.u48());
  writer.varint(reader.u16());
}

/** Decodes a record to its original form. Returns undefined if it is malformed. */
function readOutcome(reader: ByteReader): Uint8Array | undefined {
  const length = readLength(reader);
  if (length > 0) {
    const outcome = reader.raw(length);
    return reader.ok ? outcome : undefined;
  }
  const queue = reader.varint();
  const first = reader.varint();
  const count = reader.varint();
  if (!reader.ok || queue >= 2 ** 48 || first >= 2 ** 48 || count >= 2 ** 16) return undefined;
  const writer = new ByteWriter(SEND_BYTES);
  writer.u8(COMMAND.send);
  writer.u48(queue);
  writer.u48(first);
  writer.u16(count);
  return writer.take();
}
