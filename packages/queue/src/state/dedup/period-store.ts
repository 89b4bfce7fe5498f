/**
 * Stores the archived periods of one kind, request ids or deduplication keys, within a size limit.
 *
 * Queues share the indexes, so an idle one costs nothing. Above the limit, the queues that use the most lose their
 * oldest records, and a queue that uses no more than an equal share loses none. Chunks are immutable, so an eviction
 * compacts each affected segment into a new one in small steps. The old segment serves lookups until it is replaced.
 */
import { ByteReader, ByteWriter } from "@kqueuey/base";
import { IDEMPOTENCY_WINDOW_MS } from "../../format/limits.ts";
import { ArchiveSegment, type Lifetime } from "./archive-segment.ts";
import {
  type ArchivedPeriod,
  INDEX_ENTRY_BYTES,
  type RecordFilter,
  skipRecord,
} from "./archived-period.ts";
import { bytesToEvict } from "./fair-share.ts";
import { CHUNK_BYTES } from "./record-index.ts";

/**
 * How many bytes of records one step processes, which is a few hundred records. This code runs only once a minute, so
 * it is often not optimised, and a whole chunk would then block the event loop for tens of milliseconds.
 */
export const STEP_BYTES: number = 8 * 1024;
const STEP_QUEUES = 1_024;
/** An eviction shrinks the store to this fraction of its limit, so that the next one does not follow at once. */
const LOW_WATERMARK = 15 / 16;

type TimeRange = Pick<ArchivedPeriod, "startedAt" | "endedAt">;
/** The bytes that each queue has yet to give up. All values are positive. */
type Quotas = Map<number, number>;
/** Work that pauses after each step. */
type Steps<Result = void> = Generator<undefined, Result, undefined>;

/** One part of the request archive. */
export class PeriodStore {
  readonly #bytesMax: number;
  readonly #lifetimeOf: (period: TimeRange) => Lifetime;
  readonly #keptMs: number;
  /** Oldest first. */
  readonly #segments: ArchiveSegment[] = [];
  #eviction: Steps | undefined;
  #evicted = 0;
  /** The cluster time up to which records of any queue may be missing. */
  #lostUntil = Number.NEGATIVE_INFINITY;
  /** The later times of the queues that have had records evicted. */
  readonly #evictedUntil = new Map<number, number>();

  /** An expired segment is stored until `keptMs` after the end of its last period. */
  constructor(bytesMax: number, lifetimeOf: (period: TimeRange) => Lifetime, keptMs = 0) {
    this.#bytesMax = bytesMax;
    this.#lifetimeOf = lifetimeOf;
    this.#keptMs = keptMs;
  }

  get bytes(): number {
    let bytes = 0;
    for (const segment of this.#segments) bytes += segment.bytes;
    return bytes;
  }

  /** The memory of the records, without the fixed size of their indexes. */
  get recordBytes(): number {
    let bytes = 0;
    for (const { indexes } of this.#segments)
      for (const records of indexes) bytes += records.recordBytes;
    return bytes;
  }

  /** Whether the running eviction waits for a period that is still being added. */
  get isWaiting(): boolean {
    return this.#segments.some(({ isCompacting, writers }) => isCompacting && writers > 0);
  }

  /** The number of records that were evicted because of the size limit. */
  get evicted(): number {
    return this.#evicted;
  }

  /** Returns the cluster time after which none of a queue's records is missing. */
  lostUntil(queue: number): number {
    return Math.max(this.#lostUntil, this.#evictedUntil.get(queue) ?? Number.NEGATIVE_INFINITY);
  }

  /** Notes that records from this period or before it may be missing. */
  recordLoss(period: TimeRange): void {
    this.#lostUntil = Math.max(this.#lostUntil, latestRecordTime(period));
    for (const [queue, time] of this.#evictedUntil)
      if (time <= this.#lostUntil) this.#evictedUntil.delete(queue);
  }

  /** Yields the complete periods, oldest segment first. */
  *periods(): Iterable<ArchivedPeriod> {
    for (const { periods } of this.#segments) yield* periods;
  }

  /** Returns the newest record of a hash in the segments that have not expired by the time `atMs`. */
  find(hash: Uint8Array, isHidden?: RecordFilter, atMs = 0): Uint8Array | undefined {
    for (let i = this.#segments.length - 1; i >= 0; i--) {
      const segment = this.#segments[i];
      if (segment === undefined || atMs > segment.lifetime.expiresAt) continue;
      const record = segment.find(hash, isHidden);
      if (record !== undefined) return record;
    }
    return undefined;
  }

  /** Returns the period that started at this time, if it is stored and complete. */
  get(startedAt: number): ArchivedPeriod | undefined {
    for (const { periods } of this.#segments)
      for (const period of periods) if (period.startedAt === startedAt) return period;
    return undefined;
  }

  /** Adds a period, unless it is already present. Returns false if it is malformed. */
  add(period: ArchivedPeriod): boolean {
    if (this.get(period.startedAt) !== undefined) return true;
    const segment = this.#segmentFor(period);
    if (!period.chunks.every((chunk) => segment.openIndex().add(chunk))) return false;
    segment.periods.push(period);
    return true;
  }

  /** Returns the segment to which the caller appends the chunks of a period before it calls the segment's `end`. */
  begin(period: TimeRange): ArchiveSegment {
    const segment = this.#segmentFor(period);
    segment.writers += 1;
    return segment;
  }

  /** Removes the oldest segment whose lifetime started at this time. */
  remove(startedAt: number): void {
    const at = this.#segments.findIndex(({ lifetime }) => lifetime.startedAt === startedAt);
    if (at < 0) return;
    for (const period of this.#segments[at]?.periods ?? []) this.recordLoss(period);
    this.#segments.splice(at, 1);
    // The quotas of a running eviction count the removed records, so they could take a queue below its share.
    this.#eviction = undefined;
    for (const segment of this.#segments) segment.isCompacting = false;
  }

  /** Removes the oldest segment if it has expired. */
  expire(now: number): void {
    const oldest = this.#segments[0];
    if (oldest?.writers !== 0 || now <= oldest.lifetime.expiresAt) return;
    if (oldest.periods.every(({ endedAt }) => now > endedAt + this.#keptMs))
      this.remove(oldest.lifetime.startedAt);
  }

  /** Removes the oldest segment if it has expired, and does one step of eviction. Returns true if more steps remain. */
  evict(now: number): boolean {
    this.expire(now);
    if (this.bytes > this.#bytesMax)
      this.beginEviction(this.bytes - this.#bytesMax * LOW_WATERMARK);
    return this.continueEviction();
  }

  /** Starts to evict this many bytes from the queues that use the most, unless an eviction is running. */
  beginEviction(bytes: number): void {
    this.#eviction ??= this.#evictExcess(bytes);
  }

  /** Adds up the bytes of each queue, in steps. */
  *usageByQueue(): Steps<Map<number, number>> {
    const total = new Map<number, number>();
    let visited = 0;
    for (const { usage } of this.#segments.flatMap(({ indexes }) => indexes)) {
      for (const [queue, bytes] of usage) {
        total.set(queue, (total.get(queue) ?? 0) + bytes);
        if (++visited % STEP_QUEUES === 0) yield;
      }
      yield;
    }
    return total;
  }

  /** Does one step of the running eviction, if there is one. Returns true if more steps remain. */
  continueEviction(): boolean {
    if (this.#eviction?.next().done === true) this.#eviction = undefined;
    return this.#eviction !== undefined;
  }

  #segmentFor(period: TimeRange): ArchiveSegment {
    const lifetime = this.#lifetimeOf(period);
    const at = this.#segments.findLastIndex(
      (each) => each.lifetime.startedAt <= lifetime.startedAt,
    );
    const last = this.#segments[at];
    if (last?.accepts(lifetime) === true) return last;
    const segment = new ArchiveSegment(lifetime);
    this.#segments.splice(at + 1, 0, segment);
    return segment;
  }

  *#evictExcess(excess: number): Steps {
    const segments = [...this.#segments];
    const quotas = bytesToEvict(yield* this.usageByQueue(), excess);
    for (const segment of segments) {
      const queues = [...quotas.keys()];
      if (segment.indexes.some(({ usage }) => queues.some((queue) => usage.has(queue))))
        yield* this.#compact(segment, quotas);
    }
  }

  /** A small predecessor is merged into the new segment, or a flood would leave many indexes to probe. */
  *#compact(segment: ArchiveSegment, quotas: Quotas): Steps {
    const previous = this.#segments[this.#segments.indexOf(segment) - 1];
    const sources = previous?.accepts(segment.lifetime) === true ? [previous, segment] : [segment];
    for (const source of sources) source.isCompacting = true;
    while (sources.some(({ writers }) => writers > 0)) yield;
    const compacted = new ArchiveSegment(segment.lifetime);
    const periods = sources.flatMap((source) => source.periods);
    let evicted = 0;
    for (const period of periods.sort((a, b) => a.startedAt - b.startedAt)) {
      // A queue that has a quota left loses records of this period or of a later one.
      for (const queue of quotas.keys())
        this.#evictedUntil.set(queue, Math.max(this.lostUntil(queue), latestRecordTime(period)));
      const { chunks, dropped } = yield* filterChunks(period.chunks, quotas);
      evicted += dropped;
      for (const chunk of chunks) compacted.openIndex().append(chunk);
      while (!compacted.indexRecords(STEP_BYTES)) yield;
      if (chunks.length > 0) compacted.periods.push({ ...period, chunks });
    }
    const first = this.#segments.indexOf(segment) + 1 - sources.length;
    const replacement = compacted.periods.length > 0 ? [compacted] : [];
    this.#segments.splice(first, sources.length, ...replacement);
    this.#evicted += evicted;
  }
}

/** In an idle Raft group, a period ends long after it has stopped accepting records. */
function latestRecordTime({ startedAt, endedAt }: TimeRange): number {
  return Math.min(endedAt, startedAt + IDEMPOTENCY_WINDOW_MS);
}

/**
 * Copies a period's chunks without the first records of the queues in `quotas`. Chunks are joined but never divided,
 * because a peer may be fetching them by number: either every record stays in its chunk, or the peer finds the last
 * chunk missing and discards what it has fetched.
 */
function* filterChunks(
  source: readonly Uint8Array[],
  quotas: Quotas,
): Steps<{ readonly chunks: readonly Uint8Array[]; readonly dropped: number }> {
  const chunks: Uint8Array[] = [];
  const joined = new ByteWriter();
  let dropped = 0;
  for (const chunk of source) {
    const reader = new ByteReader(chunk);
    const kept = new ByteWriter(chunk.length);
    while (reader.remaining > 0 && quotas.size > 0) {
      dropped += filterStep(chunk, reader, kept, quotas);
      yield;
    }
    kept.raw(chunk.subarray(reader.position));
    if (joined.length + kept.length > CHUNK_BYTES) chunks.push(joined.take());
    joined.raw(kept.view());
    yield;
  }
  if (joined.length > 0) chunks.push(joined.take());
  return { chunks, dropped };
}

/** Copies or drops the next records of a chunk, and returns how many it dropped. */
function filterStep(
  chunk: Uint8Array,
  reader: ByteReader,
  kept: ByteWriter,
  quotas: Quotas,
): number {
  const end = Math.min(chunk.length, reader.position + STEP_BYTES);
  let keptFrom = reader.position;
  let dropped = 0;
  while (reader.position < end) {
    const start = reader.position;
    const queue = skipRecord(reader);
    const quota = quotas.get(queue);
    if (quota === undefined) continue;
    const left = quota - (reader.position - start + INDEX_ENTRY_BYTES);
    if (left > 0) quotas.set(queue, left);
    else quotas.delete(queue);
    if (keptFrom < start) kept.raw(chunk.subarray(keptFrom, start));
    keptFrom = reader.position;
    dropped += 1;
  }
  kept.raw(chunk.subarray(keptFrom, reader.position));
  return dropped;
}
