/**
 * A replica's periodic maintenance. It takes checkpoints (copies of the queue state on the local disk), compacts the
 * Raft log behind them, and frees the memory of purged messages.
 */
import type { LogIndex, MonotonicMs, NodeId, Term } from "@kqueuey/base";
import { logIndex } from "@kqueuey/base";
import type { QueueMachine } from "@kqueuey/queue";
import type { PeerStatus, Raft, RaftStatus } from "@kqueuey/raft";
import type {
  GroupStore,
  GroupStoreStats,
  SnapshotSender,
  StoreDone,
  StoreFailure,
} from "@kqueuey/storage";
import { CHECKPOINT_CORRUPT } from "@kqueuey/storage";
import type { DedupStore } from "../dedup/dedup-store.ts";
import { IDENTITY_SETTING } from "../layout/node-settings.ts";
import { encodeGroupMeta } from "../wire/group-meta.ts";
import { CatchUpTracker } from "./catch-up-tracker.ts";

const RUN_INTERVAL_MS = 200;
/** The number of pages of purged messages that are freed per run. */
const SWEEP_PAGES = 64;
/** A follower that is behind and has accepted no entry for this long is assumed to have no space for the next one. */
export const STUCK_AFTER_MS = 5_000;

/** The replica's current state and the checkpoint callbacks for one maintenance run. */
export interface MaintenanceContext {
  readonly machine: QueueMachine;
  readonly appliedTerm: Term;
  readonly isLeader: boolean;
  /** The peers whose disks are full. */
  readonly fullPeers: ReadonlySet<NodeId>;
  /** True while erasure no longer waits for followers that are stuck. */
  readonly isErasureUrgent: boolean;
  /** True while a backup needs the next checkpoint to be its own (see freeze-snapshot.ts). */
  readonly isSuspended: boolean;
  readonly began: () => void;
  /** Reports the end of a checkpoint, with undefined on success. It is called from an I/O completion. */
  readonly done: (result: StoreFailure | undefined) => void;
}

/** The components that the scheduler maintains. */
export interface CheckpointSchedulerDeps {
  readonly store: Pick<
    GroupStore,
    | "bodiesReleased"
    | "checkpoint"
    | "createSnapshot"
    | "firstIndex"
    | "isCheckpointWorthwhile"
    | "latestCheckpoint"
    | "setNeededFrom"
  > & { stats(): Pick<GroupStoreStats, "checkpointRunning" | "uncheckpointedBytes"> };
  readonly raft: Pick<Raft, "compact" | "membershipAt" | "recordedMatches"> & {
    status(): Pick<RaftStatus, "id" | "applied"> & {
      readonly peers: readonly Pick<PeerStatus, "id" | "active" | "match">[];
    };
  };
  readonly dedupStore: Pick<DedupStore, "persist">;
}

interface SnapshotRequest {
  readonly from: LogIndex;
  readonly done: StoreDone<SnapshotSender>;
}

/** Decides when to checkpoint and how much of the log to keep. */
export class CheckpointScheduler {
  /** The followers that catch up by snapshot, for which more log is retained. */
  readonly catchUps: CatchUpTracker = new CatchUpTracker();
  readonly #checkpointEveryBytes: number;
  readonly #store: CheckpointSchedulerDeps["store"];
  readonly #raft: CheckpointSchedulerDeps["raft"];
  readonly #dedupStore: CheckpointSchedulerDeps["dedupStore"];
  #nextRunMs = 0;
  /** The applied index at which the state was first seen to hold the cluster's identity, or 0. */
  #identityIndex = 0;
  /** The match index of each follower that is behind, and when that index last changed. */
  #lagging = new Map<NodeId, { readonly match: LogIndex; readonly sinceMs: MonotonicMs }>();
  #compactedTo: LogIndex = logIndex(0);
  /** The pending snapshot requests, each with the lowest index that it must cover. */
  #snapshotRequests: SnapshotRequest[] = [];
  /** The requests that met a corrupt checkpoint. They are repeated once, after the next checkpoint. */
  readonly #awaitingRepair: SnapshotRequest[] = [];

  constructor(limits: { readonly checkpointEveryBytes: number }, deps: CheckpointSchedulerDeps) {
    this.#checkpointEveryBytes = limits.checkpointEveryBytes;
    this.#store = deps.store;
    this.#raft = deps.raft;
    this.#dedupStore = deps.dedupStore;
  }

  /** Requests a snapshot that covers at least index `from`. */
  snapshot(from: LogIndex, done: StoreDone<SnapshotSender>): void {
    const retryOnce: StoreDone<SnapshotSender> = (made) => {
      if (made.ok || made.failure !== CHECKPOINT_CORRUPT) done(made);
      else this.#awaitingRepair.push({ from, done });
    };
    this.#snapshotRequests.push({ from, done: retryOnce });
  }

  /** Fails the pending snapshot requests, because the replica has been dropped. */
  cancelSnapshots(): void {
    const failure: StoreFailure = { code: "closed", message: "the replica was dropped" };
    this.#snapshotRequests.push(...this.#awaitingRepair.splice(0));
    for (const { done } of this.#snapshotRequests.splice(0)) done({ ok: false, failure });
  }

  /** Returns true if the next maintenance run is due. */
  isDue(nowMs: MonotonicMs): boolean {
    return nowMs >= this.#nextRunMs;
  }

  /** Runs the maintenance. Call it when `isDue` is true and no snapshot is being installed. */
  run(nowMs: MonotonicMs, context: MaintenanceContext): void {
    this.#nextRunMs = nowMs + RUN_INTERVAL_MS;
    context.machine.sweep(SWEEP_PAGES);
    context.machine.drainReleasedBodies((entry, count) => this.#store.bodiesReleased(entry, count));
    this.#compactLog(context, nowMs);
    this.#dedupStore.persist(context.machine);
    const stats = this.#store.stats();
    if (stats.checkpointRunning || context.isSuspended) return;
    const isRequested = this.#serveSnapshotRequests(context.machine.appliedIndex);
    // The leader checkpoints later than its followers, so that they have finished and can take over during its
    // checkpoint.
    const due = this.#checkpointEveryBytes * (context.isLeader ? 1.25 : 1);
    const applied = context.machine.appliedIndex;
    // Without a quorum, the log grows but the state does not, and repeating the same checkpoint would be useless.
    const checkpointed = this.#store.latestCheckpoint()?.index ?? 0;
    const isNew = applied > checkpointed;
    if (this.#identityIndex === 0 && context.machine.setting(IDENTITY_SETTING) !== undefined)
      this.#identityIndex = applied;
    const isDue =
      isRequested ||
      // A restarted node must know the identity before it follows a leader, so it cannot wait for the log's replay.
      this.#identityIndex > checkpointed ||
      // The checkpoint that a restore wrote still marks the restore as pending, so it is replaced at once.
      context.machine.restoreCompletedIndex > checkpointed ||
      (isNew && stats.uncheckpointedBytes >= due) ||
      this.#store.isCheckpointWorthwhile(applied, context.isLeader && this.#isFollowerAway());
    if (isDue) this.checkpoint(context);
  }

  /** Starts a checkpoint of the current state. Returns false if the store cannot start one now. */
  checkpoint(context: MaintenanceContext): boolean {
    const index = context.machine.appliedIndex;
    const membership = encodeGroupMeta({
      membership: this.#raft.membershipAt(index),
      recorded: this.#raft.recordedMatches(),
    });
    const isStarted = this.#store.checkpoint(
      context.machine,
      { index, term: context.appliedTerm, membership },
      (result) => context.done(result.ok ? undefined : result.failure),
    );
    if (!isStarted) return false;
    this.#snapshotRequests.push(...this.#awaitingRepair.splice(0));
    context.began();
    return true;
  }

  /**
   * Serves the snapshot requests that the latest checkpoint covers. Returns true if a new checkpoint would serve more.
   */
  #serveSnapshotRequests(applied: LogIndex): boolean {
    const covered = this.#store.latestCheckpoint()?.index ?? -1;
    const ready = this.#snapshotRequests.filter(({ from }) => from <= covered);
    this.#snapshotRequests = this.#snapshotRequests.filter(({ from }) => from > covered);
    for (const { from, done } of ready) this.#store.createSnapshot(done, from);
    if (this.#awaitingRepair.length > 0) return true;
    return this.#snapshotRequests.some(({ from }) => from <= applied);
  }

  #isFollowerAway(): boolean {
    const { id, peers } = this.#raft.status();
    return peers.some((peer) => peer.id !== id && !peer.active);
  }

  #compactLog(context: MaintenanceContext, nowMs: MonotonicMs): void {
    const status = this.#raft.status();
    let needed: number = status.applied + 1;
    let lacked: LogIndex | undefined;
    const before = this.#lagging;
    this.#lagging = new Map();
    for (const { id, active, match } of context.isLeader ? status.peers : []) {
      if (!active || id === status.id) continue;
      const known = before.get(id);
      const sinceMs = known?.match === match ? known.sinceMs : nowMs;
      if (match < status.applied) this.#lagging.set(id, { match, sinceMs });
      const isStuck = nowMs - sinceMs >= STUCK_AFTER_MS;
      if (isStuck && context.isErasureUrgent) continue;
      if (!isStuck || !context.fullPeers.has(id)) needed = Math.min(needed, match + 1);
      else lacked = logIndex(Math.min(lacked ?? match + 1, match + 1));
    }
    // A follower with a full disk cannot store the log, and an urgent pass of erasure must not wait for any follower.
    const mayWait = context.isLeader && !context.isErasureUrgent;
    const awaited = mayWait ? status.peers.filter(({ id }) => !context.fullPeers.has(id)) : [];
    const catchUpIndex = this.catchUps.update(awaited, status.applied, nowMs);
    this.#store.setNeededFrom(logIndex(needed), lacked, catchUpIndex);
    const upTo = logIndex(Math.max(0, this.#store.firstIndex() - 1));
    if (upTo <= this.#compactedTo || upTo > status.applied) return;
    this.#compactedTo = upTo;
    this.#raft.compact(upTo);
  }
}
