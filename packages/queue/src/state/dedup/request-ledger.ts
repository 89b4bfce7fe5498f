/**
 * The request ledger: the replicated table of recent request ids and their outcomes, which makes retries idempotent.
 *
 * Hashed request ids are stored in two append-only tables, called periods. The current period accepts records
 * for 60 s or until it is full. It then becomes the previous period, and the period before it is dropped. An id
 * is therefore kept for at least the length of one period; request-archive.ts keeps commands that must not run
 * twice for longer.
 *
 * Only an entry ends a period, so an outage keeps the newest ids for the retries that follow it. A deduplication key
 * must end after a day even then, so a lookup ignores the keys that have ended by its time `atMs`.
 *
 * A record is: 16 bytes of hash · u16 length · the command's retry record (its encoded outcome; see replay.ts).
 */

import { ByteReader, ByteWriter, must } from "@kqueuey/base";
import { markHashOf, messageOfRecord } from "../../format/dedup/key-marks.ts";
import { isBatchHash, isKeyHash } from "../../format/dedup/request-hash.ts";
import { wordAt } from "../../format/keys.ts";
import {
  IDEMPOTENCY_BYTES_MAX,
  IDEMPOTENCY_BYTES_NARROW,
  IDEMPOTENCY_WINDOW_MS,
} from "../../format/limits.ts";
import { TrackedUnit, UNIT_KIND, type Unit, type UnitTracker, unitKey } from "../units/units.ts";
import { ANY_TIME, hasKeyEnded } from "./dedup-key-archive.ts";
import { KeyDigests } from "./key-digests.ts";
import { RequestArchive, unlessSafeToRepeat } from "./request-archive.ts";

const CHUNK_BYTES_MAX = 60 * 1024;
const RECORD_HEADER_BYTES = 18;
const REQUESTS_UNIT_VERSION = 1;
/** The value that every release has written to the last of the ledger's fields in the header unit. */
const RESERVED_HEADER_FIELD = 1;
const TABLE_CELLS_MIN = 256;
/** Exceeds every position within a period. */
const PERIOD_POSITIONS = 2 ** 32;

/** Up to 60 KiB of one period's records. Each chunk is a checkpoint unit. */
class Chunk extends TrackedUnit {
  readonly number: number;
  readonly key: number;
  readonly records: ByteWriter = new ByteWriter(1_024);

  constructor(number: number) {
    super();
    this.number = number;
    this.key = unitKey(UNIT_KIND.requests, number);
  }

  encode(writer: ByteWriter): void {
    writer.u8(REQUESTS_UNIT_VERSION);
    writer.raw(this.records.view());
  }
}

/** One period: its chunks and a hash table that locates their records. */
class Period {
  startedAt: number;
  endedAt: number = Number.POSITIVE_INFINITY;
  chunks: Chunk[] = [];
  bytes = 0;
  keyDigest = 0;
  #records = 0;
  /** Pairs of words: (chunk << 16 | offset) plus 1, where 0 means free; and the first 32 bits of the hash. */
  #table: Uint32Array = new Uint32Array(TABLE_CELLS_MIN * 2);

  constructor(startedAt: number) {
    this.startedAt = startedAt;
  }

  get tableBytes(): number {
    return this.#table.byteLength;
  }

  /** Returns a view of the retry record, which is valid until the next record is added, or undefined. */
  find(hash: Uint8Array): Uint8Array | undefined {
    const position = this.positionOf(hash);
    return position === undefined ? undefined : this.#recordAt(position - 1, hash);
  }

  /** Like `find`, but ignores a deduplication key that has ended by the time `atMs`. */
  findAt(hash: Uint8Array, atMs: number): Uint8Array | undefined {
    const record = this.find(hash);
    return record === undefined || hasKeyEnded(hash, this, atMs) ? undefined : record;
  }

  /** Returns a positive number that grows with each new record, or undefined if the hash has no record. */
  positionOf(hash: Uint8Array): number | undefined {
    const cell = this.#cellOf(hash);
    return cell < 0 ? undefined : this.#table[cell * 2];
  }

  #cellOf(hash: Uint8Array): number {
    if (this.#records === 0) return -1;
    const word = wordAt(hash, 0);
    const mask = this.#table.length / 2 - 1;
    for (let cell = word & mask; ; cell = (cell + 1) & mask) {
      const reference = this.#table[cell * 2] ?? 0;
      if (reference === 0) return -1;
      if (this.#table[cell * 2 + 1] !== word) continue;
      if (this.#recordAt(reference - 1, hash) !== undefined) return cell;
    }
  }

  /** Indexes the record at `offset` of the chunk with index `chunk`. It supersedes the record of a released key. */
  index(chunk: number, offset: number, hash: Uint8Array): void {
    const reference = chunk * 0x1_0000 + offset + 1;
    const isKey = isKeyHash(hash);
    const superseded = isKey ? this.#cellOf(hash) : -1;
    if (superseded >= 0) {
      this.#table[superseded * 2] = reference;
      return;
    }
    if (isKey || isBatchHash(hash)) this.keyDigest = (this.keyDigest + wordAt(hash, 0)) >>> 0;
    this.#records += 1;
    if (this.#records * 4 > (this.#table.length / 2) * 3) this.#grow();
    this.#put(reference, wordAt(hash, 0));
  }

  #put(reference: number, word: number): void {
    const mask = this.#table.length / 2 - 1;
    let cell = word & mask;
    while (this.#table[cell * 2] !== 0) cell = (cell + 1) & mask;
    this.#table[cell * 2] = reference;
    this.#table[cell * 2 + 1] = word;
  }

  #grow(): void {
    const old = this.#table;
    this.#table = new Uint32Array(old.length * 2);
    for (let at = 0; at < old.length; at += 2) {
      const reference = old[at] ?? 0;
      if (reference !== 0) this.#put(reference, old[at + 1] ?? 0);
    }
  }

  #recordAt(reference: number, hash: Uint8Array): Uint8Array | undefined {
    const bytes = must(this.chunks[reference >>> 16], "chunk of a record").records.view();
    const at = reference & 0xffff;
    for (let i = 0; i < 16; i++) if (bytes[at + i] !== hash[i]) return undefined;
    const length = (bytes[at + 16] ?? 0) | ((bytes[at + 17] ?? 0) << 8);
    return bytes.subarray(at + RECORD_HEADER_BYTES, at + RECORD_HEADER_BYTES + length);
  }
}

/** Maps recent request ids to the retry records of their first execution. */
export class RequestLedger {
  readonly #units: UnitTracker;
  readonly #takeUnit: () => number;
  #current = new Period(0);
  #previous = new Period(0);
  /** Chunks with this unit number or higher belong to the current period. */
  #currentFrom = 0;
  /** The digests of the periods before `#previous`. */
  readonly keyDigests: KeyDigests = new KeyDigests();
  /** Keeps the records of commands that must not run twice after the ledger drops them. */
  readonly archive: RequestArchive = new RequestArchive();

  constructor(units: UnitTracker, takeUnit: () => number) {
    this.#units = units;
    this.#takeUnit = takeUnit;
  }

  /** The minimum time for which an id is kept. It is below 60,000 while the size limit ends periods early. */
  get windowMs(): number {
    const span = this.#current.startedAt - this.#previous.startedAt;
    return this.#previous.bytes === 0
      ? IDEMPOTENCY_WINDOW_MS
      : Math.min(span, IDEMPOTENCY_WINDOW_MS);
  }

  /** The memory used for hashed request ids, including the archive. */
  get bytes(): number {
    const records = this.#current.bytes + this.#previous.bytes;
    return records + this.#current.tableBytes + this.#previous.tableBytes + this.archive.bytes;
  }

  /** Whether both periods are without records. */
  get isEmpty(): boolean {
    return this.#current.bytes + this.#previous.bytes === 0;
  }

  /** Called for every entry: rotates the periods when the current one is old enough. */
  advance(now: number): void {
    if (now - this.#current.startedAt >= IDEMPOTENCY_WINDOW_MS) this.#rotate(now);
    this.archive.advance(now);
  }

  /** Returns the retry record of a request id, or undefined if it is new. `id` includes the tag. */
  find(id: Uint8Array, atMs: number = ANY_TIME): Uint8Array | undefined {
    return this.findHash(id.subarray(1), atMs);
  }

  findHash(hash: Uint8Array, atMs: number = ANY_TIME): Uint8Array | undefined {
    const record = this.#current.findAt(hash, atMs) ?? this.#previous.findAt(hash, atMs);
    const mark = record && releaseMarkOf(hash, record);
    // A mark is younger than the record that it hides, so the ledger has it too.
    return mark !== undefined && this.orderOf(mark) !== undefined ? undefined : record;
  }

  /** Looks up a hash in the ledger and the archive. The archive is not replicated, so no command may depend on it. */
  findAnywhere(hash: Uint8Array, atMs: number = ANY_TIME): Uint8Array | undefined {
    return this.findHash(hash, atMs) ?? this.#findInArchive(hash, atMs);
  }

  /** Returns a positive number that is higher for a later record, or undefined if the ledger does not have the hash. */
  orderOf(hash: Uint8Array): number | undefined {
    const position = this.#current.positionOf(hash);
    return position === undefined ? this.#previous.positionOf(hash) : PERIOD_POSITIONS + position;
  }

  #findInArchive(hash: Uint8Array, atMs: number): Uint8Array | undefined {
    if (!isKeyHash(hash)) return this.archive.find(hash, undefined, atMs);
    const isReleased = (record: Uint8Array): boolean => {
      const mark = releaseMarkOf(hash, record);
      return mark !== undefined && (this.orderOf(mark) ?? this.archive.find(mark)) !== undefined;
    };
    return this.archive.find(hash, isReleased, atMs);
  }

  /**
   * Looks up a command that must not run twice in the previous period and in the archive. The previous period
   * counts because it may be dropped before a command that is proposed now is applied.
   */
  findArchived(hash: Uint8Array, atMs: number = ANY_TIME): Uint8Array | undefined {
    if (this.#current.find(hash) !== undefined) return undefined;
    if (this.#previous.positionOf(hash) === undefined) return this.#findInArchive(hash, atMs);
    const record = this.findHash(hash, atMs);
    return isBatchHash(hash) ? record : record && unlessSafeToRepeat(record);
  }

  /** Stores the retry record for an id that `find` did not know. */
  record(
    id: Uint8Array,
    outcome: Uint8Array,
    { now, hasNarrowWindow }: { readonly now: number; readonly hasNarrowWindow: boolean },
  ): void {
    const hash = id.slice(1);
    const bytesMax = hasNarrowWindow ? IDEMPOTENCY_BYTES_NARROW : IDEMPOTENCY_BYTES_MAX;
    if (this.#current.bytes >= bytesMax) this.#rotate(now);
    const period = this.#current;
    const length = RECORD_HEADER_BYTES + outcome.length;
    let chunk = period.chunks.at(-1);
    if (chunk === undefined || chunk.records.length + length > CHUNK_BYTES_MAX) {
      chunk = new Chunk(this.#takeUnit());
      period.chunks.push(chunk);
      this.#units.add(chunk);
      this.archive.keepPace(period.bytes / bytesMax);
    } else {
      this.#units.touch(chunk);
    }
    const offset = chunk.records.length;
    chunk.records.raw(hash);
    chunk.records.u16(outcome.length);
    chunk.records.raw(outcome);
    period.bytes += length;
    period.index(period.chunks.length - 1, offset, hash);
  }

  #rotate(now: number): void {
    for (const chunk of this.#previous.chunks) this.#units.remove(chunk);
    this.keyDigests.add(this.#previous.startedAt, this.#previous.keyDigest);
    this.keyDigests.expire(now);
    this.#previous = this.#current;
    this.#previous.endedAt = now;
    this.archive.beginArchiving(this.#previous);
    this.#current = new Period(now);
    this.#currentFrom = this.#takeUnit();
  }

  *allUnits(): Iterable<Unit> {
    yield* this.#previous.chunks;
    yield* this.#current.chunks;
  }

  /** Writes the ledger's part of the header unit. */
  encodeHeader(writer: ByteWriter): void {
    writer.u48(this.#previous.startedAt);
    writer.u48(this.#current.startedAt);
    writer.u53(this.#currentFrom);
    writer.u53(RESERVED_HEADER_FIELD);
  }

  /** Reads the output of `encodeHeader`. It and `startArchive` must be called before any chunk is loaded. */
  decodeHeader(reader: ByteReader): void {
    this.#previous.startedAt = reader.u48();
    this.#current.startedAt = reader.u48();
    this.#currentFrom = reader.u53();
    if (reader.u53() !== RESERVED_HEADER_FIELD) reader.fail();
    this.#previous.endedAt = this.#current.startedAt;
  }

  /** Starts the archive of a loaded checkpoint, once `keyDigests` has been decoded or reset. */
  startArchive(): void {
    this.archive.startFrom(this.#previous, this.keyDigests);
  }

  /** Drops the digests of the keys. The lower feature levels do not store them, so they differ between replicas. */
  resetKeyDigests(): void {
    this.keyDigests.reset(this.#previous.startedAt);
  }

  /**
   * Loads a chunk. Chunks must be loaded after the header, in ascending order. Returns false if the unit is malformed.
   */
  loadChunk(number: number, bytes: Uint8Array): boolean {
    if (bytes[0] !== REQUESTS_UNIT_VERSION || bytes.length > CHUNK_BYTES_MAX + 1) return false;
    const period = number >= this.#currentFrom ? this.#current : this.#previous;
    const chunk = new Chunk(number);
    const records = bytes.subarray(1);
    chunk.records.raw(records);
    period.chunks.push(chunk);
    const reader = new ByteReader(records);
    while (reader.remaining > 0 && reader.ok) {
      const offset = reader.position;
      const hash = reader.raw(16);
      reader.skip(reader.u16());
      if (reader.ok) period.index(period.chunks.length - 1, offset, hash);
    }
    if (!reader.ok) return false;
    chunk.saved = true;
    period.bytes += records.length;
    return true;
  }
}

/** Returns the hash of the mark that would hide a record, if it is the record of a deduplication key. */
function releaseMarkOf(hash: Uint8Array, record: Uint8Array): Uint8Array | undefined {
  const message = isKeyHash(hash) ? messageOfRecord(record) : undefined;
  return message && markHashOf("released", message);
}
