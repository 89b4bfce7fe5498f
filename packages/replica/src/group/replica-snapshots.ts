/**
 * Connects a replica's checkpoints and snapshots to its Raft node and its state machine. While a snapshot is being
 * installed, no entry is applied and no checkpoint begins.
 */

import { type LogIndex, logIndex, type MonotonicMs, type NodeId } from "@kqueuey/base";
import type { Raft } from "@kqueuey/raft";
import type {
  CheckpointMeta,
  GroupStore,
  SnapshotSender,
  StoreDone,
  StoreFailure,
} from "@kqueuey/storage";
import type { Applier } from "../apply/applier.ts";
import type { CheckpointScheduler, MaintenanceContext } from "../snapshot/checkpoint-scheduler.ts";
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
    "sendSnapshot" | "later" | "reload" | "checkpointing" | "fullPeers"
  >;
  readonly store: GroupStore;
  readonly raft: Raft;
  readonly applier: Pick<Applier, "machine" | "lastTerm" | "isInstalling">;
  isLeader(): boolean;
  readonly failed: (what: StoreFailure) => void;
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

  constructor(checkpoints: CheckpointScheduler, deps: ReplicaSnapshotsDeps) {
    this.#checkpoints = checkpoints;
    this.#deps = deps;
    const { node, store, raft, failed } = deps;
    const later = (task: () => void): void => node.later(task);
    const send: ReplicaDeps["sendSnapshot"] = (to, message) => node.sendSnapshot(to, message);
    this.outgoing = new OutgoingSnapshots({
      store,
      send,
      later,
      failed,
      ended: (to, ok, index) => raft.snapshotSent(to, ok ? index : undefined),
    });
    this.#incoming = new IncomingSnapshot({
      store,
      send,
      later,
      failed,
      begin: (meta) => this.#beginInstall(meta),
      isPast: (index) => raft.status().commit >= index,
      installed: (meta) => node.reload(meta),
      aborted: () => this.#abortInstall(),
    });
    this.freeze = new FreezeSnapshot({
      store,
      later,
      machine: () => deps.applier.machine,
      checkpoint: (done) => checkpoints.checkpoint(this.#maintenanceContext(done)),
    });
  }

  /** Fires the timers of the snapshot transfers. */
  tick(nowMs: MonotonicMs): void {
    this.outgoing.tick(nowMs);
    this.#incoming.tick(nowMs);
  }

  /** Processes a snapshot message from a peer. */
  onMessage(from: NodeId, message: SnapshotMessage, nowMs: MonotonicMs): void {
    if (message.kind === "want" || message.kind === "done") {
      this.outgoing.onMessage(from, message, nowMs);
    } else {
      const { term, applied } = this.#deps.raft.status();
      this.#incoming.onMessage(from, message, { ms: nowMs, term, applied });
    }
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
    this.#deps.raft.snapshotInstalled();
    this.#incoming.loaded();
  }

  /** Cancels the requests for snapshots, because the replica stops running. */
  close(): void {
    this.#checkpoints.cancelSnapshots();
    this.#deps.node.checkpointing(false);
  }

  #beginInstall(meta: CheckpointMeta): boolean {
    const group = decodeGroupMeta(meta.membership);
    if (group === undefined || this.isRefounding) return false;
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
