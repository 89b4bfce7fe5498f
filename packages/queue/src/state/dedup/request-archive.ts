/**
 * The request archive, which recognises late retries. It keeps request ids for five more minutes, and the deduplication
 * keys of standard queues and batch keys for a day.
 *
 * The request ledger (request-ledger.ts) is replicated state. It stores request ids in periods of up to one minute
 * and drops each period after one to two minutes. Each period is copied here before that happens. The archive
 * is not replicated state and is never read while a command is applied. Instead the leader consults it before
 * proposing, so a late retry never enters the Raft log and cannot make replicas diverge.
 *
 * Only commands that must not run twice are archived. Repeating a receive, acknowledgement, extension or release is
 * harmless, and a FIFO queue tracks its own deduplication ids. Every replica archives the same records.
 */
import { ByteReader, type ByteWriter } from "@kqueuey/base";
import { isBatchHash, isKeyHash } from "../../format/dedup/request-hash.ts";
import { findCommandSpec } from "../../format/entries/command-spec.ts";
import { IDEMPOTENCY_WINDOW_MS } from "../../format/limits.ts";
import type { ArchiveSegment } from "./archive-segment.ts";
import { type ArchivedPeriod, RecordChunker, type RecordFilter } from "./archived-period.ts";
import { ANY_TIME, createKeyArchive, hasKeyEnded } from "./dedup-key-archive.ts";
import { digestOf, KeyDigests } from "./key-digests.ts";
import { PeriodStore, STEP_BYTES } from "./period-store.ts";

/** How long clients keep retrying: typically five attempts of one minute each. */
export const RETRY_WINDOW_MS = 300_000;
/** The node's memory budget limits the ids. On a large node, this size bounds the indexes that a lookup probes. */
export const ARCHIVE_BYTES_MAX: number = 1024 * 1024 * 1024;
const LEDGER_HASH_BYTES = 16;
/** The eviction steps for each new chunk of the ledger. They outpace the new records, however large the entries are. */
const EVICTION_STEPS_PER_CHUNK = 16;
/**
 * The steps of one period are spread over this time. All replicas start at the same entry, so steps without pauses
 * would slow down a whole quorum. The period must be on disk well before the ledger drops it, a minute later.
 */
const ARCHIVING_MS = 10_000;

/**
 * A completed period (up to one minute of request ids) of the request ledger, the replicated table that recognises
 * retries.
 */
export interface ClosedPeriod {
  /** With `endedAt`, the range of cluster time that contains its records. */
  readonly startedAt: number;
  readonly endedAt: number;
  readonly chunks: readonly { readonly records: ByteWriter }[];
  /** The digest of its deduplication keys and batch keys: see key-digests.ts. */
  readonly keyDigest: number;
  find(hash: Uint8Array): Uint8Array | undefined;
}

/** The part of a pending period that goes to one store. */
interface Destination {
  readonly of: ArchivedPeriod["of"];
  readonly chunks: Uint8Array[];
  /** It is undefined for deduplication keys until there are any. */
  segment: ArchiveSegment | undefined;
}

/** A period that is being copied into the archive. */
interface PendingPeriod {
  readonly from: ClosedPeriod;
  readonly into: readonly Destination[];
  readonly calls: RecordChunker;
  readonly keyed: RecordChunker;
  /** The index of the next chunk to copy, and the offset of its next record. */
  next: number;
  offset: number;
  /** The number of records that were left out because their commands are safe to repeat. */
  skipped: number;
}

/** Keeps the outcomes of commands after the request ledger has dropped them. */
export class RequestArchive {
  readonly #calls: PeriodStore;
  readonly #keys = createKeyArchive();
  /** The periods that are being archived in steps, oldest first. */
  readonly #pending: PendingPeriod[] = [];
  /** The number of records of the last archived period that only the ledger has. */
  #skipped = 0;
  #skippedEvicted = 0;
  /** The start of the oldest period of a loaded checkpoint. The keys before it are known only if they are restored. */
  #loadedFrom = Number.NEGATIVE_INFINITY;
  /** The digests of the keys before that time that have not been restored. */
  #awaited = new KeyDigests();

  constructor(bytesMax: number = ARCHIVE_BYTES_MAX) {
    this.#calls = new PeriodStore(bytesMax, ({ startedAt, endedAt }) => ({
      startedAt,
      expiresAt: endedAt + RETRY_WINDOW_MS,
    }));
  }

  get stores(): readonly PeriodStore[] {
    return [this.#calls, this.#keys];
  }

  get bytes(): number {
    return this.#calls.bytes + this.#keys.bytes;
  }

  /** The numbers of records that were evicted because of a size limit, including that of the ledger. */
  get evicted(): Readonly<Record<ArchivedPeriod["of"], number>> {
    return { calls: this.#calls.evicted + this.#skippedEvicted, keys: this.#keys.evicted };
  }

  /** Returns the cluster time after which the ledger or this archive has every deduplication key of a queue. */
  keysLostUntil(queue: number): number {
    const awaitedUntil = Math.min(this.#loadedFrom, this.#awaited.latestTime);
    return Math.max(awaitedUntil, this.#keys.lostUntil(queue));
  }

  /** Starts the archive of a loaded checkpoint with the ledger's oldest period and the digests of the earlier ones. */
  startFrom(oldest: ClosedPeriod, earlier: KeyDigests): void {
    this.#loadedFrom = oldest.startedAt;
    this.#awaited = earlier.copy();
    this.beginArchiving(oldest);
  }

  /** Returns a command's retry record, unless it has expired by the time `atMs` or the command is safe to repeat. */
  find(hash: Uint8Array, isHidden?: RecordFilter, atMs: number = ANY_TIME): Uint8Array | undefined {
    for (const { from } of this.#pending) {
      const record = from.find(hash);
      if (record !== undefined && isHidden?.(record) !== true && !hasKeyEnded(hash, from, atMs))
        return isBatchHash(hash) ? record : unlessSafeToRepeat(record);
    }
    const store = isKeyHash(hash) || isBatchHash(hash) ? this.#keys : this.#calls;
    return store.find(hash, isHidden, atMs);
  }

  /**
   * Yields the completely archived periods, oldest first. Each call also archives some records, so polling
   * makes progress.
   */
  *periods(): Iterable<ArchivedPeriod> {
    this.archiveStep();
    yield* this.#calls.periods();
    yield* this.#keys.periods();
  }

  /**
   * Adds a period that this or another replica archived, unless it is already present. Returns false if it is
   * malformed.
   */
  restore(period: ArchivedPeriod): boolean {
    // A period that is still being archived will be complete soon, so it is not added.
    if (this.#pending.some(({ from }) => from.startedAt === period.startedAt)) return true;
    if (period.of === "calls") return this.#calls.add(period);
    const { startedAt } = period;
    const isAwaited = startedAt < this.#loadedFrom && this.#keys.get(startedAt) === undefined;
    if (!this.#keys.add(period)) return false;
    if (isAwaited) this.#awaited.add(startedAt, -digestOf(period));
    return true;
  }

  /** Starts archiving a closed period. It is copied incrementally, and the ledger may drop its own reference. */
  beginArchiving(from: ClosedPeriod): void {
    // A period that filled up early has also pushed its predecessor out of the ledger early.
    if (from.endedAt - from.startedAt < IDEMPOTENCY_WINDOW_MS)
      this.#skippedEvicted += this.#skipped;
    this.#skipped = 0;
    this.#calls.remove(from.startedAt);
    const calls: Destination = { of: "calls", chunks: [], segment: this.#calls.begin(from) };
    const keys: Destination = { of: "keys", chunks: [], segment: undefined };
    const restored = this.#keys.get(from.startedAt);
    // A restored copy is kept, even if records have been evicted from it.
    if (restored !== undefined && digestOf(restored) !== from.keyDigest)
      this.#keys.recordLoss(from);
    const append = (store: PeriodStore, to: Destination, chunk: Uint8Array): void => {
      to.segment ??= store.begin(from);
      to.segment.openIndex().append(chunk);
      to.chunks.push(chunk);
    };
    this.#pending.push({
      from,
      into: [calls, keys],
      calls: new RecordChunker((chunk) => append(this.#calls, calls, chunk)),
      keyed: new RecordChunker((chunk) => {
        if (restored === undefined) append(this.#keys, keys, chunk);
      }),
      next: 0,
      offset: 0,
      skipped: 0,
    });
  }

  /** Called for every entry: archives some due records, and evicts what is too old or exceeds the size limit. */
  advance(now: number): void {
    this.archiveIfDue(now);
    this.#keys.evict(now);
    this.#calls.evict(now);
  }

  /** Frees some of the records that have expired by the cluster time `now`. */
  expire(now: number): void {
    this.#keys.expire(now);
    this.#calls.expire(now);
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
   * The ledger calls this for each of its new chunks, because a period that fills up ends in less than a minute.
   * `filled` is the size of its current period as a fraction of the limit.
   */
  keepPace(filled: number): void {
    if (this.#isBehind(2 * filled)) this.#archive(Number.POSITIVE_INFINITY);
    for (let step = 0; step < EVICTION_STEPS_PER_CHUNK; step++) {
      this.#calls.continueEviction();
      this.#keys.continueEviction();
    }
  }

  #isDue(now: number): boolean {
    const source = this.#pending[0];
    // The first step is due at once, which completes a small period.
    return source !== undefined && this.#isBehind((now + 1 - source.from.endedAt) / ARCHIVING_MS);
  }

  /** Whether less than `fraction` of the newest closed period is copied, or an older one is unfinished. */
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
    let isDone = copyStep(source, bytes);
    for (const { segment } of source.into)
      if (segment?.indexRecords(bytes) === false) isDone = false;
    if (!isDone) return;
    const { startedAt, endedAt } = source.from;
    for (const { of, chunks, segment } of source.into)
      segment?.end({ of, startedAt, endedAt, chunks });
    this.#skipped = source.skipped;
    this.#pending.shift();
  }
}

/** Returns the record, or undefined if its command is safe to repeat. */
export function unlessSafeToRepeat(record: Uint8Array): Uint8Array | undefined {
  return isSafeToRepeat(record) ? undefined : record;
}

function isSafeToRepeat(record: Uint8Array, start = 0): boolean {
  return findCommandSpec(record[start] ?? 0)?.isSafeToRepeat === true;
}

/** Copies about `bytes` of the period's current chunk. Returns true if the whole period is copied. */
function copyStep(source: PendingPeriod, bytes: number): boolean {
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

/** Copies about `bytes` of a chunk's records from the period's offset, and returns the offset after them. */
function copyRecords(records: Uint8Array, bytes: number, source: PendingPeriod): number {
  const { calls, keyed, offset } = source;
  const reader = new ByteReader(records, offset);
  while (reader.remaining > 0 && reader.position - offset < bytes) {
    const start = reader.position;
    reader.skip(LEDGER_HASH_BYTES);
    const length = reader.u16();
    const isBatch = isBatchHash(records, start);
    // Two of three records are those of receives and acknowledgements, which are skipped without creating a view.
    if (!isBatch && length > 0 && isSafeToRepeat(records, reader.position)) {
      reader.skip(length);
      source.skipped += 1;
      continue;
    }
    const hash = records.subarray(start, start + LEDGER_HASH_BYTES);
    const outcome = reader.raw(length);
    if (isBatch) keyed.add(hash, outcome);
    else if (!isKeyHash(hash)) calls.add(hash, outcome);
    else if (!isSuperseded(outcome, source.from.find(hash))) keyed.add(hash, outcome);
  }
  return reader.position;
}

/** A released key can be used again. Only its latest record in each period is archived, which bounds lookups. */
function isSuperseded(record: Uint8Array, latest: Uint8Array = record): boolean {
  return latest.some((byte, at) => byte !== record[at]);
}
