/**
 * Frees WAL segment files that are no longer needed. All Raft groups share the segments, so a segment is freed only
 * when all of this holds for every group: a durable checkpoint covers its entries, no follower needs them, it has no
 * live (still referenced) message bodies, no checkpoint manifest references it, and compaction is not reading it.
 * As soon as the first two conditions hold, the segment is detached from the Raft logs, and a restart does not read it.
 *
 * A segment that is less than half live is compacted, unless its live data is still shrinking quickly. Without that
 * exception, a queue that is drained in order would have half of its bodies copied just before they are released.
 * While disk space is low, compaction-planner.ts decides instead.
 *
 * The padding of small writes counts as garbage. A retired segment is compacted however much is live, and one with a
 * corrupt header is not retained for followers either.
 */
import type { GroupId } from "@kqueuey/base";
import type { GroupEngine } from "../group/group-engine.ts";
import type { SegmentId, SegmentInfo, Wal } from "../wal/types.ts";
import { type CompactionCandidate, compactSparsest } from "./compaction-planner.ts";
import type { SpaceMeter } from "./space-meter.ts";

const CHECK_INTERVAL_MS = 100;
/** A segment is stable if its live bytes shrink by at most this fraction of its data during the observation. */
const STABLE_FRACTION: number = 1 / 32;

type Segments = Pick<
  Wal,
  "coveredSegments" | "segments" | "reclaim" | "detach" | "space" | "surrenderSegment"
>;
type Meter = Pick<SpaceMeter, "room" | "isExhausted" | "compactionBytes">;
type SegmentUser = Pick<
  GroupEngine,
  | "mayRelease"
  | "release"
  | "usesOf"
  | "compact"
  | "forgetSegment"
  | "isCompacting"
  | "idleBodySegments"
>;

interface SegmentUses extends CompactionCandidate {
  readonly bodyEntries: number;
}

/** The latest observation of a segment that is less than half live. */
interface Observation {
  readonly liveBytes: number;
  readonly atMs: number;
  /** True if the live bytes barely shrank since the previous observation. */
  readonly isStable: boolean;
}

/** Periodically frees or compacts the WAL segments that checkpoints cover. */
export class Reclaimer {
  readonly #wal: Segments;
  readonly #groups: ReadonlyMap<GroupId, SegmentUser>;
  readonly #observationMs: number;
  readonly #meter: Meter;
  readonly #sparse = new Map<SegmentId, Observation>();
  #nextCheckMs = 0;

  /** `observationMs` is how long a sparse segment is observed before it is compacted. */
  constructor(
    wal: Segments,
    groups: ReadonlyMap<GroupId, SegmentUser>,
    observationMs: number,
    meter: Meter,
  ) {
    this.#meter = meter;
    this.#wal = wal;
    this.#groups = groups;
    this.#observationMs = observationMs;
  }

  tick(nowMs: number): void {
    if (nowMs < this.#nextCheckMs) return;
    this.#nextCheckMs = nowMs + CHECK_INTERVAL_MS;
    const covered = new Set(this.#wal.coveredSegments());
    const isLow = this.#meter.room !== undefined;
    if (covered.size === 0 && !isLow) return;
    const candidates: CompactionCandidate[] = [];
    const segments = this.#wal.segments().filter((segment) => covered.has(segment.id));
    let retainedBytes = 0;
    for (const segment of segments) retainedBytes += segment.dataBytes;
    for (const segment of segments) {
      const uses = this.#releaseFromLogs(segment, retainedBytes)
        ? this.#usesOf(segment)
        : undefined;
      retainedBytes -= segment.dataBytes;
      if (uses === undefined) continue;
      const { bodyEntries } = uses;
      if (bodyEntries === 0) this.#reclaim(segment.id);
      else if (isLow) candidates.push(uses);
      else if (
        segment.isRetired ||
        (uses.liveBytes * 2 < segment.bytes && this.#isStable(segment, uses.liveBytes, nowMs))
      )
        for (const group of uses.groups) group.compact(segment.id);
    }
    if (isLow) this.#compactOne(candidates);
  }

  #compactOne(candidates: CompactionCandidate[]): void {
    for (const engine of this.#groups.values()) {
      if (engine.isCompacting) return;
      for (const segment of engine.idleBodySegments())
        candidates.push({ groups: [engine], ...segment });
    }
    compactSparsest(candidates, this.#meter, this.#wal);
  }

  /**
   * Removes the segment's entries from every group's log, if all groups allow it. `retainedBytes` is the size of this
   * segment and of all later segments that checkpoints cover.
   */
  #releaseFromLogs(segment: SegmentInfo, retainedBytes: number): boolean {
    const cost = segment.isCorrupt ? Number.POSITIVE_INFINITY : retainedBytes;
    let isReleasable = true;
    for (const [group, last] of segment.lastIndexes) {
      const engine = this.#groups.get(group);
      if (engine?.mayRelease(last, cost) !== true) isReleasable = false;
    }
    if (!isReleasable) return false;
    for (const [group, last] of segment.lastIndexes) this.#groups.get(group)?.release(last);
    this.#wal.detach(segment.id);
    return true;
  }

  /** Adds up the uses of a segment. Returns undefined while some group must keep it as it is. */
  #usesOf({ id, bytes }: SegmentInfo): SegmentUses | undefined {
    const groups: SegmentUser[] = [];
    let bodyEntries = 0;
    let liveBytes = 0;
    for (const engine of this.#groups.values()) {
      const uses = engine.usesOf(id);
      if (uses === undefined) return undefined;
      if (uses.bodyEntries > 0) groups.push(engine);
      bodyEntries += uses.bodyEntries;
      liveBytes += uses.liveBytes;
    }
    return { ref: id, bytes, bodyEntries, liveBytes, groups };
  }

  /** Whether the live data of a mostly unused segment has stopped shrinking. */
  #isStable(segment: SegmentInfo, liveBytes: number, nowMs: number): boolean {
    if (this.#observationMs === 0) return true;
    const seen = this.#sparse.get(segment.id);
    if (seen !== undefined && (seen.isStable || nowMs - seen.atMs < this.#observationMs))
      return seen.isStable;
    const lost = (seen?.liveBytes ?? Number.POSITIVE_INFINITY) - liveBytes;
    const isStable = lost <= segment.dataBytes * STABLE_FRACTION;
    this.#sparse.set(segment.id, { liveBytes, atMs: nowMs, isStable });
    return isStable;
  }

  #reclaim(segment: SegmentId): void {
    this.#sparse.delete(segment);
    this.#wal.reclaim(segment);
    for (const engine of this.#groups.values()) engine.forgetSegment(segment);
  }
}
