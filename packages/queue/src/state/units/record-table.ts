/**
 * A replicated table of keyed records, which are checkpointed in chunks so that a change rewrites only a small part of
 * it. A new record joins the last chunk unless that is full, and a chunk is removed with its last record.
 */

import type { ByteReader, ByteWriter } from "@kqueuey/base";
import { must } from "@kqueuey/base";
import { ShardedMap } from "./sharded-map.ts";
import type { UnitDeps } from "./units.ts";
import { TrackedUnit, UNIT_KIND, type Unit, unitKey } from "./units.ts";

const CHUNK_RECORDS_MAX = 256;
const CHUNK_BYTES_MAX = 64 * 1024;

/** The version of a checkpoint unit of kind `fifo` that holds a chunk of a record table. */
export const RECORD_UNIT_VERSION = 2;

/** A record of a `RecordTable`. */
export interface TableRecord<Key> {
  readonly key: Key;
  /** The size that counts against limits. It must follow from the replicated fields, and never change. */
  readonly bytes: number;
  /** The table owns this field. */
  chunk: RecordChunk | undefined;
  encode(writer: ByteWriter): void;
}

/** The total size of the records in several tables. */
export interface ByteTotal {
  bytes: number;
  /** Called after the size of one queue's table has changed by `change` bytes. */
  onResize?(queueId: number, change: number): void;
}

/** Which of a queue's tables a chunk belongs to. */
interface TableId {
  readonly content: number;
  readonly queueId: number;
}

/** One checkpoint unit of a table. */
export class RecordChunk extends TrackedUnit {
  readonly key: number;
  /** In the order of insertion, which is the same on all replicas. */
  readonly records: Set<{ encode(writer: ByteWriter): void }> = new Set();
  bytes = 0;
  readonly #table: TableId;

  constructor(number: number, table: TableId) {
    super();
    this.key = unitKey(UNIT_KIND.fifo, number);
    this.#table = table;
  }

  encode(writer: ByteWriter): void {
    writer.u8(RECORD_UNIT_VERSION);
    writer.u8(this.#table.content);
    writer.u48(this.#table.queueId);
    for (const record of this.records) record.encode(writer);
  }
}

/** The records of one kind in one queue. */
export class RecordTable<Key extends string | number, Item extends TableRecord<Key>> {
  readonly #deps: UnitDeps;
  readonly #id: TableId;
  readonly #total: ByteTotal;
  readonly #records: ShardedMap<Key, Item> = new ShardedMap();
  /** In the order of their unit numbers. */
  readonly #chunks: RecordChunk[] = [];
  #bytes = 0;

  constructor(deps: UnitDeps, id: TableId, total: ByteTotal) {
    this.#deps = deps;
    this.#id = id;
    this.#total = total;
  }

  get size(): number {
    return this.#records.size;
  }

  get bytes(): number {
    return this.#bytes;
  }

  get(key: Key): Item | undefined {
    return this.#records.get(key);
  }

  /** Yields the records in an order that differs between replicas. */
  values(): Iterable<Item> {
    return this.#records.values();
  }

  /** See {@link ShardedMap.keyBlocks}. */
  keyBlocks(): number[] {
    return this.#records.keyBlocks();
  }

  /** Adds a record whose key is not in the table. */
  add(record: Item): void {
    let chunk = this.#chunks.at(-1);
    if (chunk === undefined || isFull(chunk)) {
      chunk = new RecordChunk(this.#deps.takeUnit(), this.#id);
      this.#chunks.push(chunk);
      this.#deps.units.add(chunk);
    }
    this.#deps.units.touch(chunk);
    this.#insert(chunk, record);
  }

  /** Must be called before a record is changed. */
  touch(record: Item): void {
    this.#deps.units.touch(must(record.chunk, "the chunk of a record"));
  }

  remove(record: Item): void {
    const chunk = must(record.chunk, "the chunk of a record");
    this.#deps.units.touch(chunk);
    this.#records.delete(record.key);
    chunk.records.delete(record);
    chunk.bytes -= record.bytes;
    this.#resize(-record.bytes);
    if (chunk.records.size > 0) return;
    this.#chunks.splice(this.#chunks.indexOf(chunk), 1);
    this.#deps.units.remove(chunk);
  }

  units(): Iterable<Unit> {
    return this.#chunks;
  }

  /** Removes the table's checkpoint units. The table must not be used afterwards. */
  drop(): void {
    this.#resize(-this.bytes);
    for (const chunk of this.#chunks) this.#deps.units.remove(chunk);
  }

  /** Loads the records of a chunk. Chunks must be loaded in the order of their numbers. Returns false if malformed. */
  load(
    number: number,
    reader: ByteReader,
    decode: (reader: ByteReader) => Item | undefined,
  ): boolean {
    const chunk = new RecordChunk(number, this.#id);
    chunk.saved = true;
    this.#chunks.push(chunk);
    do {
      const record = decode(reader);
      if (!reader.ok || record === undefined || this.#records.has(record.key)) return false;
      this.#insert(chunk, record);
    } while (reader.remaining > 0);
    return true;
  }

  #insert(chunk: RecordChunk, record: Item): void {
    record.chunk = chunk;
    this.#records.set(record.key, record);
    chunk.records.add(record);
    chunk.bytes += record.bytes;
    this.#resize(record.bytes);
  }

  #resize(change: number): void {
    this.#bytes += change;
    this.#total.bytes += change;
    this.#total.onResize?.(this.#id.queueId, change);
  }
}

function isFull(chunk: RecordChunk): boolean {
  return chunk.records.size >= CHUNK_RECORDS_MAX || chunk.bytes >= CHUNK_BYTES_MAX;
}

/** What a record with a byte array uses in 64-bit V8, beyond the size that its table counts. */
const ARRAY_RECORD_BYTES = 400;

/** Estimates the memory of a table whose records each have a byte array. */
export function tableBytes(
  table: { readonly bytes: number; readonly size: number } | undefined,
): number {
  return table === undefined ? 0 : table.bytes + table.size * ARRAY_RECORD_BYTES;
}
