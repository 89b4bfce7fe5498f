/** A segment of the request archive: generations that share an index, expire together and are compacted together. */
import { type ArchivedGeneration, IndexedRecords, type RecordFilter } from "./archived-period.ts";

/**
 * A segment with this many chunks, at most 40 MiB, takes no further generation. Smaller segments would be cheaper to
 * compact, but a lookup probes each of them.
 */
const SEGMENT_CHUNKS = 640;

/** The cluster times between which a segment is kept. Generations with the same `startedAt` may share a segment. */
export interface Period {
  readonly startedAt: number;
  readonly expiresAt: number;
}

/** Some generations of one period. */
export class ArchiveSegment {
  readonly period: Period;
  /** The complete generations. */
  readonly generations: ArchivedGeneration[] = [];
  /** There is a second index only if a generation has filled the first. */
  readonly indexes: IndexedRecords[] = [];
  /** The number of generations that are still being added. */
  writers = 0;
  isCompacting = false;

  constructor(period: Period) {
    this.period = period;
  }

  get bytes(): number {
    let bytes = 0;
    for (const records of this.indexes) bytes += records.bytes;
    return bytes;
  }

  /** Whether further generations of this period may be added. */
  accepts({ startedAt }: Period): boolean {
    const hasRoom = (this.indexes[0]?.chunks.length ?? 0) < SEGMENT_CHUNKS;
    return hasRoom && !this.isCompacting && startedAt === this.period.startedAt;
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

  /** Completes a generation that `GenerationStore.begin` has started, after all of its chunks are indexed. */
  end(generation: ArchivedGeneration): void {
    this.generations.push(generation);
    this.writers -= 1;
  }
}
