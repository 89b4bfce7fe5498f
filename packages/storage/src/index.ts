/**
 * Public API of the storage engine: one write-ahead log (WAL) per node, shared by all Raft groups, and for each group
 * the message bodies, checkpoints and snapshots. All I/O goes through the `Disk` port and completes by callback; the
 * package uses no promises.
 */

export type { GroupStoreLimits } from "./api/group-deps.ts";
export type { GroupStore, GroupStoreStats } from "./api/group-store.ts";
export type {
  BodyRepairTarget,
  EntryRepairTarget,
  RepairPeers,
  RepairRequest,
  RepairResponse,
  RepairSource,
  RepairTarget,
} from "./api/repair-peers.ts";
export type { SnapshotInstaller, SnapshotSender } from "./api/snapshot-transfer.ts";
export { CHECKPOINT_CORRUPT, SNAPSHOT_CHUNK_BYTES_MAX } from "./api/snapshot-transfer.ts";
export type {
  Appended,
  AppendRequest,
  BodyFraming,
  BodyRef,
  CheckpointMeta,
  CheckpointSource,
  CheckpointUnit,
  Digest,
  GroupRecovered,
  LiveBodies,
  ScrubbedFile,
  StoragePorts,
} from "./api/store-types.ts";
export { LOST_BODY } from "./api/store-types.ts";
export { replicaFile, replicaFolder } from "./group/group-folders.ts";
export type {
  ByteRange,
  DirectoryEntry,
  Disk,
  DiskDone,
  DiskError,
  DiskResult,
  FileHandle,
  OpenOptions,
} from "./io/disk.ts";
export { assertDiskPath } from "./io/disk.ts";
export {
  FileAppender,
  readWholeFile,
  renameDurably,
  runSteps,
  type StepDone,
  writeWholeFile,
} from "./io/files.ts";
export type { StoreDone, StoreFailure, StoreResult } from "./io/store-result.ts";
export { newerFailure } from "./io/store-result.ts";
export { type DiskRoom, diskShareOf, WAL_SEGMENTS } from "./node/disk-room.ts";
export type { ErasureStats } from "./node/eraser.ts";
export type { KnownMembers, MemberAddress } from "./node/members-file.ts";
export {
  decodeNodeMeta,
  type NodeMeta,
  type OpenRejection,
  substituteNodeMeta,
} from "./node/node-meta.ts";
export type { NodeStorage, NodeStorageConfig, OpenNodeResult } from "./node/node-storage.ts";
export { openNodeStorage } from "./node/node-storage.ts";
export type { ScrubStats } from "./repair/scrubber.ts";
export { buildSnapshot } from "./snapshot/build-snapshot.ts";
export { ReadableBodies } from "./snapshot/readable-bodies.ts";
export {
  DIGEST_BYTES,
  decodeRoot,
  SnapshotChunkList,
  type SnapshotChunkLocation,
  type SnapshotRoot,
} from "./snapshot/snapshot-root.ts";
export { UnitExtractor } from "./snapshot/unit-extractor.ts";
export { decodeHeader, groupBytes, HEADER_BYTES } from "./wal/format.ts";
export { openWal, quarantineWal } from "./wal/open.ts";
export type { Placement } from "./wal/placements.ts";
export { Placements } from "./wal/placements.ts";
export type {
  LogPoint,
  OpenWalResult,
  PlacementRun,
  RecoveredGroup,
  SegmentId,
  SegmentInfo,
  SnapshotMarker,
  SyncMode,
  TermRun,
  Wal,
  WalAppend,
  WalAppended,
  WalConfig,
  WalDeps,
  WalDone,
  WalFailure,
  WalRecovered,
  WalStats,
} from "./wal/types.ts";
