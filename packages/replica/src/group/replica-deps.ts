/**
 * The limits of a replica (one node's copy of a Raft group), and the callbacks through which it sends messages, reads
 * bodies and notifies the node engine.
 */
import type {
  BufferPool,
  ClusterTimeMs,
  Crc32,
  GroupId,
  LogIndex,
  NewerFormat,
  NodeId,
} from "@kqueuey/base";
import type { DrainWindows, QueueMachine } from "@kqueuey/queue";
import type { Entry, RaftMessage, SoftState } from "@kqueuey/raft";
import type { CheckpointMeta } from "@kqueuey/storage";
import type { EngineReply, EngineRequest } from "../api/engine-request.ts";
import type { CopyPermission, MessageFilter, SliceRunner } from "../api/ports.ts";
import type { JobMemoryMonitor } from "../budgets/job-memory-monitor.ts";
import type { BudgetedRead } from "../budgets/response-budget.ts";
import type { SharedBudgets } from "../budgets/shared-budgets.ts";
import type { ClockAnchor } from "../clock/clock-anchor.ts";
import type { DedupSyncDeps } from "../dedup/dedup-sync.ts";
import type { PausedQueues } from "../receives/paused-queues.ts";
import type { TickSource } from "../schedules/tick-source.ts";
import type { SnapshotMessage } from "../wire/snapshot-message.ts";

/** The limits of a replica. The replicas of a node share the first two (see shared-budgets.ts). */
export interface ReplicaLimits {
  /** The maximum number of long polls that wait at one node. */
  readonly waitingPollsMax: number;
  /** The maximum bytes of accepted commands that are not yet applied. Beyond it, callers are throttled. */
  readonly proposedBytesMax: number;
  /** The memory for the job state of all replicas on the node. It is unlimited by default. */
  readonly jobBytesMax?: number;
  /** A checkpoint is due when this many bytes of entries have been written since the last one. */
  readonly checkpointEveryBytes: number;
  /** If a write takes longer than this, the leader transfers leadership, provided that its followers are faster. */
  readonly slowSyncMs: number;
  /** How long a sealed partition recognises repeated sends. Only tests shorten the times that the guarantees state. */
  readonly drainWindows?: DrainWindows | undefined;
}

/** The collaborators and callbacks that the node engine supplies to a replica. */
export interface ReplicaDeps extends DedupSyncDeps {
  /** Reads the message bodies for a response. The read waits while the memory budget for responses is exhausted. */
  readonly readResponseBodies: BudgetedRead;
  readonly paused: PausedQueues;
  readonly budgets: SharedBudgets;
  readonly jobMemory: JobMemoryMonitor;
  readonly ticks: TickSource;
  /** The highest incarnation of any replica of this group that this process has dropped, or 0. */
  readonly droppedIncarnation: number;
  /** The lowest feature level at which the group serves requests. */
  readonly levelMin: number;
  /**
   * Releases the memory that these body records occupied in the response budget. Unlike `NodeEngine.released`, it must
   * not return them to the buffer pool, because inspections and replies without their lost messages still read them.
   */
  released(records: readonly Uint8Array[]): void;
  /**
   * Sends a Raft message. A leader attaches its cluster time, and a follower may attach its own estimate of that time.
   */
  sendRaft(
    message: RaftMessage,
    clusterTime: ClusterTimeMs | undefined,
    estimatedTime: ClusterTimeMs | undefined,
  ): void;
  sendSnapshot(to: NodeId, message: SnapshotMessage): void;
  sendHash(index: LogIndex, hash: string): void;
  /**
   * Schedules `task` for the engine's next run. I/O completions use it so that they never run replica code directly.
   */
  later(task: () => void): void;
  /** Sends a request to the leader of any group. `done` is called once, possibly synchronously. */
  call(group: GroupId, request: EngineRequest, done: (reply: EngineReply) => void): void;
  /** Returns this node's copy of group 0, which may be stale. */
  metadata(): QueueMachine | undefined;
  readonly acceptsCopies?: CopyPermission | undefined;
  readonly filterMessage?: MessageFilter | undefined;
  readonly runInSlices?: SliceRunner | undefined;
  readonly crc32: Crc32;
  readonly buffers?: BufferPool | undefined;
  /** Replaces the stored clock anchor (see clock-anchor.ts). `done` receives true if the write is durable. */
  saveAnchor(anchor: ClockAnchor, done: (ok: boolean) => void): void;
  /** Reports that a write is taking longer than `slowSyncMs`. */
  slowDisk(): void;
  /** Returns true if the WAL cannot grow. The remaining space is reserved for commands that free space. */
  isStorageFull(): boolean;
  /** The peers that report a full disk. */
  readonly fullPeers: ReadonlySet<NodeId>;
  /** Returns cryptographically random bytes. */
  randomBytes(count: number): Uint8Array;
  /** Reports a change of role, leader or term. */
  roleChanged(state: SoftState): void;
  /** Reports that a checkpoint started, or that it ended, successfully or not. */
  checkpointing(running: boolean): void;
  /** Reports an applied entry. */
  applied(entry: Entry, machine: QueueMachine): void;
  /** Reports a fatal error, on which the process exits. */
  fatal(reason: string): void;
  /** Reports an entry in a newer format, on which the process exits. */
  newer(newer: NewerFormat): void;
  /** Reports an installed snapshot. The callee loads it into a new state machine and calls `replaceMachine`. */
  reload(meta: CheckpointMeta): void;
}
