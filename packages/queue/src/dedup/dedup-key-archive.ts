/**
 * Keeps the deduplication keys of sends to standard queues for a day. Each hour has its own index, so a lookup probes
 * about 25 indexes.
 */
import { IDEMPOTENCY_WINDOW_MS } from "../limits.ts";
import { type ArchivedGeneration, IndexedRecords } from "./archived-generation.ts";

/** The minimum time for which a deduplication key is kept: one day. */
export const KEY_WINDOW_MS = 86_400_000;
/** Above this size the oldest hour is evicted early. It is enough for eight million keys. */
export const KEY_BYTES_MAX: number = 256 * 1024 * 1024;
const HOUR_MS = 3_600_000;
/**
 * How long an hour's index is kept after the hour starts. A generation that starts at the end of the hour may accept
 * keys for one more minute, and those keys must also be kept for a day.
 */
const HOUR_KEPT_MS = HOUR_MS + IDEMPOTENCY_WINDOW_MS + KEY_WINDOW_MS;

interface Hour {
  readonly startedAt: number;
  readonly records: IndexedRecords;
  readonly generations: ArchivedGeneration[];
}

/** The part of the request archive that holds deduplication keys. */
export class DedupKeyArchive {
  readonly #bytesMax: number;
  /** Oldest first. When an hour's index is full, another entry for the same hour follows it. */
  readonly #hours: Hour[] = [];

  constructor(bytesMax: number = KEY_BYTES_MAX) {
    this.#bytesMax = bytesMax;
  }

  get bytes(): number {
    let bytes = 0;
    for (const { records } of this.#hours) bytes += records.bytes;
    return bytes;
  }

  /** Yields the stored generations, oldest hour first. */
  *generations(): Iterable<ArchivedGeneration> {
    for (const { generations } of this.#hours) yield* generations;
  }

  find(hash: Uint8Array): Uint8Array | undefined {
    for (let i = this.#hours.length - 1; i >= 0; i--) {
      const record = this.#hours[i]?.records.find(hash);
      if (record !== undefined) return record;
    }
    return undefined;
  }

  /** Whether the generation that started at this time is completely stored. */
  has(startedAt: number): boolean {
    return this.#hours.some(({ generations }) =>
      generations.some((generation) => generation.startedAt === startedAt),
    );
  }

  /** Adds a generation, unless it is already present. Returns false if it is malformed. */
  add(generation: ArchivedGeneration): boolean {
    const { startedAt, chunks } = generation;
    if (this.has(startedAt)) return true;
    if (!chunks.every((chunk) => this.recordsFor(startedAt).add(chunk))) return false;
    this.end(generation);
    return true;
  }

  /** Returns the records to which a generation's next chunk must be added. Call `end` after its last chunk. */
  recordsFor(startedAt: number): IndexedRecords {
    const last = this.#lastOf(startedAt);
    const hour = last === undefined || last.records.isFull ? this.#open(startedAt) : last;
    return hour.records;
  }

  /** Marks a generation as complete after all its chunks have been added. */
  end(generation: ArchivedGeneration): void {
    (this.#lastOf(generation.startedAt) ?? this.#open(generation.startedAt)).generations.push(
      generation,
    );
  }

  /** Evicts the oldest hour if it has expired or the size limit is exceeded. Call it periodically. */
  evict(now: number): void {
    const [oldest] = this.#hours;
    if (oldest === undefined) return;
    const isExpired = now - oldest.startedAt > HOUR_KEPT_MS;
    if (isExpired || (this.#hours.length > 1 && this.bytes > this.#bytesMax)) this.#hours.shift();
  }

  #lastOf(startedAt: number): Hour | undefined {
    const hourAt = startOfHour(startedAt);
    return this.#hours.findLast((hour) => hour.startedAt === hourAt);
  }

  #open(startedAt: number): Hour {
    const hour: Hour = {
      startedAt: startOfHour(startedAt),
      records: new IndexedRecords(),
      generations: [],
    };
    this.#hours.push(hour);
    this.#hours.sort((a, b) => a.startedAt - b.startedAt);
    return hour;
  }
}

function startOfHour(time: number): number {
  return time - (time % HOUR_MS);
}
