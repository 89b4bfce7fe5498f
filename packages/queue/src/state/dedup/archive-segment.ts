/** A segment of the request archive: periods that share an index, expire together and are compacted together. */
import { type ArchivedPeriod, IndexedRecords, type RecordFilter } from "./archived-period.ts";

/**
 * A segment with this many chunks, at most 40 MiB, takes no further period. Smaller segments would be cheaper to
 * compact, but a lookup probes each of them.
 */
const SEGMENT_CHUNKS = 640;

/** The cluster times between which a segment is kept. Periods with the same `startedAt` may share a segment. */
export interface Lifetime {
  readonly startedAt: number;
  readonly expiresAt: number;
}

/** Some periods with the same lifetime. */
export class ArchiveSegment {
  readonly lifetime: Lifetime;
  /** The complete periods. */
  readonly periods: ArchivedPeriod[] = [];
  /** There is a second index only if a period has filled the first. */
  readonly indexes: IndexedRecords[] = [];
  /** The number of periods that are still being added. */
  writers = 0;
  isCompacting = false;

  constructor(lifetime: Lifetime) {
    this.lifetime = lifetime;
  }

  get bytes(): number {
    let bytes = 0;
    for (const records of this.indexes) bytes += records.bytes;
    return bytes;
  }

  /** Whether further periods with this lifetime may be added. */
  accepts({ startedAt }: Lifetime): boolean {
    const hasRoom = (this.indexes[0]?.chunks.length ?? 0) < SEGMENT_CHUNKS;
    return hasRoom && !this.isCompacting && startedAt === this.lifetime.startedAt;
  }

  find(hash: Uint8Array, isHidden?: RecordFilter): Uint8Array | undefined {
    for (let i = this.indexes.length - 1; i >= 0; i--) {
      const record = this.indexes[i]?.find(hash, isHidden);
      if (record !== undefined) return record;
    }
    return undefined;
  }

  /** Returns the index to which the next chunk must be added. */
  openIndex(): IndexedRecords {
    const last = this.indexes.at(-1);
    if (last !== undefined && !last.isFull) return last;
    const records = new IndexedRecords();
    this.indexes.push(records);
    return records;
  }

  /** Indexes about `bytes` of the appended records. Returns true if all records are indexed. */
  indexRecords(bytes: number): boolean {
    return this.indexes.every((records) => records.indexRecords(bytes));
  }

  /** Completes a period that `PeriodStore.begin` has started, after all of its chunks are indexed. */
  end(period: ArchivedPeriod): void {
    this.periods.push(period);
    this.writers -= 1;
  }
}
