/**
 * Counts how much data is still needed in each segment (a WAL file or a file of compacted message bodies). The store
 * uses these counts to decide which segments to compact and which to reclaim.
 */
import { assert } from "@kqueuey/base";

/**
 * Identifies a segment in the entry map: a WAL segment by its id, a body segment by its id plus 2^32. Both kinds of id
 * are 1 … 2^32 - 1.
 */
export type SegmentRef = number;

/** The pseudo-segment of an entry that is not durable yet and exists only in the entry cache. */
export const IN_MEMORY: SegmentRef = 0;

const BODY_BASE = 0x1_0000_0000;

/** Returns the reference to the body segment with this id. */
export function bodySegmentRef(id: number): SegmentRef {
  return BODY_BASE + id;
}

/** Whether the reference names a body segment instead of a WAL segment. */
export function isBodySegment(ref: SegmentRef): boolean {
  return ref >= BODY_BASE;
}

/** Returns the id of the WAL segment or body segment, 1 … 2^32 - 1. */
export function segmentNumber(ref: SegmentRef): number {
  return ref >= BODY_BASE ? ref - BODY_BASE : ref;
}

/** The referenced data in one segment. */
export interface SegmentUse {
  /** Entries whose bodies the newest durable checkpoint or the state machine may refer to. */
  bodyEntries: number;
  /** Estimated live bytes: each entry's length times the fraction of its bodies that are live. */
  liveBytes: number;
  /** The lowest and highest chunk of the entry map that has had an entry in the segment. */
  firstChunk: number;
  lastChunk: number;
}

/** Usage per segment. A segment that nothing references has no row. */
export class SegmentLedger {
  readonly #uses = new Map<SegmentRef, SegmentUse>();
  #allLiveBytes = 0;

  /** Adjusts a segment's usage by an entry of the given chunk, creating or deleting its row as needed. */
  add(ref: SegmentRef, bodyEntries: number, liveBytes: number, chunk: number): void {
    let use = this.#uses.get(ref);
    if (use === undefined) {
      use = { bodyEntries: 0, liveBytes: 0, firstChunk: chunk, lastChunk: chunk };
      this.#uses.set(ref, use);
    }
    if (chunk < use.firstChunk) use.firstChunk = chunk;
    if (chunk > use.lastChunk) use.lastChunk = chunk;
    use.bodyEntries += bodyEntries;
    use.liveBytes += liveBytes;
    this.#allLiveBytes += liveBytes;
    assert(use.bodyEntries >= 0 && use.liveBytes >= 0, "a segment's counts are never negative");
    if (use.bodyEntries === 0) {
      assert(use.liveBytes === 0, "a segment without entries has no live bytes");
      this.#uses.delete(ref);
    }
  }

  useOf(ref: SegmentRef): Readonly<SegmentUse> | undefined {
    return this.#uses.get(ref);
  }

  bodyEntries(ref: SegmentRef): number {
    return this.#uses.get(ref)?.bodyEntries ?? 0;
  }

  liveBytes(ref: SegmentRef): number {
    return this.#uses.get(ref)?.liveBytes ?? 0;
  }

  /** Total live bytes of all segments. */
  get allLiveBytes(): number {
    return this.#allLiveBytes;
  }

  /** Segments that something refers to. */
  refs(): IterableIterator<SegmentRef> {
    return this.#uses.keys();
  }
}
