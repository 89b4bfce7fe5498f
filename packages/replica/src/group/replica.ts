/**
 * One node's replica of a Raft group, which connects Raft, the queue state machine and the store. It is entirely
 * synchronous: events arrive as method calls, `run` processes them, effects leave through `ReplicaDeps` and the store,
 * and I/O completions return as new events through `later`.
 *
 * On the leader, `submit` adds a command to the log entry that is being batched, and `run` proposes that entry. The
 * entry is then written locally and sent to the followers in parallel. Once it is durable on a quorum, it is committed
 * and applied, and the caller gets the command's outcome. A receive takes the same path once messages are available,
 * and its response also waits for the bodies to be read. The state for these steps is in a `Leadership` object, which
 * exists only while this replica is the leader.
 */
import type {
  ClusterTimeMs,
  GroupId,
  LogIndex,
  MonotonicMs,
  NodeId,
  Term,
  WallTimeMs,
} from "@kqueuey/base";
import { logIndex } from "@kqueuey/base";
import { type GrantedOutcome, type QueueMachine, readMatchVector } from "@kqueuey/queue";
import type { Entry, Raft, RaftMessage, Ready, Refounding, SoftState } from "@kqueuey/raft";
import type {
  BodyRef,
  GroupStore,
  SnapshotSender,
  StoreDone,
  StoreFailure,
} from "@kqueuey/storage";
import type { EngineRequest } from "../api/engine-request.ts";
import type { ReplicaLimits } from "../api/node-config.ts";
import type { Ticket } from "../api/ticket.ts";
import { Applier } from "../apply/applier.ts";
import { ConsistencyChecker } from "../apply/consistency-checker.ts";
import { AnchorWriter } from "../clock/anchor-writer.ts";
import { scrubbedAnchor } from "../clock/clock-anchor.ts";
import { ClusterClock } from "../clock/cluster-clock.ts";
import { ServiceMonitor } from "../clock/service-monitor.ts";
import { DedupSync } from "../dedup/dedup-sync.ts";
import { FullDiskPolicy } from "../health/full-disk-policy.ts";
import { WriteMonitor } from "../health/write-monitor.ts";
import { QueueSamples } from "../inspect/queue-samples.ts";
import { areErasDifferent } from "../layout/era.ts";
import {
  LEVEL_WITHIN_MS,
  type NewClusterPeriod,
  type UnfinishedCheckTimer,
} from "../leader/group-maintenance.ts";
import { Leadership } from "../leader/leadership.ts";
import { ReceiveRegistry } from "../receives/receive-registry.ts";
import { scrubbedDiscards } from "../repair/discarded-messages.ts";
import { LostBodies } from "../repair/lost-bodies.ts";
import { CheckpointScheduler } from "../snapshot/checkpoint-scheduler.ts";
import type { FreezeSnapshot } from "../snapshot/freeze-snapshot.ts";
import type { RecoveredReplica } from "../startup/open-replica.ts";
import type { RaftPacket } from "../wire/frame.ts";
import type { SnapshotMessage } from "../wire/snapshot-message.ts";
import type { WorkQueries } from "../workers/work-queries.ts";
import type { ReplicaDeps } from "./replica-deps.ts";
import { ReplicaSnapshots } from "./replica-snapshots.ts";
import { RunSchedule } from "./run-schedule.ts";

/** The part of the snapshot transfers that the node reads, or drives while the replica is suspended. */
type SnapshotAccess = Pick<
  ReplicaSnapshots,
  "tick" | "query" | "loadCheckpoint" | "isBehindForSpace" | "isReceiving" | "internals"
>;

/** The private state of {@link Replica}, for the invariant checks. */
interface ReplicaInternals {
  readonly leadership: Leadership | undefined;
  readonly receives: ReceiveRegistry;
}

/** The messages that a follower sends once it knows its leader. */
const FOLLOWER_RESPONSES: ReadonlySet<RaftMessage["kind"]> = new Set([
  "append-accepted",
  "append-rejected",
  "heartbeat-response",
]);
/**
 * The maximum number of propose, write and apply cycles per call of `run`. Remaining work waits for the next call, so
 * that I/O is not starved.
 */
const ROUNDS_MAX = 64;

/** The replica of one group on this node. */
export class Replica {
  readonly group: GroupId;
  /** The last entry that the Raft log had when this replica was opened. */
  readonly recoveredIndex: LogIndex;
  /** Exchanges archived deduplication records with the other replicas. */
  readonly dedupSync: DedupSync;
  /** Takes this replica's snapshot for a backup of several groups. */
  readonly freezeSnapshot: FreezeSnapshot;
  /** The last hour of the statistics of this group's queues. */
  readonly history: QueueSamples = new QueueSamples(this);
  readonly schedule: RunSchedule;
  readonly #limits: ReplicaLimits;
  readonly #deps: ReplicaDeps;
  readonly #store: GroupStore;
  readonly #raft: Raft;
  readonly #applier: Applier;
  readonly #clock = new ClusterClock();
  readonly #service: ServiceMonitor;
  readonly #anchorWriter: AnchorWriter;
  readonly #lost: LostBodies;
  readonly #fullDisks: FullDiskPolicy;
  readonly #snapshots: ReplicaSnapshots;
  readonly #consistency: ConsistencyChecker;
  readonly #writes = new WriteMonitor();
  readonly #receiveRegistry = new ReceiveRegistry();
  readonly #unfinishedCheck: UnfinishedCheckTimer = { dueMs: 0 };
  readonly #newCluster: NewClusterPeriod = { untilMs: -Infinity };
  /** Defined exactly while this replica is the leader. */
  #leadership: Leadership | undefined;
  #role: SoftState;
  #nowMs: MonotonicMs;
  #wallMs: WallTimeMs;

  constructor(
    limits: ReplicaLimits,
    recovered: RecoveredReplica & { readonly store: GroupStore },
    deps: ReplicaDeps,
    now: { readonly ms: MonotonicMs; readonly wallMs: WallTimeMs },
  ) {
    this.group = recovered.store.group;
    this.#limits = limits;
    this.#deps = deps;
    this.#store = recovered.store;
    this.#raft = recovered.raft;
    this.#consistency = new ConsistencyChecker({ group: this.group, raft: recovered.raft }, deps);
    this.#applier = this.#createApplier(recovered, now.ms);
    this.#service = new ServiceMonitor({
      group: this.group,
      machine: () => this.machine,
      isMetadataCurrent: () => deps.isMetadataCurrent(),
    });
    this.#anchorWriter = new AnchorWriter(this.#clock, deps);
    this.#addScrubbedFiles(recovered);
    this.dedupSync = new DedupSync(() => this.machine, deps);
    this.schedule = new RunSchedule(now.ms);
    this.#nowMs = now.ms;
    this.#wallMs = now.wallMs;
    const status = recovered.raft.status();
    this.recoveredIndex = status.lastIndex;
    this.#role = { role: status.role, leader: status.leader, term: status.term };
    // A node that joins a cluster or has lost its data starts in probation, so only a founding member passes this test.
    const isFounder = status.term === 0 && !status.probation;
    if (isFounder) this.#newCluster.untilMs = now.ms + LEVEL_WITHIN_MS;
    this.#clock.raiseFloor(recovered.machine.now);
    if (recovered.anchor !== undefined) this.#clock.restoreAnchor(recovered.anchor, now);
    this.#lost = new LostBodies({
      crc32: deps.crc32,
      store: recovered.store,
      discarded: recovered.discarded,
      machine: () => this.machine,
      leaderSince: () => this.#clock.leaderSince,
      heldLeases: () => this.#leadership?.heldLeases,
      propose: (...proposal) => this.#leadership?.propose(...proposal),
    });
    this.#fullDisks = new FullDiskPolicy(
      { raft: this.#raft, store: this.#store },
      deps,
      deps.budgets,
    );
    this.#snapshots = new ReplicaSnapshots(new CheckpointScheduler(limits, recovered), {
      node: deps,
      store: recovered.store,
      raft: recovered.raft,
      applier: this.#applier,
      fullDisks: this.#fullDisks,
      isLeader: () => this.isLeader,
      failed: (what) => this.#storeFailed(what),
    });
    this.freezeSnapshot = this.#snapshots.freeze;
  }

  /** Registers the files that this replica keeps outside its store, so that the scrub verifies them too. */
  #addScrubbedFiles({ discarded, dedupStore }: RecoveredReplica): void {
    const { crc32 } = this.#deps;
    this.#store.addScrubbedFiles(() => [
      scrubbedAnchor(this.group, crc32, this.#anchorWriter),
      scrubbedDiscards(discarded, this.group, crc32),
      ...dedupStore.scrubbedFiles(),
    ]);
  }

  #createApplier(
    recovered: RecoveredReplica & { readonly store: GroupStore },
    nowMs: MonotonicMs,
  ): Applier {
    const observers = {
      proposals: {
        take: (index: LogIndex, term: Term) => this.#leadership?.proposals.take(index, term),
      },
      clock: this.#clock,
      consistency: this.#consistency,
    };
    return new Applier(
      recovered,
      observers,
      {
        applied: (entry, machine) => this.#deps.applied(entry, machine),
        newer: (newer) => this.#deps.newer(newer),
        buffers: this.#deps.buffers,
        later: (task) => this.#deps.later(task),
        failed: (what) => this.#storeFailed(what),
      },
      nowMs,
    );
  }

  #createLeadership(): Leadership {
    return new Leadership({
      group: this.group,
      limits: this.#limits,
      node: this.#deps,
      raft: this.#raft,
      applier: this.#applier,
      clock: this.#clock,
      service: this.#service,
      fullDisks: this.#fullDisks,
      writes: this.#writes,
      lost: this.#lost,
      samples: this.history,
      receiveRegistry: this.#receiveRegistry,
      unfinishedCheck: this.#unfinishedCheck,
      newCluster: this.#newCluster,
      role: () => this.#role,
      nowMs: () => this.#nowMs,
      wallMs: () => this.#wallMs,
      storeFailed: (failure) => this.#storeFailed(failure),
    });
  }

  /** The queue state machine. Installing a snapshot replaces it, so callers must not cache it. */
  get machine(): QueueMachine {
    return this.#applier.machine;
  }

  /** After `run` has thrown, the entry that could not be applied, or undefined if the exception had another cause. */
  get failedEntry(): LogIndex | undefined {
    return this.#applier.unfinishedEntry;
  }

  get storeStats(): ReturnType<GroupStore["stats"]> {
    return this.#store.stats();
  }

  get snapshots(): SnapshotAccess {
    return this.#snapshots;
  }

  /** The state that the invariant checks read. */
  get internals(): ReplicaInternals {
    return { leadership: this.#leadership, receives: this.#receiveRegistry };
  }

  get raft(): Raft {
    return this.#raft;
  }

  /** The role, leader and term as of the last `Ready`. */
  get role(): SoftState {
    return this.#role;
  }

  /** Whether this node has just founded the cluster, whose feature level then rises without an operator. */
  get isNewCluster(): boolean {
    return this.#nowMs < this.#newCluster.untilMs;
  }

  get isLeader(): boolean {
    return this.#role.role === "leader";
  }

  /** True once this replica, as the leader, serves requests instead of making them wait. */
  get isServing(): boolean {
    return this.#leadership?.isReady === true;
  }

  /** The messages whose bodies are corrupt here and that no peer could supply at the last repair attempt. */
  get lost(): Pick<LostBodies, "count" | "list"> {
    return this.#lost;
  }

  /** Discards lost messages at an operator's request. `done` receives true once the request is durable. */
  discardLost(refs: readonly BodyRef[], done: (ok: boolean) => void): void {
    this.recordInput();
    this.#lost.discard(refs, done);
  }

  /** The number of long polls waiting on this node. */
  get waitingPolls(): number {
    return this.#leadership?.waitingPolls ?? 0;
  }

  /** True if this replica is the leader, and has collected commands for its next log entry. */
  get hasOpenEntry(): boolean {
    return this.#leadership?.proposals.hasOpen === true;
  }

  /** The workers and run times of the group's queues, if this replica is the leader. */
  get work(): Pick<WorkQueries, "metricsOf" | "outcomesOf"> | undefined {
    return this.#leadership?.receives.roster.hasStarted
      ? this.#leadership.receives.work
      : undefined;
  }

  /** Returns the leader's cluster time, or its best lower bound. */
  clusterNow(nowMs: MonotonicMs): ClusterTimeMs {
    return this.#clock.now(nowMs);
  }

  /** Returns when this replica must next run, which is soon during elections and work without a deadline. */
  nextDeadlineMs(): number {
    const { schedule } = this;
    const isUrgent =
      this.#role.leader === 0 || (schedule.isInUse(this.#nowMs) && this.#needsTicks());
    const timerMs = isUrgent ? 0 : Math.min(this.#raft.nextTimerMs, this.pollDeadlineMs);
    const tickMs = Math.max(timerMs, schedule.earliestTickMs);
    return this.isLeader ? Math.min(tickMs, this.#nowMs + this.untilWorkMs()) : tickMs;
  }

  /** No long poll for messages or results needs a tick before this time. */
  get pollDeadlineMs(): number {
    return this.#leadership?.pollDeadlineMs ?? Number.POSITIVE_INFINITY;
  }

  #needsTicks(): boolean {
    return this.#leadership?.needsTicks || this.history.isSampling || this.machine.sweep(0);
  }

  /** Returns the time until the next deadline or schedule of the state machine. */
  untilWorkMs(): number {
    const { machine } = this;
    const dueMs = Math.min(machine.nextDue() ?? Number.POSITIVE_INFINITY, machine.recordsDueMs);
    const untilScheduleMs = machine.jobs.nextTickMs - this.#wallMs;
    return Math.min(dueMs - this.#clock.now(this.#nowMs), untilScheduleMs);
  }

  /** Names work for which this replica should have been run, or returns undefined. Simulations check this. */
  findOverdueWork(): string | undefined {
    return this.#raft.hasReady() ? "the output of Raft" : this.#leadership?.findOverdueWork();
  }

  // --- events -----------------------------------------------------------------------------------

  /** Includes this replica and its background tasks in the engine's next run. */
  recordInput(): void {
    this.schedule.hasInput = true;
    this.#leadership?.recordChange();
  }

  /** Advances the clock. A request may close a log entry, which must not get a time from before a pause. */
  setTime(nowMs: MonotonicMs, wallMs: WallTimeMs): void {
    this.#nowMs = nowMs;
    this.#wallMs = wallMs;
  }

  /** Advances the clock and fires due timers. Call it every 10 to 100 ms. */
  tick(nowMs: MonotonicMs, wallMs: WallTimeMs): void {
    this.setTime(nowMs, wallMs);
    this.schedule.hasInput = true;
    this.schedule.tickedAtMs = nowMs;
    this.#raft.tick(nowMs);
    this.#leadership?.tick(nowMs);
    this.#snapshots.tick(nowMs);
    this.#consistency.tick(nowMs);
    this.#fullDisks.tick(nowMs, this.isLeader);
    this.dedupSync.tick(nowMs);
    this.machine.expireArchive(this.#clock.now(nowMs));
    this.history.tick(nowMs);
    this.#anchorWriter.tick(nowMs, wallMs);
    if (this.#writes.isSlow(nowMs, this.#limits.slowSyncMs)) {
      this.#deps.slowDisk();
      if (this.isLeader) this.#raft.stepDownFor("slow-disk");
    }
  }

  /** Processes a Raft message from a peer, with the cluster time or catch-up estimate that accompanied it. */
  onMessage(
    message: RaftMessage,
    { clusterTime: leaderTime, estimatedTime }: Pick<RaftPacket, "clusterTime" | "estimatedTime">,
    nowMs: MonotonicMs,
  ): void {
    this.#nowMs = nowMs;
    this.schedule.hasInput = true;
    if (this.group !== 0 && areErasDifferent(message.term, this.#raft.term)) return;
    // A delayed admission must not give an empty replica the vote of the one that this process dropped.
    if (message.kind === "readmit" && message.incarnation <= this.#deps.droppedIncarnation) return;
    const admitted =
      message.kind === "append-request" ? this.#fullDisks.admit(message, nowMs) : message;
    if (admitted === undefined) this.#raft.heardFrom(nowMs, message.from);
    else this.#raft.step(nowMs, admitted);
    if (FOLLOWER_RESPONSES.has(message.kind) && message.term === this.#role.term) {
      this.#clock.recordEstimate(message.from, estimatedTime, nowMs);
    }
    if (leaderTime !== undefined && message.term >= this.#role.term) {
      this.#clock.observeLeaderTime(leaderTime, message.term, nowMs);
      if (this.#clock.isSynchronized)
        this.#service.recordLeaderContact(nowMs, this.#clock.now(nowMs));
    }
  }

  /** Processes a snapshot message, which also counts as contact with its sender. */
  onSnapshotMessage(from: NodeId, message: SnapshotMessage, nowMs: MonotonicMs): void {
    this.#nowMs = nowMs;
    this.schedule.activeAtMs = nowMs;
    this.recordInput();
    this.#raft.heardFrom(nowMs, from);
    this.#snapshots.onMessage(from, message, nowMs);
  }

  /** Records a peer's state hash at an index. */
  onHash(from: NodeId, report: { readonly index: LogIndex; readonly hash: string }): void {
    this.#consistency.recordHash(from, report, this.#nowMs);
  }

  /** Creates a snapshot for a backup that covers the current applied index and at least `from`. */
  snapshot(done: StoreDone<SnapshotSender>, from: LogIndex = logIndex(0)): void {
    this.recordInput();
    this.#snapshots.create(from, done);
  }

  /** Reports that the connection to or from a peer has closed. */
  peerDown(peer: NodeId, nowMs: MonotonicMs): void {
    this.recordInput();
    this.#raft.peerDisconnected(nowMs, peer);
  }

  /** Submits a request. The ticket gets one reply, possibly synchronously. */
  submit(ticket: Ticket, request: EngineRequest): void {
    this.recordInput();
    if (this.#leadership === undefined)
      ticket.reply({ kind: "not-leader", leader: this.#role.leader });
    else this.#leadership.admission.submit(ticket, request, this.#nowMs);
    const isEmptyPoll = request.kind === "receive" && this.#leadership?.proposals.hasOpen !== true;
    if (isEmptyPoll && !this.#needsTicks()) this.schedule.polledAtMs = this.#nowMs;
    else this.schedule.activeAtMs = this.#nowMs;
  }

  /**
   * Cancels a request whose caller has gone. A waiting receive is dropped. If the receive was already proposed, its
   * leases are undone once it is applied.
   */
  cancel(ticket: Ticket): void {
    this.recordInput();
    ticket.cancelled = true;
    this.#leadership?.receives.cancel(ticket);
    this.#leadership?.results.cancel(ticket);
  }

  /** Undoes a grant that could not be delivered, which makes its messages available again. */
  undo(grant: GrantedOutcome): void {
    this.recordInput();
    if (grant.count > 0) this.#leadership?.receives.grants.undo(grant);
  }

  /** Ends all long polls without further waiting, for shutdown. */
  endPolls(): void {
    this.recordInput();
    this.#leadership?.receives.endAll();
    this.#leadership?.results.endAll();
  }

  /**
   * Switches to the state machine loaded from an installed snapshot, which also ends any checkpoint of the old state.
   */
  replaceMachine(machine: QueueMachine, appliedTerm: Term): void {
    this.schedule.activeAtMs = this.#nowMs;
    this.recordInput();
    this.#applier.replaceMachine(machine, appliedTerm);
    this.#clock.raiseFloor(machine.now);
    this.#consistency.reset();
    this.dedupSync.restart();
    this.history.restart();
    this.#snapshots.onLoaded();
  }

  /** Makes this replica the only voter of its group's next era. If it returns false, call it again later. */
  refound(refounding: Refounding, nowMs: MonotonicMs): boolean {
    this.recordInput();
    this.#snapshots.isRefounding = this.#raft.refound(nowMs, refounding);
    return this.#snapshots.isRefounding;
  }

  /** Ends all requests, because the replica is dropped, stopped or superseded. Only `refound` resumes it. */
  close(): void {
    this.#roleChanged({ role: "follower", leader: 0, term: this.#role.term });
    this.#applier.loseOutcomes();
    this.#snapshots.close();
  }

  // --- main loop --------------------------------------------------------------------------------

  /** Processes pending work. Returns true if more work remains, so that it should be called again immediately. */
  run(nowMs: MonotonicMs, wallMs: WallTimeMs): boolean {
    this.setTime(nowMs, wallMs);
    this.#raft.setTime(nowMs);
    this.schedule.hasInput = false;
    // A checkpoint needs the log to be durable up to the applied index. On a full disk, apply only durable entries.
    const isFull = this.#deps.isStorageFull();
    const upTo = isFull ? this.#store.stats().durableIndex : Number.POSITIVE_INFINITY;
    this.#applier.beginRun(nowMs, upTo);
    this.#leadership?.admission.run(nowMs);
    for (let round = 0; round < ROUNDS_MAX && this.#applier.canContinue; round++) {
      this.#leadership?.run();
      const had = this.handleReady();
      this.#fullDisks.entriesSubmitted();
      const applied = this.#applySome();
      if (!had && !applied) {
        this.#snapshots.checkpointIfDue(nowMs);
        this.schedule.dueMs = this.nextDeadlineMs();
        return (
          this.machine.archiveIfDue(this.#clock.now(nowMs)) ||
          this.#leadership?.admission.isDue === true
        );
      }
    }
    return true;
  }

  /** Lets a running checkpoint copy up to `bytesMax` bytes. */
  pump(bytesMax: number): void {
    this.#store.pump(bytesMax);
  }

  /** Processes Raft's `Ready`, and returns false if there is none. Committed entries are left for `run` to apply. */
  handleReady(): boolean {
    if (!this.#raft.hasReady()) return false;
    const ready = this.#raft.ready();
    if (ready.committed !== undefined) this.schedule.activeAtMs = this.#nowMs;
    if (ready.softState !== undefined) this.#roleChanged(ready.softState);
    if (ready.writeId !== undefined) this.#write(ready, ready.writeId);
    for (const message of ready.messages) {
      // Read the time before the frame is queued, so that a follower's estimate is never ahead of the leader.
      if (this.isLeader) this.#deps.sendRaft(message, this.#clock.now(this.#nowMs), undefined);
      else if (message.to !== this.#role.leader) this.#deps.sendRaft(message, undefined, undefined);
      else this.#deps.sendRaft(message, undefined, this.#clock.catchUpEstimate(this.#nowMs));
    }
    if (ready.committed !== undefined) this.#applier.add(ready.committed);
    const reads = this.#leadership?.reads;
    for (const { context, index } of ready.readStates) reads?.confirmed(context, index);
    // The read index may be applied already, in which case no later apply would serve these reads.
    if (ready.readStates.length > 0) this.#leadership?.serveUpTo(this.machine.appliedIndex);
    for (const request of ready.readEntries) {
      this.#store.readEntries(request, (result) =>
        this.#deps.later(() => {
          if (result.ok) this.#raft.entriesRead(request, result.value);
          else this.#storeFailed(result.failure);
        }),
      );
    }
    for (const { to } of ready.sendSnapshots) this.#snapshots.sendTo(to, this.#nowMs);
    return true;
  }

  #write(ready: Ready, writeId: number): void {
    this.schedule.activeAtMs = this.#nowMs;
    this.#writes.began(this.#nowMs);
    this.#store.append({ hardState: ready.hardState, entries: ready.entries }, (result) =>
      this.#deps.afterWrite(() => {
        this.schedule.hasInput = true;
        this.#writes.ended(this.#nowMs);
        if (result.ok) this.#persisted(writeId, ready.entries);
        else this.#storeFailed(result.failure);
      }),
    );
  }

  #persisted(writeId: number, entries: readonly Entry[]): void {
    this.#raft.setTime(this.#nowMs);
    this.#raft.persisted(writeId);
    this.#recordMatchVectors(entries);
  }

  /**
   * Records match vectors as soon as their entries are durable, because a node on a stale disk may campaign before the
   * entries are applied.
   */
  #recordMatchVectors(entries: readonly Entry[]): void {
    for (const entry of entries) {
      const vector = entry.kind === "commands" ? readMatchVector(entry.data) : undefined;
      if (vector !== undefined) this.#raft.recordMatchVector(entry, vector);
    }
  }

  #roleChanged(state: SoftState): void {
    this.schedule.activeAtMs = this.#nowMs;
    const previous = this.#leadership;
    this.#role = state;
    this.#store.setLeading(state.role === "leader", state.term);
    if (state.role === "leader" && previous === undefined) {
      this.#snapshots.isRefounding = false;
      this.#clock.startLeading(state.term, this.#nowMs);
      this.#leadership = this.#createLeadership();
    } else if (state.role !== "leader" && previous !== undefined) {
      // Drop the leadership first, because the callers that are notified below may submit new requests synchronously.
      this.#leadership = undefined;
      this.#clock.stopLeading(this.#nowMs);
      previous.stepDown(state.leader);
      this.#snapshots.outgoing.stopAll();
    }
    this.#deps.roleChanged(state);
  }

  #applySome(): boolean {
    // Every node serves calls from its own copy of group 0, so its entries are applied without delay.
    const mayWait = this.group !== 0 && this.#role.role === "follower";
    if (mayWait && !this.#applier.isBatchDue) return false;
    const last = this.#applier.run();
    if (last === undefined) return false;
    this.schedule.activeAtMs = this.#nowMs;
    this.freezeSnapshot.onApplied();
    this.#leadership?.serveUpTo(last);
    for (const queue of this.machine.drainWoken()) this.#leadership?.receives.markWoken(queue);
    // Followers drain the list too, because it would otherwise grow without a limit.
    for (const { queueId, sequence } of this.machine.jobs.drainEnded())
      this.#leadership?.results.ended(queueId, sequence);
    this.#leadership?.results.checkWatches();
    return true;
  }

  #storeFailed(what: StoreFailure): void {
    // "no-space" is retried and "closed" means shutdown. The store reports corruption to the node itself, after marking
    // the directory. Exiting before that would make every restart hit the same corruption.
    if (what.code === "no-space" || what.code === "closed" || what.code === "damaged") return;
    this.#deps.fatal(`storage: ${what.message}`);
  }
}
