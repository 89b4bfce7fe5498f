/**
 * The storage interface of one Raft group on one node: its Raft log, the message bodies in it, its checkpoint and its
 * snapshots. The replica uses this interface and nothing below it. A body is *live* while the state machine still
 * references it.
 *
 * The replica must make these calls in order:
 * 1. `loadCheckpoint` into an empty state machine, if a checkpoint exists.
 * 2. `setLive` for every live body, then `finishRestore`.
 * 3. From then on, `bodiesAdded` and later `bodiesReleased` for each body, `checkpoint` periodically, and `pump` in
 *    event-loop iterations that have time to spare.
 */
import type { GroupId, LogIndex, Term } from "@kqueuey/base";
import type { Entry } from "@kqueuey/raft";
import type { Disk } from "../io/disk.ts";
import type { StoreDone } from "../io/store-result.ts";
import type { SnapshotInstaller, SnapshotSender } from "./snapshot-transfer.ts";
import type {
  Appended,
  AppendRequest,
  BodyRef,
  CheckpointMeta,
  CheckpointSource,
  CheckpointUnit,
  GroupRecovered,
  LiveBodies,
  ScrubbedFile,
} from "./store-types.ts";

/** Statistics of a group's store, used for metrics and to decide when to checkpoint. */
export interface GroupStoreStats {
  readonly firstIndex: LogIndex;
  readonly lastIndex: LogIndex;
  readonly durableIndex: LogIndex;
  /** 0 before the first checkpoint. */
  readonly checkpointIndex: LogIndex;
  /** Bytes of entry data above the checkpoint, which a restart would have to replay. */
  readonly uncheckpointedBytes: number;
  /** Number of entries in the entry map, and the memory that the map uses for the live bodies. */
  readonly mapEntries: number;
  readonly mapBytes: number;
  readonly cacheBytes: number;
  readonly liveBodies: number;
  readonly bodySegments: number;
  readonly bodySegmentBytes: number;
  readonly checkpointRunning: boolean;
  /** True while background work is waiting for free disk space. */
  readonly noSpace: boolean;
}

/** Durable storage for one Raft group. */
export interface GroupStore {
  readonly group: GroupId;
  /** The state that was recovered at startup. */
  readonly recovered: GroupRecovered;
  /** The data directory, for files in `replicaFolder`. Its requests fail once the group has been dropped. */
  readonly disk: Disk;

  /**
   * Makes the hard state and entries durable. The store keeps a reference to the entries' data, so the caller must not
   * modify it afterwards. Appends complete in order.
   */
  append(request: AppendRequest, done: StoreDone<Appended>): void;

  /**
   * Reads entries `from … upTo`, limited by `bytesMax` but at least one. Used for lagging followers and for replay
   * after a restart. Returns "compacted" if `from` is before the start of the log. Completes synchronously if the
   * entries are cached.
   */
  readEntries(
    range: { readonly from: LogIndex; readonly upTo: LogIndex; readonly bytesMax: number },
    done: StoreDone<readonly Entry[] | "compacted">,
  ): void;

  /**
   * Reads the body records of `refs`, in order. Data that comes from disk is verified. The records share memory with
   * the log, so the caller must copy or send them and not retain them. If all are cached, the call completes
   * **synchronously**. Corrupt bodies are first repaired from peers; `LOST_BODY` replaces those that no peer has.
   */
  readBodies(refs: readonly BodyRef[], done: StoreDone<readonly Uint8Array[]>): void;
  /** Lists the live bodies that are corrupt locally and that no peer had at the last repair attempt. */
  lostBodies(): readonly BodyRef[];

  /**
   * Sets whether this replica leads. A leader serves bodies, so it caches more recent entries. Cached entries of its
   * own term are returned without checksum verification.
   */
  setLeading(isLeading: boolean, term?: Term): void;

  /**
   * Reports that `count` bodies of `entry` are live (0 … 65,535 in total). Call it after loading a checkpoint and
   * before applying any entry. Repeated calls for one entry add up.
   */
  setLive(entry: LogIndex, count: number): void;
  /** Signals that every live body has been reported. Nothing is reclaimed before this call. Compaction uses `live`. */
  finishRestore(live: LiveBodies): void;
  /** Signals that the checkpoint stays unloaded for now. WAL segments without this group's data are then reclaimed. */
  deferRestore(): void;
  /** Reports that applying `entry` made `count` of its bodies live. Shared ones are further references to them. */
  bodiesAdded(entry: LogIndex, count: number, areShared?: boolean): void;
  /** Reports that `count` bodies of `entry` will never be read again. */
  bodiesReleased(entry: LogIndex, count: number): void;

  /**
   * Starts a checkpoint of the state machine, which has just applied `meta.index`. Returns false if a checkpoint is
   * already running or cannot start now, for example after a full disk. `pump` does the work, and the checkpoint is
   * published only once the log is durable up to `meta.index`.
   */
  checkpoint(
    source: CheckpointSource,
    meta: Pick<CheckpointMeta, "index" | "term" | "membership">,
    done: StoreDone<CheckpointMeta>,
  ): boolean;
  /**
   * Whether a checkpoint at `applied` would free WAL space that would otherwise stay in use for long, or would shorten
   * a restart considerably. The latter does not count if `isFollowerAway`, because that follower might then need a
   * snapshot instead of the log.
   */
  isCheckpointWorthwhile(applied: LogIndex, isFollowerAway?: boolean): boolean;
  /** Registers a function that lists some of the replica's own files for each pass of the scrub. */
  addScrubbedFiles(list: () => readonly ScrubbedFile[]): void;
  /** Writes up to about `bytesMax` bytes of the running checkpoint. Returns true if more work is ready. */
  pump(bytesMax: number): boolean;
  /** The newest durable checkpoint, if any. */
  latestCheckpoint(): CheckpointMeta | undefined;
  /**
   * Passes every unit of the latest checkpoint to `visit`, verified and in no particular order. On failure the caller
   * must discard what it has loaded.
   */
  loadCheckpoint(visit: (unit: CheckpointUnit) => void, done: StoreDone<CheckpointMeta>): void;

  /**
   * Asks the store to retain the log from `index` on for followers, up to the configured byte limit.
   * `fullFollowerIndex` is the first index that followers with a full disk need. The log from there on is retained only
   * while it is smaller than a snapshot. `catchUpIndex` is the first index that followers need which are catching up by
   * snapshot. A higher limit applies to the log from there on, unless disk space is low.
   */
  setNeededFrom(index: LogIndex, fullFollowerIndex?: LogIndex, catchUpIndex?: LogIndex): void;
  /** See `Wal.headroomBytes`. */
  logHeadroomBytes(): number;
  /** The size of the live message bodies, which a snapshot would contain. */
  liveBytes(): number;
  /** The first readable index of the log. When it advances, call `raft.compact` with the index before it. */
  firstIndex(): LogIndex;

  /**
   * Prepares a snapshot of the latest checkpoint and its live bodies, for a follower or a backup. A snapshot that is
   * already prepared is shared, unless it ends before `from`.
   */
  createSnapshot(done: StoreDone<SnapshotSender>, from?: LogIndex): void;
  /** Starts or resumes receiving the snapshot that `manifest` describes. */
  beginInstall(manifest: Uint8Array, done: StoreDone<SnapshotInstaller>): void;

  /**
   * Ends all work until the next start, because the state machine can no longer be trusted. The checkpoint, the log and
   * the bodies stay on disk. WAL segments that hold none of them are still reclaimed, even without `finishRestore`.
   */
  halt(): void;

  stats(): GroupStoreStats;
}
