/**
 * Public types of the write-ahead log (WAL). A node has one WAL, shared by all of its Raft groups.
 *
 * - Appends become durable in the order in which they were made. Appends that arrive while a write is in flight are
 *   batched into the next write, which is called a write group.
 * - Message bodies stay where the WAL wrote them, so a completed append reports the location of each entry's data.
 * - The caller reclaims a segment file when it needs neither the segment's entries nor its bodies.
 * - A failed write or fsync is fatal: every pending append fails, nothing is retried, and the process stops.
 */
import type {
  Crc32,
  GroupId,
  LogIndex,
  MonotonicMs,
  NewerFormat,
  Random,
  Term,
} from "@kqueuey/base";
import type { Entry, HardState } from "@kqueuey/raft";
import type { Disk, DiskError } from "../io/disk.ts";
import type { Placements, SegmentId } from "./placements.ts";

export type { SegmentId } from "./placements.ts";

/** Dependencies of the WAL. */
export interface WalDeps {
  /** Free bytes that new segments must leave, because the reserve file is missing and will need them. */
  readonly reserveDeficitBytes?: (() => number) | undefined;
  readonly disk: Disk;
  readonly crc32: Crc32;
  /** Salts segments, so that a message body cannot be mistaken for a write group. */
  readonly random: Random;
  /** Called once when the WAL fails, either before or after the pending appends are failed. */
  readonly failed?: (failure: WalFailure) => void;
}

/** Settings of the WAL. */
export interface WalConfig {
  /** The WAL's directory within the data directory. Default "wal". */
  readonly directory: string;
  /** Length of a new segment file, a multiple of 4 KiB, 64 KiB … 1 GiB. Default 64 MiB. */
  readonly segmentBytes: number;
  /** Number of segments that are preallocated. Default 3. */
  readonly aheadSegments: number;
  /** A new WAL preallocates only one segment until this fraction of its first segment is written. Default 0.25. */
  readonly preallocateAfter: number;
  /** Number of additional reclaimed segments that are kept for reuse. Any others are deleted. Default 2. */
  readonly spareSegments: number;
  /** Size limit of a write group. Only its first entry may exceed it. Default 4 MiB. */
  readonly groupBytesMax: number;
  /** `append` returns "full" while at least this many bytes are queued. Default 64 MiB. */
  readonly queuedBytesMax: number;
  /**
   * After this much idle time, an empty write group is written. It proves to recovery that the previous write group was
   * durable. Default 50.
   */
  readonly idleMs: number;
  /** Delay before segment allocation is retried on a full disk. Default 1,000. */
  readonly spaceRetryMs: number;
  /** `dsync`: one O_DSYNC write per write group. `fdatasync`: a write, then an fsync. Measured at startup. */
  readonly syncMode: SyncMode;
  /** Maximum number of open segment files, excluding the active one. Default 64. */
  readonly openFilesMax: number;
  /** If true, recovery also reads and verifies the detached segments. */
  readonly verifiesDetached?: boolean;
}

/** How a write group is made durable. */
export type SyncMode = "dsync" | "fdatasync";

/** A position in a Raft log: an entry's index and term. */
export interface LogPoint {
  readonly index: LogIndex;
  readonly term: Term;
}

/** A run of entries with the same term. It extends from `from` to the start of the next run. */
export interface TermRun {
  readonly from: LogIndex;
  readonly term: Term;
}

/** Records an installed snapshot: the group's state is in `directory`, and its log starts after this point. */
export interface SnapshotMarker extends LogPoint {
  /** Path relative to the data directory, up to 1,024 bytes of UTF-8. */
  readonly directory: string;
}

/** Changes to one Raft group, made durable in the order of the fields. Omitted fields change nothing. */
export interface WalAppend {
  readonly hardState?: HardState | undefined;
  /** Empties the log and restarts it after this snapshot, whose directory must be complete and fsynced. */
  readonly snapshotMarker?: SnapshotMarker | undefined;
  /** Empties the log and restarts it after this point, without a snapshot directory. */
  readonly resetTo?: LogPoint | undefined;
  /** Removes the entries from this index on. */
  readonly truncateFrom?: LogIndex | undefined;
  /** Computes the CRC-32 of an entry's data instead of the WAL, for a caller that needs its intermediate values. */
  readonly checksumOf?: ((entry: Entry) => number) | undefined;
  /**
   * Consecutive entries that continue the log. If the first index is already in the log, the log is truncated from
   * there. The data is written by reference and must not change until the append completes. One entry's data may be at
   * most half a segment.
   */
  readonly entries?: readonly Entry[] | undefined;
  /** Discards everything about the group, including its hard state. A later append starts a new log. */
  readonly drop?: boolean | undefined;
  /**
   * If the append would have to wait for disk space, it and all later queued appends fail with `no-space`, possibly
   * synchronously. For callers that cannot call `tick`.
   */
  readonly failsWhenFull?: boolean | undefined;
}

/** The result of a completed append. */
export interface WalAppended {
  /** The locations of the appended entries' data, in entry order. */
  readonly placements: Placements;
}

/** Why a WAL operation failed. */
export interface WalFailure {
  /**
   * - `io`: a write, fsync or other request failed. The WAL is unusable and the process must stop.
   * - `no-space`: `openWal` could not allocate even one segment, or an append with `failsWhenFull` did not fit.
   * - `closed`: the WAL was closed before the append was written.
   */
  readonly code: "io" | "no-space" | "closed";
  readonly message: string;
  readonly cause?: DiskError;
}

/** The value of a successful WAL operation, or its failure. */
export type WalResult<T> =
  { readonly ok: true; readonly value: T } | { readonly ok: false; readonly failure: WalFailure };

/** Completion callback of a WAL operation. */
export type WalDone<T> = (result: WalResult<T>) => void;

/** Whether an append was queued. `full`: the queue is at its limit. `failed`: the WAL has failed or is closed. */
export type WalAdmission = "accepted" | "full" | "failed";

/** Describes a segment and its contents. */
export interface SegmentInfo {
  readonly id: SegmentId;
  /** `active` is being written, `sealed` is read-only, and `reclaiming` is waiting for its readers to finish. */
  readonly state: "active" | "sealed" | "reclaiming";
  /** Length of the file in bytes. */
  readonly bytes: number;
  /** Bytes of entry data written into it, truncated ones included. */
  readonly dataBytes: number;
  /** Number of pins that keep the segment's file in place. */
  readonly pins: number;
  /** The number of its last durable write group, or 0 if it has none. */
  readonly lastGroup: number;
  /** True once recovery skips the segment (see `Wal.detach`). */
  readonly isDetached: boolean;
  /** See `Wal.retire`. */
  readonly isRetired: boolean;
  /** True if recovery could not read the segment. */
  readonly isCorrupt: boolean;
  /** For each Raft group, the highest index in this segment that is still part of the group's log. */
  readonly lastIndexes: ReadonlyMap<GroupId, LogIndex>;
}

/** Statistics of the WAL. */
export interface WalStats {
  readonly state: "open" | "failed" | "closed";
  /**
   * `full` means that a segment could not be allocated. The WAL continues with the segments that it has, and the caller
   * should accept only operations that shrink the data. The condition clears when space is available.
   */
  readonly space: "ample" | "full";
  /** Bytes of appends that are accepted and not yet durable. */
  readonly queuedBytes: number;
  /** Write groups written since the WAL was opened, and the bytes of entry data in them. */
  readonly groupsWritten: number;
  readonly dataBytesWritten: number;
  /** Bytes sent to the disk, padding included. */
  readonly bytesWritten: number;
  readonly syncs: number;
  readonly segments: number;
  readonly aheadSegments: number;
  /** Bytes of all segment files, including preallocated ones. */
  readonly diskBytes: number;
  /** When the write in flight started, on the clock of `tick`. Undefined when idle. */
  readonly writingSinceMs: MonotonicMs | undefined;
}

/** The disk space of the WAL, in bytes. */
export interface WalSpace {
  readonly segmentBytes: number;
  /** The size of all files. */
  readonly fileBytes: number;
  /** The part of `fileBytes` that is neither written nor needed for the queued appends. */
  readonly unwrittenBytes: number;
  /** The part of `unwrittenBytes` that `surrenderSegment` can give back. */
  readonly spareBytes: number;
  /** The written part of the active segment that holds no entry data. */
  readonly paddingBytes: number;
}

/** A byte position within a segment. */
export interface SegmentPosition {
  readonly segment: SegmentId;
  readonly position: number;
}

/** A range of one segment's bytes. */
export interface SegmentRange extends SegmentPosition {
  readonly length: number;
}

/** An open write-ahead log. */
export interface Wal {
  /** Queues an append. If it is accepted, `done` is called once, asynchronously and in append order. */
  append(group: GroupId, request: WalAppend, done: WalDone<WalAppended>): WalAdmission;
  /** Confirms the last write of an idle WAL and retries allocation on a full disk. Call it every 10 to 100 ms. */
  tick(nowMs: MonotonicMs): void;
  /** Advances the clock between ticks, so that an idle period counts from the end of the last append. */
  setTime(nowMs: MonotonicMs): void;

  /** Reads bytes that were reported durable, pinning the segment meanwhile. The segment must not be reclaimed. */
  read(range: SegmentRange, done: WalDone<Uint8Array>): void;
  /**
   * Overwrites corrupt bytes in place. `bytes` must be exactly what was originally written there. Does nothing if the
   * segment has been reclaimed or the WAL is closed.
   */
  repair(location: SegmentPosition, bytes: Uint8Array, done: WalDone<undefined>): void;
  /** Keeps a segment's file until `unpin`. The segment must not have been reclaimed. */
  pin(segment: SegmentId): void;
  unpin(segment: SegmentId): void;
  /** Whether the segment exists and has not been passed to `reclaim`. */
  has(segment: SegmentId): boolean;

  /** Lists the segments in use, ascending. A reclaimed segment is listed until its file has been freed. */
  segments(): readonly SegmentInfo[];
  /** Records that a durable checkpoint covers `group` up to `index`. A lower index is ignored. */
  cover(group: GroupId, index: LogIndex): void;
  /** Lists the sealed segments whose entries are all covered by checkpoints. They may still hold live bodies. */
  coveredSegments(): readonly SegmentId[];
  /**
   * Frees a sealed segment. From now on only holders of a pin may read it. Each group's log then starts after its last
   * entry in the segment, so Raft must have compacted that far.
   */
  reclaim(segment: SegmentId): void;
  /**
   * Removes a sealed segment from the Raft logs as `reclaim` does, but keeps it readable. Once a later write group has
   * recorded this, recovery skips the segment, so durable checkpoints must have the locations of all its live bodies.
   */
  detach(segment: SegmentId): void;
  /** Marks a segment to be detached, compacted and reclaimed. An active one is sealed as soon as another is ready. */
  retire(segment: SegmentId, cause: RetirementCause): void;

  /**
   * While erasing, the files that exist now are deleted when they are reclaimed, instead of being recycled. Returns the
   * highest id that such a file can have.
   */
  setErasing(isErasing: boolean): number;

  /**
   * The point after which the group's log starts, initially (0, 0). Older entries may remain on disk because their
   * message bodies are still needed.
   */
  compacted(group: GroupId): LogPoint;
  /** Whether the disk is too full for another segment. Cheap enough for every loop iteration, unlike `stats`. */
  readonly isFull: boolean;
  /** When `tick` must confirm the last write group, or infinity if that is not needed or a write is in flight. */
  readonly confirmDueMs: number;
  /** The bytes that have become durable since the last `tick`. */
  readonly bytesSinceTick: number;
  /**
   * Bytes of entries that are guaranteed to fit, after the queued appends, without allocating a segment. A few blocks
   * are set aside for votes and a snapshot marker; the result is negative once those are in use.
   */
  headroomBytes(): number;
  /** Reports that the group's queued appends hold up a snapshot that frees so many bytes. See reserved-blocks.ts. */
  expedite(group: GroupId, freedBytes: number): void;
  /** Returns the sizes from which the node derives how much more it can store. */
  space(): WalSpace;
  /** Gives the space of one preallocated segment back to the file system, if the WAL can continue without it. */
  surrenderSegment(): void;
  stats(): WalStats;
  /** Finishes the accepted appends, then closes every file. Later appends fail. */
  close(done: WalDone<undefined>): void;
}

/** A run of consecutive entries whose data is in the WAL. A group's runs ascend and do not overlap. */
export interface PlacementRun {
  readonly from: LogIndex;
  readonly placements: Placements;
}

/** The state of one Raft group that was recovered from the WAL. */
export interface RecoveredGroup {
  readonly group: GroupId;
  /** The latest hard state, or undefined if none was ever written. */
  readonly hardState: HardState | undefined;
  /** The newest installed snapshot, if any. */
  readonly snapshotMarker: SnapshotMarker | undefined;
  /** The log starts after this point. */
  readonly compacted: LogPoint;
  /** Equal to `compacted` when the log is empty. */
  readonly last: LogPoint;
  /** Runs covering `compacted.index + 1 … last.index`, ascending; empty for an empty log. */
  readonly termRuns: readonly TermRun[];
  /**
   * The locations of all entries that have data in a segment that was read, except those from before an installed
   * snapshot. At or below `compacted`, a placement is meaningful only if the state still references the entry and no
   * body segment holds it. Otherwise it may belong to an older, overwritten entry with the same index.
   */
  readonly placements: readonly PlacementRun[];
  /** The entries in `placements` whose data is corrupt, ascending. Their location, length and checksum are intact. */
  readonly corruptEntries: readonly LogIndex[];
}

/** The result of WAL recovery. */
export interface WalRecovered {
  readonly groups: ReadonlyMap<GroupId, RecoveredGroup>;
  /** True if no record was ever written for any group. */
  readonly fresh: boolean;
  /** True if recovery truncated a torn write. None of it had been reported durable. */
  readonly tornTail: boolean;
}

/** The location of corruption in the WAL. */
export interface WalCorruption {
  readonly segment: SegmentId;
  readonly position: number;
  /** What was expected and what was found, for the log output. */
  readonly message: string;
}

/**
 * The result of `openWal`:
 * - `open`: the WAL is usable, and everything that it recovered is durable.
 * - `damaged`: the WAL is corrupt, and nothing on disk was modified. `recovered` holds what precedes the corruption.
 *   Its hard state may be stale, so the node must not vote on that basis. Call `quarantineWal`, then reopen in
 *   probation.
 * - `newer-format`: a newer version wrote the WAL. Nothing was modified.
 * - `failed`: an I/O error or a full disk prevented opening.
 */
export type OpenWalResult =
  | { readonly kind: "open"; readonly wal: Wal; readonly recovered: WalRecovered }
  | {
      readonly kind: "damaged";
      readonly corruption: WalCorruption;
      readonly recovered: WalRecovered;
    }
  | { readonly kind: "newer-format"; readonly newer: NewerFormat }
  | { readonly kind: "failed"; readonly failure: WalFailure };

/** Renames a corrupt WAL's directory to `<directory>.damaged-N`, so that a new WAL can be created. */
export type QuarantineWal = (
  deps: WalDeps,
  config: Partial<WalConfig>,
  done: WalDone<undefined>,
) => void;

/** A segment is retired because it has a corrupt write group, or because it may hold bodies that must be erased. */
export type RetirementCause = "corruption" | "age";
