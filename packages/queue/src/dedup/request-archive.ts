/**
 * The request archive, which recognises late retries. It keeps request ids for five more minutes, and the deduplication
 * keys of standard queues for a day.
 *
 * The request ledger (request-ledger.ts) is replicated state. It stores request ids in generations of up to one minute
 * and drops each generation after one to two minutes. Each generation is copied here before that happens. The archive
 * is not replicated state and is never read while a command is applied. Instead the leader consults it before
 * proposing, so a late retry never enters the Raft log and cannot make replicas diverge.
 *
 * Only commands that must not run twice are archived. Repeating a receive, acknowledgement, extension or release is
 * harmless, and a FIFO queue tracks its own deduplication ids. Every replica archives the same records.
 */
import { ByteReader, type ByteWriter } from "@kqueuey/base";
import { findCommandSpec } from "../commands/command-spec.ts";
import { type ArchivedGeneration, IndexedRecords, RecordChunker } from "./archived-generation.ts";
import { DedupKeyArchive } from "./dedup-key-archive.ts";
import { isKeyHash } from "./request-hash.ts";

/** How long clients keep retrying: typically five attempts of one minute each. */
export const RETRY_WINDOW_MS = 300_000;
/** Above this size the oldest generations are evicted early. It is enough for 25,000 individual sends per second. */
export const ARCHIVE_BYTES_MAX: number = 256 * 1024 * 1024;
const LEDGER_HASH_BYTES = 16;
/**
 * How many bytes of ledger records one step archives, which is about 250 records. This code runs only once a minute, so
 * it is often not optimised, and a whole chunk would then block the event loop for tens of milliseconds.
 */
const STEP_BYTES = 8 * 1024;
/**
 * The steps of one generation are spread over this time. All replicas start at the same entry, so steps without pauses
 * would slow down a whole quorum. The generation must be on disk well before the ledger drops it, a minute later.
 */
const ARCHIVING_MS = 10_000;

/**
 * A completed generation (up to one minute of request ids) of the request ledger, the replicated table that recognises
 * retries.
 */
export interface ClosedGeneration {
  /** With `endedAt`, the range of cluster time that contains its records. */
  readonly startedAt: number;
  readonly endedAt: number;
  readonly chunks: readonly { readonly records: ByteWriter }[];
  find(hash: Uint8Array): Uint8Array | undefined;
}

interface IndexedGeneration {
  readonly startedAt: number;
  readonly endedAt: number;
  readonly records: IndexedRecords;
}

/** A generation that is being copied into the archive. */
interface PendingGeneration {
  readonly from: ClosedGeneration;
  readonly into: IndexedGeneration;
  readonly keys: Uint8Array[];
  readonly calls: RecordChunker;
  readonly keyed: RecordChunker;
  /** The destinations that have copied records left to index. */
  readonly unindexed: Set<IndexedRecords>;
  /** The index of the next chunk to copy, and the offset of its next record. */
  next: number;
  offset: number;
}

/** Keeps the outcomes of commands after the request ledger has dropped them. */
export class RequestArchive {
  readonly #bytesMax: number;
  /** Oldest first. */
  readonly #generations: IndexedGeneration[] = [];
  readonly #keys = new DedupKeyArchive();
  /** The generations that are being archived in steps, oldest first. */
  readonly #pending: PendingGeneration[] = [];

  constructor(bytesMax: number = ARCHIVE_BYTES_MAX) {
    this.#bytesMax = bytesMax;
  }

  get bytes(): number {
    return this.#generationBytes + this.#keys.bytes;
  }

  get #generationBytes(): number {
    let bytes = 0;
    for (const { records } of this.#generations) bytes += records.bytes;
    return bytes;
  }

  /** Returns a command's retry record, or undefined if it is unknown or the command is safe to repeat. */
  find(hash: Uint8Array): Uint8Array | undefined {
    for (const { from } of this.#pending) {
      const record = from.find(hash);
      if (record !== undefined) return unlessSafeToRepeat(record);
    }
    if (isKeyHash(hash)) return this.#keys.find(hash);
    for (let i = this.#generations.length - 1; i >= 0; i--) {
      const record = this.#generations[i]?.records.find(hash);
      if (record !== undefined) return record;
    }
    return undefined;
  }

  /**
   * Yields the completely archived generations, oldest first. Each call also archives some records, so polling
   * makes progress.
   */
  *generations(): Iterable<ArchivedGeneration> {
    this.archiveStep();
    for (const generation of this.#generations) {
      if (this.#pending.some(({ into }) => into === generation)) continue;
      const { startedAt, endedAt, records } = generation;
      yield { of: "calls", startedAt, endedAt, chunks: records.chunks };
    }
    yield* this.#keys.generations();
  }

  /**
   * Adds a generation that this or another replica archived, unless it is already present. Returns false if it is
   * malformed.
   */
  restore(generation: ArchivedGeneration): boolean {
    const { startedAt, endedAt, chunks } = generation;
    if (generation.of === "keys") {
      // A generation that is still being archived will be complete soon, so it is not added.
      return (
        this.#pending.some(({ from }) => from.startedAt === startedAt) || this.#keys.add(generation)
      );
    }
    if (this.#generations.some((each) => each.startedAt === startedAt)) return true;
    const records = new IndexedRecords();
    if (!chunks.every((chunk) => records.add(chunk))) return false;
    this.#insert({ startedAt, endedAt, records });
    return true;
  }

  /** Starts archiving a closed generation. It is copied incrementally, and the ledger may drop its own reference. */
  beginArchiving(from: ClosedGeneration): void {
    const known = this.#generations.findIndex(
      (generation) => generation.startedAt === from.startedAt,
    );
    if (known >= 0) this.#generations.splice(known, 1);
    const { startedAt, endedAt } = from;
    const into: IndexedGeneration = { startedAt, endedAt, records: new IndexedRecords() };
    const keys: Uint8Array[] = [];
    const hasKeys = this.#keys.has(startedAt);
    const unindexed = new Set<IndexedRecords>();
    const append = (records: IndexedRecords, chunk: Uint8Array): void => {
      records.append(chunk);
      unindexed.add(records);
    };
    this.#insert(into);
    this.#pending.push({
      from,
      into,
      keys,
      calls: new RecordChunker((chunk) => append(into.records, chunk)),
      keyed: new RecordChunker((chunk) => {
        if (hasKeys) return;
        append(this.#keys.recordsFor(startedAt), chunk);
        keys.push(chunk);
      }),
      unindexed,
      next: 0,
      offset: 0,
    });
  }

  /** Called for every entry: archives some due records, and evicts what is too old or exceeds the size limit. */
  advance(now: number): void {
    this.archiveIfDue(now);
    this.#keys.evict(now);
    const [oldest] = this.#generations;
    if (oldest === undefined || oldest === this.#pending[0]?.into) return;
    if (now - oldest.endedAt > RETRY_WINDOW_MS || this.#generationBytes > this.#bytesMax) {
      this.#generations.shift();
    }
  }

  /** Archives a few records. Returns true if more remain. */
  archiveStep(): boolean {
    if (this.#pending.length > 0) this.#archive(STEP_BYTES);
    return this.#pending.length > 0;
  }

  /** Archives a few records if they are due at cluster time `now`. Returns true if more are due. */
  archiveIfDue(now: number): boolean {
    return this.#isDue(now) && this.archiveStep() && this.#isDue(now);
  }

  /**
   * The ledger calls this for each of its new chunks, because a generation that fills up ends in less than a minute.
   * `filled` is the size of its current generation as a fraction of the limit.
   */
  keepPace(filled: number): void {
    if (this.#isBehind(2 * filled)) this.#archive(Number.POSITIVE_INFINITY);
  }

  #isDue(now: number): boolean {
    const source = this.#pending[0];
    // The first step is due at once, which completes a small generation.
    return source !== undefined && this.#isBehind((now + 1 - source.from.endedAt) / ARCHIVING_MS);
  }

  /** Whether less than `fraction` of the newest closed generation is copied, or an older one is unfinished. */
  #isBehind(fraction: number): boolean {
    const source = this.#pending[0];
    if (source === undefined) return false;
    if (this.#pending.length > 1) return true;
    const { from, next, offset } = source;
    const chunkBytes = from.chunks[next]?.records.length ?? 0;
    return chunkBytes === 0 || next + offset / chunkBytes < fraction * from.chunks.length;
  }

  /** Copies about `bytes` of the current chunk, and indexes as many bytes of the copied records. */
  #archive(bytes: number): void {
    const [source] = this.#pending;
    if (source === undefined) return;
    const { from, keys, unindexed } = source;
    const isCopied = copyStep(source, bytes);
    for (const records of unindexed) if (records.indexRecords(bytes)) unindexed.delete(records);
    if (!isCopied || unindexed.size > 0) return;
    const { startedAt, endedAt } = from;
    if (keys.length > 0) this.#keys.end({ of: "keys", startedAt, endedAt, chunks: keys });
    this.#pending.shift();
  }

  #insert(generation: IndexedGeneration): void {
    this.#generations.push(generation);
    this.#generations.sort((a, b) => a.startedAt - b.startedAt);
  }
}

/** Returns the record, or undefined if its command is safe to repeat. */
export function unlessSafeToRepeat(record: Uint8Array): Uint8Array | undefined {
  return isSafeToRepeat(record) ? undefined : record;
}

function isSafeToRepeat(record: Uint8Array): boolean {
  return findCommandSpec(record[0] ?? 0)?.isSafeToRepeat === true;
}

/** Copies about `bytes` of the generation's current chunk. Returns true if the whole generation is copied. */
function copyStep(source: PendingGeneration, bytes: number): boolean {
  const { chunks } = source.from;
  const records = chunks[source.next]?.records.view();
  if (records !== undefined) {
    source.offset = copyRecords(records, bytes, source);
    if (source.offset < records.length) return false;
    source.next += 1;
    source.offset = 0;
  }
  if (source.next < chunks.length) return false;
  source.calls.end();
  source.keyed.end();
  return true;
}

/** Copies about `bytes` of a chunk's records from the generation's offset, and returns the offset after them. */
function copyRecords(records: Uint8Array, bytes: number, source: PendingGeneration): number {
  const { calls, keyed, offset } = source;
  const reader = new ByteReader(records, offset);
  while (reader.remaining > 0 && reader.position - offset < bytes) {
    const hash = reader.raw(LEDGER_HASH_BYTES);
    const outcome = reader.raw(reader.u16());
    if (isSafeToRepeat(outcome)) continue;
    if (isKeyHash(hash)) keyed.add(hash, outcome);
    else calls.add(hash, outcome);
  }
  return reader.position;
}
