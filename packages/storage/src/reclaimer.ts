/**
 * Reclaims WAL segments. All groups share them, so a segment is freed only when this holds for every group: a durable
 * checkpoint covers its entries, no follower needs them, it has no live bodies, no manifest references it, and
 * compaction is not reading it.
 *
 * A segment that is less than half live is compacted, unless it is emptying by itself. Otherwise a queue that is
 * drained in order would have half of its bodies copied just before they die.
 */
import type { GroupId } from "@kqueuey/base";
import type { GroupEngine } from "./group-engine.ts";
import type { SegmentId, SegmentInfo, Wal } from "./wal/types.ts";

const LOOK_EVERY_MS = 100;
/** A segment is stable if its live bytes shrink by at most this fraction of its data during the observation. */
const LASTING_PART: number = 1 / 32;

interface Segments extends Pick<Wal, "coveredSegments" | "segments" | "reclaim"> {
  readonly isFull: boolean;
}
type Tenant = Pick<GroupEngine, "mayRelease" | "release" | "usesOf" | "compact" | "forgetSegment">;

/** The latest observation of a sparse segment. */
interface Sparse {
  readonly liveBytes: number;
  readonly atMs: number;
  /** True if the live bytes barely shrank since the previous observation. */
  readonly lasts: boolean;
}

/** Periodically frees or compacts the WAL segments that checkpoints cover. */
export class Reclaimer {
  readonly #wal: Segments;
  readonly #groups: ReadonlyMap<GroupId, Tenant>;
  readonly #lastsMs: number;
  readonly #sparse = new Map<SegmentId, Sparse>();
  #nextLookMs = 0;

  /** `observationMs` is how long a sparse segment is observed before it is compacted. */
  constructor(wal: Segments, groups: ReadonlyMap<GroupId, Tenant>, lastsMs: number) {
    this.#wal = wal;
    this.#groups = groups;
    this.#lastsMs = lastsMs;
  }

  tick(nowMs: number): void {
    if (nowMs < this.#nextLookMs) return;
    this.#nextLookMs = nowMs + LOOK_EVERY_MS;
    const covered = new Set(this.#wal.coveredSegments());
    if (covered.size === 0) return;
    const segments = this.#wal.segments().filter((segment) => covered.has(segment.id));
    let behind = 0;
    for (const segment of segments) behind += segment.dataBytes;
    for (const segment of segments) {
      if (this.#leavesLog(segment, behind)) this.#reclaimOrCompact(segment, nowMs);
      behind -= segment.dataBytes;
    }
  }

  /**
   * Removes the segment's entries from every group's log if all groups allow it, given the bytes retained from it on.
   */
  #leavesLog(segment: SegmentInfo, behind: number): boolean {
    let leaves = true;
    for (const [group, last] of segment.lastIndexes) {
      const engine = this.#groups.get(group);
      if (engine?.mayRelease(last, behind) !== true) leaves = false;
    }
    if (!leaves) return false;
    for (const [group, last] of segment.lastIndexes) this.#groups.get(group)?.release(last);
    return true;
  }

  #reclaimOrCompact(segment: SegmentInfo, nowMs: number): void {
    let bodyEntries = 0;
    let liveBytes = 0;
    for (const engine of this.#groups.values()) {
      const uses = engine.usesOf(segment.id);
      if (uses === undefined) return;
      bodyEntries += uses.bodyEntries;
      liveBytes += uses.liveBytes;
    }
    if (bodyEntries === 0) this.#giveBack(segment.id);
    else if (liveBytes * 2 < segment.dataBytes && this.#lasts(segment, liveBytes, nowMs)) {
      for (const engine of this.#groups.values()) {
        if ((engine.usesOf(segment.id)?.bodyEntries ?? 0) > 0) engine.compact(segment.id);
      }
    }
  }

  /** Whether a sparse segment's live data is stable. On a full disk there is no time to observe it. */
  #lasts(segment: SegmentInfo, liveBytes: number, nowMs: number): boolean {
    if (this.#lastsMs === 0 || this.#wal.isFull) return true;
    const seen = this.#sparse.get(segment.id);
    if (seen !== undefined && (seen.lasts || nowMs - seen.atMs < this.#lastsMs)) return seen.lasts;
    const lost = (seen?.liveBytes ?? Number.POSITIVE_INFINITY) - liveBytes;
    const lasts = lost <= segment.dataBytes * LASTING_PART;
    this.#sparse.set(segment.id, { liveBytes, atMs: nowMs, lasts });
    return lasts;
  }

  #giveBack(segment: SegmentId): void {
    this.#sparse.delete(segment);
    this.#wal.reclaim(segment);
    for (const engine of this.#groups.values()) engine.forgetSegment(segment);
  }
}
