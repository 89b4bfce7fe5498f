/**
 * Caches a few MiB of recently read segment ranges ("runs"). Queues are consumed in log order, so the next read usually
 * follows the previous one. Cached bytes change on disk only through repair, which clears the whole cache. Segment
 * numbers are never reused, so nothing else can make a run stale.
 */
import { BlockTable, decodeBlockTable } from "./body-block.ts";
import { damagedRecords, type ProofPorts } from "./corruption-locator.ts";
import type { EntryPlace } from "./entry-map.ts";
import type { PlaceRead } from "./record-finder.ts";
import { isBodySegment, type SegmentRef } from "./segment-ledger.ts";

/** A contiguous range of one segment, held in memory. */
export class SegmentRun {
  readonly segment: SegmentRef;
  readonly start: number;
  readonly bytes: Uint8Array;
  /** Verification results, by entry position. */
  readonly #checked = new Map<number, PlaceRead>();

  constructor(segment: SegmentRef, start: number, bytes: Uint8Array) {
    this.segment = segment;
    this.start = start;
    this.bytes = bytes;
  }

  covers(segment: SegmentRef, start: number, end: number): boolean {
    const inside = start >= this.start && end <= this.start + this.bytes.length;
    return this.segment === segment && inside;
  }

  /** Returns the verified data at a location that the run covers. Each entry is checksummed only once. */
  take(place: EntryPlace, ports: ProofPorts): PlaceRead {
    const known = this.#checked.get(place.position);
    if (known !== undefined) return known;
    const from = place.position - this.start;
    const read = checkPlace(ports, place, this.bytes.subarray(from, from + place.length));
    this.#checked.set(place.position, read);
    return read;
  }
}

const NONE: ReadonlySet<number> = new Set();

/** Verifies the bytes that were read at a location, and locates any corruption in them. */
export function checkPlace(ports: ProofPorts, place: EntryPlace, bytes: Uint8Array): PlaceRead {
  const decoded = isBodySegment(place.segment) ? decodeBlockTable(bytes, ports.crc32) : undefined;
  const table = decoded instanceof BlockTable ? decoded : undefined;
  if (ports.crc32(bytes) === place.crc) return { bytes, isWhole: true, damaged: NONE, table };
  return { bytes, isWhole: false, damaged: damagedRecords(ports, place, bytes), table };
}

/** Maximum number of cached runs, and their total size. The newest run is kept even if it is larger. */
const RUNS_MAX = 16;
const BYTES_MAX = 8 * 1024 * 1024;
/** Maximum size of a merged read or a read-ahead. */
export const RUN_BYTES_MAX: number = 256 * 1024;
/** A read that starts within this distance after a cached run counts as sequential. */
const SEQUENTIAL_GAP = 64 * 1024;

/** A small first-in, first-out cache of segment runs. */
export class RunCache {
  /** Most recently read last. */
  #runs: SegmentRun[] = [];

  get bytes(): number {
    return this.#runs.reduce((sum, run) => sum + run.bytes.length, 0);
  }

  /** Returns a cached run that covers the segment from `start` to `end`, if there is one. */
  find(segment: SegmentRef, start: number, end: number): SegmentRun | undefined {
    return this.#runs.findLast((run) => run.covers(segment, start, end));
  }

  /** Whether a read at `position` continues an earlier read. */
  isSequential(segment: SegmentRef, position: number): boolean {
    return this.#runs.some((run) => {
      const end = run.start + run.bytes.length;
      const near = position >= run.start && position <= end + SEQUENTIAL_GAP;
      return run.segment === segment && near;
    });
  }

  add(run: SegmentRun): void {
    this.#runs.push(run);
    while (this.#runs.length > RUNS_MAX || (this.#runs.length > 1 && this.bytes > BYTES_MAX)) {
      this.#runs.shift();
    }
  }

  clear(): void {
    this.#runs = [];
  }
}
