/**
 * Chooses what to compact while disk space is low. A compaction takes space before it frees any, and several that are
 * half finished could take all of it. The planner therefore works on one file at a time, starts with the file that has
 * the least live data, and first makes sure that the copies fit. It takes that space from the WAL if necessary, because
 * the WAL keeps reclaimed segments for itself.
 */
import type { SegmentRef } from "../bodies/segment-ledger.ts";
import type { Wal } from "../wal/types.ts";
import type { SpaceMeter } from "./space-meter.ts";

/** A file is compacted if less than this part of it is live. */
const LIVE_MAX = 1 / 2;
/** The same on a full disk, where the messages of a queue without workers can keep every file more than half live. */
const EXHAUSTED_LIVE_MAX = 7 / 8;

/** A WAL segment or body segment that nothing but its live bodies keeps on the disk. */
export interface CompactionCandidate {
  readonly ref: SegmentRef;
  /** The size of the file, including the padding of small writes. */
  readonly bytes: number;
  readonly liveBytes: number;
  /** The groups that have bodies in the file. */
  readonly groups: readonly { compact(ref: SegmentRef): boolean }[];
}

/** Starts the most rewarding compaction, or makes space for it. No other compaction may be in progress. */
export function compactSparsest(
  candidates: readonly CompactionCandidate[],
  meter: Pick<SpaceMeter, "isExhausted" | "compactionBytes">,
  wal: Pick<Wal, "space" | "surrenderSegment">,
): void {
  const { compactionBytes } = meter;
  const obtainableBytes = compactionBytes + wal.space().spareBytes;
  let least = meter.isExhausted ? EXHAUSTED_LIVE_MAX : LIVE_MAX;
  let best: CompactionCandidate | undefined;
  for (const candidate of candidates) {
    const live = candidate.liveBytes / candidate.bytes;
    if (live >= least || candidate.liveBytes > obtainableBytes) continue;
    least = live;
    best = candidate;
  }
  if (best === undefined) return;
  if (best.liveBytes > compactionBytes) wal.surrenderSegment();
  else for (const group of best.groups) group.compact(best.ref);
}
