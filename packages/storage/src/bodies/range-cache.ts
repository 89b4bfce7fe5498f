/**
 * Caches a few MiB of recently read segment ranges. Most queues are consumed in log order, so the next read usually
 * follows the previous one. Cached bytes change on disk only through repair, which clears the whole cache. Segment
 * numbers are never reused, so nothing else can make a range stale.
 */
import { BlockTable, decodeBlockTable } from "./body-block.ts";
import { findCorruptRecords, type VerifyDeps } from "./corruption-locator.ts";
import type { EntryLocation } from "./entry-map.ts";
import type { VerifiedRead } from "./record-finder.ts";
import { isBodySegment, type SegmentRef } from "./segment-ledger.ts";

/** A contiguous range of one segment, held in memory. */
export class CachedRange {
  readonly segment: SegmentRef;
  readonly start: number;
  readonly bytes: Uint8Array;
  /** Verification results, by entry position. */
  #checked: Map<number, VerifiedRead> | undefined;

  constructor(segment: SegmentRef, start: number, bytes: Uint8Array) {
    this.segment = segment;
    this.start = start;
    this.bytes = bytes;
  }

  covers(segment: SegmentRef, start: number, end: number): boolean {
    const inside = start >= this.start && end <= this.start + this.bytes.length;
    return this.segment === segment && inside;
  }

  /** Returns the verified data at a location that the range covers. Each entry is checksummed only once. */
  take(location: EntryLocation, verify: (bytes: Uint8Array) => VerifiedRead): VerifiedRead {
    this.#checked ??= new Map();
    const known = this.#checked.get(location.position);
    if (known !== undefined) return known;
    const from = location.position - this.start;
    const read = verify(this.bytes.subarray(from, from + location.length));
    this.#checked.set(location.position, read);
    return read;
  }
}

const NONE: ReadonlySet<number> = new Set();

/** Verifies the bytes that were read at a location, and locates any corruption in them. */
export function verifyRead(
  deps: VerifyDeps,
  location: EntryLocation,
  bytes: Uint8Array,
  actualCrc: number = deps.crc32(bytes),
): VerifiedRead {
  const decoded = isBodySegment(location.segment) ? decodeBlockTable(bytes, deps.crc32) : undefined;
  const table = decoded instanceof BlockTable ? decoded : undefined;
  if (actualCrc === location.crc) return intactRead(bytes, table);
  const corrupt = findCorruptRecords(deps, location, bytes);
  return { bytes, isIntact: false, corrupt, table, verifiedBatches: new Set() };
}

/** Describes data that matches its entry's checksum. Its records still have to be verified. */
export function intactRead(bytes: Uint8Array, table?: BlockTable): VerifiedRead {
  return { bytes, isIntact: true, corrupt: NONE, table, verifiedBatches: new Set() };
}

/** Maximum number of cached ranges, and their total size. The newest range is kept even if it is larger. */
const RANGES_MAX = 16;
const BYTES_MAX = 8 * 1024 * 1024;
/** Maximum size of a merged read or a read-ahead. */
export const RANGE_BYTES_MAX: number = 256 * 1024;
/** A read that starts within this distance after a cached range counts as sequential. */
const SEQUENTIAL_GAP = 64 * 1024;

/** A small first-in, first-out cache of segment ranges. */
export class RangeCache {
  /** Most recently read last. */
  #ranges: CachedRange[] = [];

  get bytes(): number {
    return this.#ranges.reduce((sum, range) => sum + range.bytes.length, 0);
  }

  /** Returns a cached range that covers the segment from `start` to `end`, if there is one. */
  find(segment: SegmentRef, start: number, end: number): CachedRange | undefined {
    return this.#ranges.findLast((range) => range.covers(segment, start, end));
  }

  /** Whether a read at `position` continues an earlier read. */
  isSequential(segment: SegmentRef, position: number): boolean {
    return this.#ranges.some((range) => {
      const end = range.start + range.bytes.length;
      const near = position >= range.start && position <= end + SEQUENTIAL_GAP;
      return range.segment === segment && near;
    });
  }

  add(range: CachedRange): void {
    this.#ranges.push(range);
    while (
      this.#ranges.length > RANGES_MAX ||
      (this.#ranges.length > 1 && this.bytes > BYTES_MAX)
    ) {
      this.#ranges.shift();
    }
  }

  clear(): void {
    this.#ranges = [];
  }
}
