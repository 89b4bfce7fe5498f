/**
 * The callbacks through which a replica (one node's copy of a Raft group) sends messages and notifies the node engine.
 */
import type { ClusterTimeMs, LogIndex, NodeId } from "@kqueuey/base";
import type { RaftMessage, SoftState } from "@kqueuey/raft";
import type { CheckpointMeta } from "@kqueuey/storage";
import type { NodeEvents } from "../api/node-config.ts";
import type { ApplierDeps } from "../apply/applier.ts";
import type { AnchorWriterDeps } from "../clock/anchor-writer.ts";
import type { DedupSyncDeps } from "../dedup/dedup-sync.ts";
import type { DiskSpace } from "../health/disk-space.ts";
import type { LeaderNode } from "../leader/leader-node.ts";
import type { SnapshotMessage } from "../wire/snapshot-message.ts";

/** The collaborators and callbacks that the node engine supplies to a replica. */
export interface ReplicaDeps
  extends AnchorWriterDeps,
    Pick<ApplierDeps, "applied" | "newer">,
    Pick<NodeEvents, "log">,
    DedupSyncDeps,
    LeaderNode {
  /** The highest incarnation of any replica of this group that this process has dropped, or 0. */
  readonly droppedIncarnation: number;
  /**
   * Sends a Raft message. A leader attaches its cluster time, and a follower may attach its own estimate of that time.
   */
  sendRaft(
    message: RaftMessage,
    clusterTime: ClusterTimeMs | undefined,
    estimatedTime: ClusterTimeMs | undefined,
  ): void;
  /** Like `later`, for the end of a log write. It leaves the background tasks of a leader idle. */
  afterWrite(task: () => void): void;
  sendSnapshot(to: NodeId, message: SnapshotMessage): void;
  sendHash(index: LogIndex, hash: string): void;
  /** Reports that a write is taking longer than `slowSyncMs`. */
  slowDisk(): void;
  /** Returns true if the WAL cannot grow. The remaining space is reserved for commands that free space. */
  isStorageFull(): boolean;
  /** Returns false while this node refuses calls to data groups. */
  isMetadataCurrent(): boolean;
  /** The peers that report a full disk. */
  readonly fullPeers: ReadonlySet<NodeId>;
  readonly diskSpace: DiskSpace;
  /** Reports a change of role, leader or term. */
  roleChanged(state: SoftState): void;
  /** Reports that a checkpoint started, or that it ended, successfully or not. */
  checkpointing(running: boolean): void;
  /** Reports a fatal error, on which the process exits. */
  fatal(reason: string): void;
  /** Reports an installed snapshot. The callee loads it into a new state machine and calls `replaceMachine`. */
  reload(meta: CheckpointMeta): void;
}
