/**
 * The dependencies and configurable limits of the store that holds one Raft group's log, message bodies and
 * checkpoints.
 */
import type { BufferPool, Crc32, GroupId } from "@kqueuey/base";
import type { Disk } from "../io/disk.ts";
import type { SpaceReserve } from "../io/files.ts";
import type { Pacer } from "../io/pacer.ts";
import type { StoreFailure } from "../io/store-result.ts";
import type { Wal } from "../wal/types.ts";
import type { RepairPeers } from "./repair-peers.ts";
import type { BodyFraming, Digest } from "./store-types.ts";

/** Limits of a group's store. `DEFAULT_LIMITS` has a default for each. */
export interface GroupStoreLimits {
  /**
   * Size of the entry cache, which the groups that this node leads divide evenly. Each entry counts as its data plus
   * 256 bytes. A follower uses a small fraction of this. Default 64 MiB.
   */
  readonly cacheBytesMax: number;
  /**
   * Bytes of entry data below the checkpoint that are retained for followers. Default 256 MiB. Higher limits apply
   * to a follower that catches up by snapshot: see "Log retention" in docs/internals/log.md.
   */
  readonly retainedBytesMax: number;
  /** Rate limit for checkpoints, compaction and snapshot preparation, shared by all groups. Default 64 MiB. */
  readonly backgroundBytesPerSecond: number;
  /** A prepared snapshot is released after it has not been read for this long. Default 60,000. */
  readonly snapshotIdleMs: number;
  /** A body segment is closed once it reaches this size. Default 64 MiB. */
  readonly bodySegmentBytes: number;
  /** Size of the reserve file, which is deleted on a full disk so that space can be reclaimed. Default 16 MiB. */
  readonly reserveBytes: number;
  /**
   * How long a WAL segment that is less than half live is observed before it is compacted. If its live data still
   * shrinks quickly, it may soon be reclaimable without copying. 0 compacts immediately. Default 2,000.
   */
  readonly sparseObservationMs: number;
  /** The time from loading the last group at startup until the first pass of the scrub. Default 10,000. */
  readonly scrubDelayMs: number;
  /** The pause between two passes of the scrub. Default one day. */
  readonly scrubIntervalMs: number;
  /** The time between two passes of erasure. The default of three days leaves four for delays and the pass itself. */
  readonly erasureIntervalMs: number;
}

const MIB = 1024 * 1024;

/** The limits that apply unless the configuration overrides them. */
export const DEFAULT_LIMITS: GroupStoreLimits = {
  cacheBytesMax: 64 * MIB,
  retainedBytesMax: 256 * MIB,
  backgroundBytesPerSecond: 64 * MIB,
  snapshotIdleMs: 60_000,
  bodySegmentBytes: 64 * MIB,
  reserveBytes: 16 * MIB,
  sparseObservationMs: 2_000,
  scrubDelayMs: 10_000,
  scrubIntervalMs: 86_400_000,
  erasureIntervalMs: 3 * 86_400_000,
};

/** Dependencies of a group's store. */
export interface GroupDeps {
  readonly disk: Disk;
  readonly crc32: Crc32;
  readonly digest: Digest;
  readonly buffers?: BufferPool | undefined;
  readonly wal: Wal;
  readonly group: GroupId;
  readonly framing: BodyFraming;
  readonly limits: GroupStoreLimits;
  readonly reserve: SpaceReserve;
  /** The rate limiter for background work, shared by all groups. */
  readonly pacer: Pacer;
  /** The group's other replicas, or undefined if there are none to repair from. */
  readonly peers: RepairPeers | undefined;
  /** Called when this node starts or stops leading the group. */
  readonly leadingChanged?: () => void;
  readonly snapshotInstalled?: () => void;
  /** Called for corruption that the store repairs from memory. */
  readonly rewriting?: (corruption: StoreFailure) => void;
  readonly failed: (failure: StoreFailure) => void;
}
