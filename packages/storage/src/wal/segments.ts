/**
 * The table of WAL segments in use: what each holds of each Raft log, and how many readers pin it. The writer and
 * recovery maintain the same table, so the set of reclaimable segments is the same before and after a restart.
 */
import { assert, type GroupId, type LogIndex, logIndex, must } from "@kqueuey/base";
import type { RetirementCause, SegmentId, SegmentInfo } from "./types.ts";

/** The state of one segment. Only the table's owner modifies it. */
export class Segment {
  readonly id: SegmentId;
  /** Length of the file. */
  readonly bytes: number;
  state: SegmentInfo["state"] = "active";
  /** The number of the segment's last write group, or 0 if it has none. */
  lastGroup = 0;
  dataBytes = 0;
  pins = 0;
  /** True once the segment is recorded as holding no part of any Raft log. */
  isDetached = false;
  isRetired = false;
  isCorrupt = false;
  /** For each Raft group, the highest index in this segment that is still part of the group's log. */
  readonly lastIndexes: Map<GroupId, LogIndex> = new Map();

  constructor(id: SegmentId, bytes: number) {
    this.id = id;
    this.bytes = bytes;
  }

  retire(cause: RetirementCause): void {
    this.isRetired = true;
    this.isCorrupt ||= cause === "corruption";
  }

  info(): SegmentInfo {
    return {
      id: this.id,
      state: this.state,
      bytes: this.bytes,
      dataBytes: this.dataBytes,
      pins: this.pins,
      lastGroup: this.lastGroup,
      isDetached: this.isDetached,
      isRetired: this.isRetired,
      isCorrupt: this.isCorrupt,
      lastIndexes: new Map(this.lastIndexes),
    };
  }
}

/** The segments in use, by id. */
export class SegmentTable {
  /** Ascending by id, since ids only grow. */
  readonly #segments = new Map<SegmentId, Segment>();
  #newestId = 0;

  get count(): number {
    return this.#segments.size;
  }

  get bytes(): number {
    let bytes = 0;
    for (const segment of this.#segments.values()) bytes += segment.bytes;
    return bytes;
  }

  values(): IterableIterator<Segment> {
    return this.#segments.values();
  }

  find(id: SegmentId): Segment | undefined {
    return this.#segments.get(id);
  }

  get(id: SegmentId): Segment {
    return must(this.#segments.get(id), "the segment is not in use");
  }

  add(segment: Segment): void {
    assert(this.#newestId < segment.id, "segment ids only grow");
    this.#newestId = segment.id;
    this.#segments.set(segment.id, segment);
  }

  remove(id: SegmentId): void {
    assert(this.#segments.delete(id), "the segment is not in use");
  }

  /** Returns the sealed segments that have no entry above the index in `covered` for its group. */
  coveredBy(covered: ReadonlyMap<GroupId, LogIndex>): SegmentId[] {
    const ids: SegmentId[] = [];
    for (const { id, state, lastIndexes } of this.#segments.values()) {
      if (state !== "sealed") continue;
      if ([...lastIndexes].every(([group, last]) => last <= (covered.get(group) ?? 0)))
        ids.push(id);
    }
    return ids;
  }

  /** Whether a sealed segment has an entry of `group` above `index`. */
  isSealedAbove(group: GroupId, index: number): boolean {
    for (const { state, lastIndexes } of this.#segments.values())
      if (state === "sealed" && (lastIndexes.get(group) ?? 0) > index) return true;
    return false;
  }

  /** Records that the entries of `group` from `from` on were truncated. */
  truncate(group: GroupId, from: number): void {
    for (const { lastIndexes } of this.#segments.values()) {
      const last = lastIndexes.get(group);
      if (last === undefined || last < from) continue;
      // Entry `from - 1` may be in another segment. This bound is then too high, which only delays reclaiming.
      if (from > 1) lastIndexes.set(group, logIndex(from - 1));
      else lastIndexes.delete(group);
    }
  }

  /** Records that no entry written so far is part of the group's log any more. */
  reset(group: GroupId): void {
    for (const { lastIndexes } of this.#segments.values()) lastIndexes.delete(group);
  }
}

/** Returns the path of a segment's file. */
export function segmentPath(directory: string, id: SegmentId): string {
  return `${directory}/${String(id).padStart(10, "0")}${SEGMENT_SUFFIX}`;
}

/** Parses a segment id from a file name, or returns undefined if the name is not a segment's. */
export function segmentOfName(name: string): SegmentId | undefined {
  if (!/^\d{10}\.seg$/.test(name)) return undefined;
  const id = Number(name.slice(0, 10));
  return id > 0 && id <= SEGMENT_ID_MAX ? (id as SegmentId) : undefined;
}

/** The next segment's id. */
export function nextSegment(id: number): SegmentId {
  assert(id < SEGMENT_ID_MAX, "segment ids are exhausted");
  return (id + 1) as SegmentId;
}

const SEGMENT_SUFFIX = ".seg";
const SEGMENT_ID_MAX = 0xffff_ffff;
