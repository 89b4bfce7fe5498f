/**
 * Connects a replica's checkpoints and snapshots to its Raft node and its state machine. While a snapshot is being
 * installed, no entry is applied and no checkpoint begins.
 */

import { type LogIndex, logIndex, type MonotonicMs, monotonic, type NodeId } from "@kqueuey/base";
import { QueueMachine } from "@kqueuey/queue";
import type { Raft } from "@kqueuey/raft";
import type {
  CheckpointMeta,
  GroupStore,
  SnapshotSender,
  StoreDone,
  StoreFailure,
} from "@kqueuey/storage";
import type { Applier } from "../apply/applier.ts";
import { HARMLESS_BYTES, sizeOf } from "../budgets/state-size.ts";
import type { FullDiskPolicy } from "../health/full-disk-policy.ts";
import { METADATA_GROUP } from "../layout/layout.ts";
import {
  type CheckpointScheduler,
  type MaintenanceContext,
  STUCK_AFTER_MS,
} from "../snapshot/checkpoint-scheduler.ts";
import { FreezeSnapshot } from "../snapshot/freeze-snapshot.ts";
import { IncomingSnapshot } from "../snapshot/incoming-snapshot.ts";
import { OutgoingSnapshots } from "../snapshot/outgoing-snapshots.ts";
import { decodeGroupMeta } from "../wire/group-meta.ts";
import type { SnapshotMessage } from "../wire/snapshot-message.ts";
import type { ReplicaDeps } from "./replica-deps.ts";

/** The collaborators of {@link ReplicaSnapshots}. */
interface ReplicaSnapshotsDeps {
  readonly node: Pick<
    ReplicaDeps,
    | "sendSnapshot"
    | "later"
    | "log"
    | "reload"
    | "checkpointing"
    | "fullPeers"
    | "diskSpace"
    | "isStorageFull"
  >;
  readonly store: GroupStore;
  readonly raft: Raft;
  readonly applier: Pick<Applier, "machine" | "lastTerm" | "isInstalling" | "replaceMachine">;
  readonly fullDisks: Pick<
    FullDiskPolicy,
    "hasQuorumWithout" | "missedIndex" | "recordMissed" | "withholdsSnapshot"
  >;
  isLeader(): boolean;
  readonly failed: (what: StoreFailure) => void;
}

/** The private state of {@link ReplicaSnapshots}, for the invariant checks. */
export interface SnapshotInternals {
  readonly deps: ReplicaSnapshotsDeps;
  readonly incoming: Pick<IncomingSnapshot, "transfer">;
  readonly outgoing: Pick<OutgoingSnapshots, "transfers">;
  readonly isLoadingCheckpoint: boolean;
  readonly isRefounding: boolean;
}

/** The checkpoints of one replica, and the snapshots that it sends, receives and takes for backups. */
export class ReplicaSnapshots {
  /** Takes this replica's snapshot for a backup of several groups. */
  readonly freeze: FreezeSnapshot;
  /** Exists in every role, because a former leader still responds to chunk requests. */
  readonly outgoing: OutgoingSnapshots;
  readonly #incoming: IncomingSnapshot;
  /** True from a refounding until the election that follows it. A snapshot would undo the refounding. */
  isRefounding = false;
  readonly #checkpoints: CheckpointScheduler;
  readonly #deps: ReplicaSnapshotsDeps;
  /** True while a new snapshot is being created for a peer that has asked for one. */
  #isPreparing = false;
  #isLoadingCheckpoint = false;
  /** When a follower that is stuck next asks for a snapshot. */
  #requestAtMs: number | undefined;
  #nowMs = monotonic(0);

  constructor(checkpoints: CheckpointScheduler, deps: ReplicaSnapshotsDeps) {
    this.#checkpoints = checkpoints;
    this.#deps = deps;
    const { node, store, raft, failed } = deps;
    const later = (task: () => void): void => node.later(task);
    const send: ReplicaDeps["sendSnapshot"] = (to, message) => node.sendSnapshot(to, message);
    const log: ReplicaDeps["log"] = (level, event, fields) =>
      node.log(level, event, { group: store.group, ...fields });
    this.outgoing = new OutgoingSnapshots({
      store,
      send,
      later,
      failed,
      log,
      progressed: (to, nowMs) => checkpoints.catchUps.recordProgress(to, nowMs),
      ended: (to, ok, index) => raft.snapshotSent(to, ok ? index : undefined),
    });
    this.#incoming = new IncomingSnapshot({
      store,
      send,
      later,
      failed,
      log,
      begin: (meta) => this.#beginInstall(meta),
      isPast: (index) => raft.status().commit >= index,
      installed: (meta) => {
        this.#releaseMachine();
        node.reload(meta);
      },
      aborted: () => this.#abortInstall(),
      didNotFit: (index) => deps.fullDisks.recordMissed(index),
    });
    this.freeze = new FreezeSnapshot({
      store,
      later,
      machine: () => deps.applier.machine,
      checkpoint: (done) => checkpoints.checkpoint(this.#maintenanceContext(done)),
    });
  }

  /** The state that the invariant checks read. */
  get internals(): SnapshotInternals {
    return {
      deps: this.#deps,
      incoming: this.#incoming,
      outgoing: this.outgoing,
      isLoadingCheckpoint: this.#isLoadingCheckpoint,
      isRefounding: this.isRefounding,
    };
  }

  /** Fires the timers of the snapshot transfers. */
  tick(nowMs: MonotonicMs): void {
    this.#nowMs = nowMs;
    this.outgoing.tick(nowMs);
    this.#incoming.tick(nowMs);
    const isStuck = this.isBehindForSpace && this.#deps.node.isStorageFull();
    this.#requestAtMs = isStuck ? (this.#requestAtMs ?? nowMs + STUCK_AFTER_MS) : undefined;
    if (this.#requestAtMs === undefined || nowMs < this.#requestAtMs) return;
    this.#requestAtMs = undefined;
    this.#requestSmallerState();
  }

  /** True while the log lacks committed entries that this follower has refused for lack of disk space. */
  get isBehindForSpace(): boolean {
    const { raft, fullDisks } = this.#deps;
    return raft.lastIndex < fullDisks.missedIndex;
  }

  /** True from the offer of a snapshot until its state is loaded, unless the log has overtaken the snapshot. */
  get isReceiving(): boolean {
    const index = this.#incoming.transfer?.installer.meta.index;
    return index !== undefined && index > this.#deps.applier.machine.appliedIndex;
  }

  /** Starts the transfer that Raft has requested. If the snapshot is withheld, Raft requests it again later. */
  sendTo(peer: NodeId, nowMs: MonotonicMs): void {
    const { raft, fullDisks } = this.#deps;
    if (this.#yieldsToErasure(peer) || fullDisks.withholdsSnapshot(peer))
      raft.snapshotSent(peer, undefined);
    else this.outgoing.start(peer, raft.term, nowMs);
  }

  /** Processes a snapshot message from a peer. */
  onMessage(from: NodeId, message: SnapshotMessage, nowMs: MonotonicMs): void {
    if (message.kind === "want" || message.kind === "done") {
      this.outgoing.onMessage(from, message, nowMs);
    } else if (message.kind === "query") {
      this.#onQuery(from, message);
    } else if (message.kind === "request") {
      const fits = this.#deps.store.liveBytes() <= message.bodyBytesMax;
      if (fits && !this.#yieldsToErasure(from)) this.#offerLatest(from, message.lastIndex);
    } else {
      const { term, applied } = this.#deps.raft.status();
      this.#incoming.onMessage(from, message, { ms: nowMs, term, applied });
    }
  }

  /** Asks a peer for the size of its state, and optionally for a snapshot that replaces this replica's whole log. */
  query(peer: NodeId, wantsSnapshot: boolean): void {
    const { node, raft, applier } = this.#deps;
    if (applier.isInstalling) return;
    node.sendSnapshot(peer, { kind: "query", lastIndex: raft.lastIndex, wantsSnapshot });
  }

  /** Loads the checkpoint of a replica that was opened without it, unless a load is already in progress. */
  loadCheckpoint(): void {
    const { node, store, applier } = this.#deps;
    const meta = store.latestCheckpoint();
    if (meta === undefined || applier.isInstalling) return;
    applier.isInstalling = true;
    this.#isLoadingCheckpoint = true;
    node.reload(meta);
  }

  /** Begins a checkpoint if one is due, unless a snapshot is being installed. */
  checkpointIfDue(nowMs: MonotonicMs): void {
    if (!this.#deps.applier.isInstalling && this.#checkpoints.isDue(nowMs))
      this.#checkpoints.run(nowMs, this.#maintenanceContext());
  }

  /** Creates a snapshot that covers the applied index and at least `from`. */
  create(from: LogIndex, done: StoreDone<SnapshotSender>): void {
    this.#checkpoints.snapshot(
      logIndex(Math.max(from, this.#deps.applier.machine.appliedIndex)),
      done,
    );
  }

  /** Completes the installation of a snapshot, once the replica has switched to its state machine. */
  onLoaded(): void {
    this.freeze.abort();
    this.#deps.node.checkpointing(false);
    if (!this.#isLoadingCheckpoint) this.#deps.raft.snapshotInstalled();
    this.#isLoadingCheckpoint = false;
    this.#incoming.loaded();
  }

  /** Cancels the requests for snapshots, because the replica stops running. */
  close(): void {
    this.#checkpoints.cancelSnapshots();
    this.#deps.node.checkpointing(false);
  }

  #onQuery(peer: NodeId, query: Extract<SnapshotMessage, { kind: "query" }>): void {
    const { node, applier } = this.#deps;
    if (applier.isInstalling) return;
    node.sendSnapshot(peer, { kind: "size", ...sizeOf(applier.machine.meter) });
    if (query.wantsSnapshot) this.#offerLatest(peer, query.lastIndex);
  }

  /**
   * Asks the leader for a snapshot that fits on the disk and has less than half of this replica's bodies. The entries
   * that delete the others come after those that did not fit, so the log alone would never free any space. A larger
   * snapshot would only use up the space that another group's snapshot may need.
   */
  #requestSmallerState(): void {
    const { node, raft, store } = this.#deps;
    const { leader, lastIndex } = raft.status();
    const bodyBytesMax = Math.floor(
      Math.min((store.liveBytes() - 1) / 2, node.diskSpace.snapshotRoomBytes),
    );
    if (leader !== 0 && bodyBytesMax >= 0)
      node.sendSnapshot(leader, { kind: "request", lastIndex, bodyBytesMax });
  }

  /**
   * Returns true if a peer that is low on space must wait for the end of an urgent pass of erasure. A snapshot that
   * never fits is offered again and again, so it would keep its files forever.
   */
  #yieldsToErasure(peer: NodeId): boolean {
    const { node, fullDisks } = this.#deps;
    if (!node.diskSpace.isErasureUrgent || node.diskSpace.roomOf(peer) === undefined) return false;
    // The pass cannot end before the entries in its segments are committed.
    return fullDisks.hasQuorumWithout(peer);
  }

  /** Offers a snapshot of the applied state to a peer whose log ends at `lastIndex`, if that state is newer. */
  #offerLatest(peer: NodeId, lastIndex: number): void {
    const { node, raft, applier, failed } = this.#deps;
    const { appliedIndex } = applier.machine;
    if (applier.isInstalling || appliedIndex <= lastIndex) return;
    // The store has one snapshot at a time, so a new one would end the transfer to another peer.
    if (this.#isPreparing || this.outgoing.isSending) return;
    this.#isPreparing = true;
    // The latest checkpoint may still contain the backlog. The transfer shares the snapshot that is created here.
    this.create(appliedIndex, (result) =>
      node.later(() => {
        this.#isPreparing = false;
        if (result.ok) {
          this.outgoing.start(peer, raft.term, this.#nowMs);
          result.value.release();
        } else failed(result.failure);
      }),
    );
  }

  /** Frees the old state, because a full node has no room for two. Group 0 must keep its state to authorize calls. */
  #releaseMachine(): void {
    const { store, applier } = this.#deps;
    const { group } = store;
    if (group === METADATA_GROUP || sizeOf(applier.machine.meter).bytes <= HARMLESS_BYTES) return;
    applier.replaceMachine(new QueueMachine({ group }), applier.lastTerm);
    applier.isInstalling = true;
  }

  #beginInstall(meta: CheckpointMeta): boolean {
    const group = decodeGroupMeta(meta.membership);
    if (group === undefined || this.isRefounding || this.#isLoadingCheckpoint) return false;
    const { index, term } = meta;
    const begun = this.#deps.raft.beginSnapshotInstall({ index, term, ...group });
    // A rejected snapshot must not clear the flag, because an earlier one may still be loading.
    if (begun) this.#deps.applier.isInstalling = true;
    return begun;
  }

  #abortInstall(): void {
    if (!this.#deps.applier.isInstalling) return;
    this.#deps.applier.isInstalling = false;
    this.#deps.raft.snapshotAborted();
  }

  #maintenanceContext(done?: MaintenanceContext["done"]): MaintenanceContext {
    return {
      machine: this.#deps.applier.machine,
      appliedTerm: this.#deps.applier.lastTerm,
      isLeader: this.#deps.isLeader(),
      fullPeers: this.#deps.node.fullPeers,
      isErasureUrgent: this.#deps.node.diskSpace.isErasureUrgent,
      isSuspended: this.freeze.isPending,
      began: () => this.#deps.node.checkpointing(true),
      done: (result) =>
        this.#deps.node.later(() => {
          this.#deps.node.checkpointing(false);
          if (result !== undefined) this.#deps.failed(result);
          done?.(result);
        }),
    };
  }
}
