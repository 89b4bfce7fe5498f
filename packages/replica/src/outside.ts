/** One replica's bounds, and where its effects go. */
import type { ClusterTimeMs, LogIndex, NewerFormat, NodeId } from "@kqueuey/base";
import type { QueueMachine } from "@kqueuey/queue";
import type { Entry, RaftMessage, SoftState } from "@kqueuey/raft";
import type { CheckpointMeta } from "@kqueuey/storage";
import type { AgeExchangeOutside } from "./age-exchange.ts";
import type { ReadAnswer } from "./answer-room.ts";
import type { ClockAnchor } from "./clock-anchor.ts";
import type { PausedQueues } from "./paused-queues.ts";
import type { SnapshotMessage } from "./wire/snapshot-message.ts";

/** Bounds of one replica. */
export interface ReplicaLimits {
  /** Receives that wait on this leader at once. */
  readonly waitingPollsMax: number;
  /** Bytes of commands taken and not yet applied; past it callers are throttled. */
  readonly proposedBytesMax: number;
  /** Data of entries above the last checkpoint that make the next one due. */
  readonly checkpointEveryBytes: number;
  /** A write that is not durable after this many ms makes the leader hand over, if the others are faster. */
  readonly slowSyncMs: number;
}

/** Where a replica's effects go. */
export interface ReplicaOutside extends AgeExchangeOutside {
  /** Reads the bodies of answers: waits while too many are in hand. */
  readonly readAnswer: ReadAnswer;
  readonly paused: PausedQueues;
  /** Bodies that came by it are of no use any more. */
  released(records: readonly Uint8Array[]): void;
  /** With the leader's time, or with what a follower reckons that it is. */
  sendRaft(
    message: RaftMessage,
    clusterTime: ClusterTimeMs | undefined,
    reckoned: ClusterTimeMs | undefined,
  ): void;
  sendSnapshot(to: NodeId, message: SnapshotMessage): void;
  sendHash(index: LogIndex, hash: string): void;
  /** A completion: `task` is to run in the engine's next run, never inside the completion. */
  later(task: () => void): void;
  /** Writes the cluster clock's anchor in the place of the last; `done` is told whether it is there. */
  keepAnchor(anchor: ClockAnchor, done: (ok: boolean) => void): void;
  /** A write takes longer than `slowSyncMs`. */
  slowDisk(): void;
  /** The log cannot be made longer: what is left is for tombstones and for what frees space. */
  isStorageFull(): boolean;
  /** Other nodes that say so of their logs. */
  readonly fullPeers: ReadonlySet<NodeId>;
  /** Random bytes for a secret. */
  randomBytes(count: number): Uint8Array;
  /** Role, leader or term changed. */
  roleChanged(state: SoftState): void;
  /** A checkpoint began, or ended well or not. */
  checkpointing(running: boolean): void;
  /** An entry was applied. */
  applied(entry: Entry, machine: QueueMachine): void;
  /** The replica must not go on: the process stops. */
  fatal(reason: string): void;
  /** An entry needs a later program: this one must not go on. */
  newer(newer: NewerFormat): void;
  /** A snapshot was installed: load it into a new machine and call `replaceMachine`. */
  reload(meta: CheckpointMeta): void;
}
