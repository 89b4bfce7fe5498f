/**
 * Decides which disk reads a request for bodies makes next. A request that follows the log needs one or two long
 * ranges. A request for message groups that take turns needs a short range for nearly every body, and the bytes between
 * those ranges will not be needed until a later round.
 */
import type { LogIndex } from "@kqueuey/base";
import type { BodyRef } from "../api/store-types.ts";
import { RANGE_BYTES_MAX } from "./range-cache.ts";
import type { Missing } from "./record-finder.ts";

/** Entries that are closer together than this are merged into one read. */
const MERGE_GAP = 16 * 1024;
/** The same for slices, which are already rounded up. */
const SLICE_MERGE_GAP = 4 * 1024;
/** A request starts this many reads at a time whatever their size, and further ones up to the next two limits. */
const LARGE_READS_MAX = 8;
const READS_MAX = 256;
const READ_BYTES_MAX = LARGE_READS_MAX * RANGE_BYTES_MAX;
/** The weight of the latest visit in the moving average. */
const VISIT_WEIGHT = 1 / 4;
const LONG_VISIT_BODIES = 4;

/** Bytes that a request needs from one entry. */
export interface NeededRange {
  readonly entry: LogIndex;
  readonly range: Missing;
}

/** One disk read, and the entries that it is for. */
export interface PlannedRead extends Omit<Missing, "kind" | "end"> {
  end: number;
  readonly entries: LogIndex[];
}

/** Observes how many bodies are read from one entry in a row, which is called a visit. */
export class EntryVisits {
  #entry: LogIndex | undefined;
  #bodies = 0;
  /** The moving average of the bodies per completed visit. */
  #meanBodies = 1;

  note({ entry, count = 1 }: BodyRef): void {
    if (entry !== this.#entry) {
      this.#meanBodies += (Math.max(1, this.#bodies) - this.#meanBodies) * VISIT_WEIGHT;
      this.#entry = entry;
      this.#bodies = 0;
    }
    this.#bodies += count;
  }

  /**
   * Whether a visit to an entry with this many bodies will probably take half of them, or an eighth if visits are long.
   * A FIFO queue makes long visits in many small receives, which share the read-ahead of whole entries.
   */
  isWholeReadBetter(bodies: number): boolean {
    return (this.#meanBodies >= LONG_VISIT_BODIES ? 8 : 2) * this.#meanBodies >= bodies;
  }
}

/** Sorts the ranges, merges nearby ones into reads of at most `RANGE_BYTES_MAX`, and returns the first of those. */
export function planReads(needed: readonly NeededRange[]): PlannedRead[] {
  const sorted = [...needed].sort(
    (a, b) => a.range.segment - b.range.segment || a.range.start - b.range.start,
  );
  const reads: PlannedRead[] = [];
  let bytes = 0;
  for (const { entry, range } of sorted) {
    const { segment, start, end, isSlice = false } = range;
    const last = reads.at(-1);
    const joins =
      last?.segment === segment &&
      last.isSlice === isSlice &&
      start - last.end <= (isSlice ? SLICE_MERGE_GAP : MERGE_GAP) &&
      end - last.start <= Math.max(RANGE_BYTES_MAX, last.end - last.start);
    if (joins) {
      bytes += Math.max(0, end - last.end);
      last.end = Math.max(last.end, end);
      if (last.entries.at(-1) !== entry) last.entries.push(entry);
      continue;
    }
    bytes += end - start;
    const isFull = reads.length >= READS_MAX || bytes > READ_BYTES_MAX;
    if (isFull && reads.length >= LARGE_READS_MAX) break;
    reads.push({ segment, start, end, isSlice, entries: [entry] });
  }
  return reads;
}
