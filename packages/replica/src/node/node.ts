/**
 * The engine of one node, which owns its storage, its replicas and its request router. Every input is queued and then
 * processed by `run`. The engine never blocks and is deterministic: the same inputs at the same times produce the same
 * outputs. The server drives it with real sockets and disks, and the simulator with a virtual clock.
 */
import type {
  ClusterTimeMs,
  GroupId,
  Incarnation,
  MonotonicMs,
  NodeId,
  WallTimeMs,
} from "@kqueuey/base";
import { incarnation, monotonic, wallTime } from "@kqueuey/base";
import { LEVEL_MIN, PARTITIONED } from "@kqueuey/queue";
import type { StepDownReason } from "@kqueuey/raft";
import type { ErasureStats, MemberAddress, ScrubStats } from "@kqueuey/storage";
import type { EngineReply, Failure, RequestHandle, TracedRequest } from "../api/engine-request.ts";
import { failure } from "../api/engine-request.ts";
import type { NodeConfig, NodeEvents } from "../api/node-config.ts";
import type { Channel, EnginePorts } from "../api/ports.ts";
import type { ReplicaFault } from "../apply/replica-fault.ts";
import { BackupCoordinator } from "../backup/backup-coordinator.ts";
import { ResponseBudget } from "../budgets/response-budget.ts";
import type { Replica } from "../group/replica.ts";
import type { ClusterHealth } from "../health/cluster-health.ts";
import type { NodeReport } from "../health/peer-status.ts";
import type { Layout } from "../layout/layout.ts";
import { METADATA_GROUP } from "../layout/layout.ts";
import type { AddressBook } from "../membership/address-book.ts";
import { Migration } from "../migration/migration.ts";
import { createPartitionRouter, type PartitionRouter } from "../partitions/partition-router.ts";
import type { Plan } from "../placement/plan.ts";
import type { PlannerSettings } from "../placement/planner-settings.ts";
import { PausedQueues } from "../receives/paused-queues.ts";
import type { PeerRepair } from "../repair/peer-repair.ts";
import type { CommandStager } from "../routing/command-stager.ts";
import type { FrameDispatcher } from "../routing/frame-dispatcher.ts";
import { GroupTable } from "../routing/group-table.ts";
import type { Router } from "../routing/router.ts";
import { type Phase, Startup } from "../startup/startup.ts";
import { FatalErrors } from "./fatal-errors.ts";
import { IdleDetector } from "./idle-detector.ts";
import { NodePeers } from "./node-peers.ts";
import { NodeReadiness } from "./node-readiness.ts";
import { createNodeRepair } from "./node-repair.ts";
import { createNodeRouting } from "./node-routing.ts";
import { NodeTimers } from "./node-timers.ts";
import { PlacementController } from "./placement-controller.ts";
import { ReplicaSet } from "./replica-set.ts";

/** One node of a cluster. See index.ts for the host's contract. */
export class NodeEngine {
  /** The paused queues. The host keeps this set up to date. */
  readonly paused: PausedQueues = new PausedQueues();
  /** The leaders of the data groups, and each node's report on its replicas. */
  readonly groups: GroupTable = new GroupTable();
  /** Captures all groups at one instant, for a backup. */
  readonly backups: BackupCoordinator;
  /** Serves the calls to partitioned queues, and holds their long polls. */
  readonly partitions: PartitionRouter;
  /** Which nodes reach each other, and how loaded they are. */
  readonly health: ClusterHealth;
  readonly lineage: NodePeers["lineage"];
  readonly #config: NodeConfig;
  readonly #ports: EnginePorts;
  readonly #events: NodeEvents;
  readonly #errors: FatalErrors;
  readonly #router: Router;
  readonly #stager: CommandStager;
  readonly #responseBudget = new ResponseBudget();
  readonly #peers: NodePeers;
  readonly #readiness: NodeReadiness;
  readonly #timers: NodeTimers;
  readonly #migration: Migration;
  readonly #repair: PeerRepair;
  readonly #dispatcher: FrameDispatcher;
  readonly #startup: Startup;
  readonly #replicas: ReplicaSet;
  readonly #placement: PlacementController;
  readonly #idle = new IdleDetector({
    diskChanges: () => this.#startup.storage?.diskChanges ?? 0,
    isWaiting: () => this.phase !== "running" || this.#router.hasWaitingCalls,
    needsTicks: () =>
      this.#router.forwarded.hasBacklog ||
      this.#peers.links.hasTransfers ||
      this.#timers.needsTicks(this.#nowMs),
    nextDeadlineMs: () =>
      Math.min(
        this.#router.nextScanMs,
        this.partitions.nextEndMs,
        this.#startup.storage?.confirmDueMs ?? Infinity,
      ),
    nextTickMs: () => this.#timers.dueMs,
    maySkipTicksFor: (ms) => this.#timers.maySkipTicksFor(ms, this.#nowMs),
    replicas: () => this.replicas(),
  });
  #inbox: (() => void)[] = [];
  /** True during the part of a run in which a new call needs no further run. */
  #isRouting = false;
  #nowMs: MonotonicMs = monotonic(0);
  #wallMs: WallTimeMs = wallTime(0);

  constructor(config: NodeConfig, hostPorts: EnginePorts, events: NodeEvents) {
    this.#config = config;
    this.#events = events;
    this.#errors = new FatalErrors(events);
    this.#peers = this.#createPeers(hostPorts);
    this.health = this.#peers.health;
    this.lineage = this.#peers.lineage;
    this.#migration = this.#createMigration();
    const ports = { ...hostPorts, net: this.#peers.net };
    this.#ports = ports;
    this.#replicas = this.#createReplicaSet();
    const { stager, router, dispatcher } = createNodeRouting(config, this, {
      ports,
      events,
      idle: this.#idle,
      peers: this.#peers,
      replicas: this.#replicas,
      migration: this.#migration,
      responseBudget: this.#responseBudget,
      repair: () => this.#repair,
      startup: () => this.#startup,
    });
    this.#stager = stager;
    this.#router = router;
    this.#dispatcher = dispatcher;
    this.partitions = createPartitionRouter(config, this, this.#replicas.budgets, {
      wake: () => this.#wakeForCall(),
      emptyReceive: events.emptyReceive,
    });
    this.#repair = createNodeRepair(ports, this.#replicas, {
      links: this.#peers.links,
      later: (task) => this.#later(task),
      log: events.log,
    });
    this.backups = this.#createBackupCoordinator();
    this.#startup = this.#createStartup();
    this.#placement = new PlacementController(config, this, events);
    this.#readiness = this.#createReadiness();
    this.#timers = this.#createTimers();
  }

  // --- inputs -----------------------------------------------------------------------------------

  /** Opens the data directory. Startup then proceeds in later runs. */
  open(nowMs: MonotonicMs, wallMs: WallTimeMs): void {
    this.#nowMs = nowMs;
    this.#wallMs = wallMs;
    this.#startup.open();
  }

  /** Queues a frame from an authenticated peer. If the frame is pooled, the engine takes over its reference. */
  onFrame(from: NodeId, channel: Channel, bytes: Uint8Array): void {
    this.#enqueue(() => this.#peers.links.onFrame(from, channel, bytes));
  }

  /** Reports that a frame on the main channel has been arriving for another 100 ms and is still incomplete. */
  onPartialFrame(from: NodeId): void {
    this.#later(() => this.#peers.onPartialFrame(from));
  }

  /** Reports a new connection to a peer. Only the main channel matters. */
  onPeerUp(peer: NodeId, channel: Channel): void {
    if (channel !== "main") return;
    this.#later(() => {
      this.#startup.greet(peer);
      this.#peers.statusReporter.sendTo([peer]);
      this.#router.forwarded.peerUp(peer);
    });
  }

  /** Reports a closed connection to or from a peer. Only the main channel matters. */
  onPeerDown(peer: NodeId, channel: Channel): void {
    if (channel !== "main") return;
    this.#later(() => {
      this.#peers.forget(peer);
      this.#replicas.heartbeats.forget(peer);
      for (const replica of this.#replicas.values()) replica.peerDown(peer, this.#nowMs);
      this.#router.peerDown(peer);
      this.backups.peerDown(peer);
    });
  }

  /**
   * Sends a request to a group's leader, local or remote. `done` is called once, either synchronously or during a run.
   * A malformed or unroutable request gets a failure reply.
   */
  call(group: GroupId, request: TracedRequest, done: (reply: EngineReply) => void): RequestHandle {
    if (this.#errors.hasFailed || this.phase === "stopped") {
      done(failure("UNAVAILABLE", "this node is stopping: retry on another node"));
      return 0;
    }
    if (request.kind === "receive") this.#idle.recordInput();
    else this.#idle.recordActivity();
    this.#wakeForCall();
    if (group === PARTITIONED) return this.partitions.call(request, done);
    return this.#router.call(group, request, done);
  }

  /** Releases a receive's body records after their last use. Their memory may be overwritten from then on. */
  released(records: readonly Uint8Array[]): void {
    this.#ports.buffers?.endLoan(records);
    if (!this.#responseBudget.holds(records)) return;
    this.#idle.recordActivity();
    this.#enqueue(() => {
      this.#responseBudget.release(records);
      this.#replicas.recordInput();
    });
  }

  /** Cancels a call whose caller has gone. */
  cancel(handle: RequestHandle): void {
    if (handle < 0) this.partitions.cancel(handle);
    else this.#router.cancel(handle);
    this.#idle.endQuiescence();
    this.#ports.wake();
  }

  /** Starts a graceful shutdown: ends long polls with empty responses and transfers leadership. */
  beginStop(): void {
    this.#later(() => {
      for (const replica of this.#replicas.values()) {
        replica.endPolls();
        replica.raft.stepDownFor("shutdown");
      }
    });
  }

  /** Ends all long polls, including those forwarded to other nodes. */
  endPolls(): void {
    this.#later(() => {
      for (const replica of this.#replicas.values()) replica.endPolls();
      this.#router.endPolls();
      this.partitions.endPolls();
    });
  }

  /** Fails all calls in flight. A stopping node uses it when it cannot reach a quorum. */
  endCalls(): void {
    this.#later(() => {
      this.partitions.endCalls();
      this.#router.endCalls();
    });
  }

  /** Transfers leadership to another node, because this one is too slow or should not lead. */
  stepDown(reason: StepDownReason): void {
    this.#later(() => {
      for (const replica of this.#replicas.values()) replica.raft.stepDownFor(reason);
    });
  }

  /** Completes pending writes and stops permanently. */
  stop(done: () => void): void {
    this.#startup.stop(done);
  }

  /** Processes all queued inputs. Call it soon after each `wake`, and when `sleepMs` has passed. */
  run(nowMs: MonotonicMs, wallMs: WallTimeMs): void {
    if (this.#errors.hasFailed || this.phase === "stopped") return;
    this.#nowMs = nowMs;
    this.#wallMs = wallMs;
    this.#router.beginRun(nowMs);
    this.#replicas.setTime(nowMs, wallMs);
    const stallMs = this.health.stalls.recordRun(nowMs, this.#idle.plannedSleepMs);
    if (stallMs > 0) for (const { raft } of this.replicas()) raft.stalled(nowMs, stallMs);
    if (stallMs > 0) this.#idle.endQuiescence();
    const tasks = this.#inbox;
    this.#inbox = [];
    this.#isRouting = true;
    for (const task of tasks) task();
    this.#peers.links.run(nowMs);
    this.#replicas.followEras(this.#startup.storage?.boot);
    this.#timers.run(nowMs, wallMs);
    this.#responseBudget.tick(nowMs);
    this.#route(nowMs);
    // A send has woken receives of a partitioned queue, which can still share its entry.
    if (this.partitions.hasChanges) this.#route(nowMs);
    this.#isRouting = false;
    const more = this.#replicas.run(nowMs, wallMs, this.#idle.pace);
    if (more) this.#idle.endQuiescence();
    const hasCalls = this.#router.hasUnstartedCalls || this.partitions.hasChanges;
    if (more || hasCalls || this.#inbox.length > 0) this.#ports.wake();
  }

  /** Returns how long after the last run the next one is due if no `wake` comes first: 10 to 200 ms. */
  sleepMs(): number {
    return this.#idle.sleepMs(this.#nowMs);
  }

  // --- queries for endpoints and operators ------------------------------------------------------

  /** Returns this node's replica of a group, once it is open. */
  replica(group: GroupId): Replica | undefined {
    return this.#replicas.get(group);
  }

  /** Returns this node's open replicas. */
  replicas(): Iterable<Replica> {
    return this.#replicas.values();
  }

  /** Returns the faults of the data replicas that a bug has stopped. `replica` does not return those replicas. */
  stoppedReplicas(): readonly ReplicaFault[] {
    return [...this.#replicas.stopped()];
  }

  /** The placement of the data groups according to this node's replica of group 0, once there is one. */
  get layout(): Layout | undefined {
    return this.#replicas.layout;
  }

  /** False only in tests that disable placement, whose clusters never get data groups. */
  get hasPlacement(): boolean {
    return this.#config.placement?.isDisabled !== true;
  }

  /** True once this node's copy of group 0 has a feature level that is served. Calls wait until then. */
  get isMigrated(): boolean {
    return this.#migration.isComplete;
  }

  /** Returns the planner's steps as this node sees them, or undefined before the first layout. */
  plan(): Plan | undefined {
    return this.#placement.plan();
  }

  /** Stops or resumes the planner, or sets the replication factor. `done` gets no failure if that is committed. */
  configurePlanner(settings: PlannerSettings, done: (failed: Failure | undefined) => void): void {
    this.#placement.settings.write(settings, done);
  }

  /** Assesses or recovers a data group that has lost its quorum. */
  get recovery(): Pick<PlacementController["recovery"], "request"> {
    return this.#placement.recovery;
  }

  /** Returns why this node is not ready, or undefined if it is. No other node should be stopped until it is ready. */
  unreadyReason({ ignoresLag }: { readonly ignoresLag?: boolean } = {}): string | undefined {
    return ignoresLag ? this.#readiness.whyUnavailable() : this.#readiness.whyUnready();
  }

  /** Returns why a replica that a group relies on is behind, or undefined if none is. See replica-lag.ts. */
  lagReason(): string | undefined {
    return this.#readiness.whyBehind();
  }

  /** True if this node's copy of group 0 is recent enough to serve calls to data groups. See metadata-lag.ts. */
  get isMetadataCurrent(): boolean {
    return this.#peers.groupReporter.isCurrent;
  }

  /** True while the node only exchanges heartbeats and statuses. See idle-detector.ts. */
  get isQuiescent(): boolean {
    return this.#idle.isQuiescent;
  }

  /** This node's incarnation, or 0 before it is admitted. */
  get incarnation(): Incarnation {
    return this.#replicas.get(METADATA_GROUP)?.raft.status().incarnation ?? incarnation(0);
  }

  /** The current stage of the node's life cycle. */
  get phase(): Phase["kind"] {
    return this.#startup.phase.kind;
  }

  /** The number of WAL fsyncs since the process started, and the applied index of group 0. */
  get log(): { readonly syncs: number; readonly appliedIndex: number } {
    const syncs = this.#startup.storage?.walStats().syncs ?? 0;
    return { syncs, appliedIndex: this.#replicas.get(METADATA_GROUP)?.raft.status().applied ?? 0 };
  }

  /** The progress of the background scrub, once the data directory is open. */
  get scrub(): ScrubStats | undefined {
    return this.#startup.storage?.scrubStats();
  }

  get erasure(): ErasureStats | undefined {
    return this.#startup.storage?.erasure;
  }

  /** True if the disk has no space to extend the WAL. */
  get isStorageFull(): boolean {
    return this.#startup.storage?.isLogFull === true;
  }

  /** The node's memory budget, and the use that eviction cannot reduce. */
  get memory(): { readonly budgetBytes: number; readonly retainedBytes: number } {
    return this.#replicas.memoryMonitor;
  }

  /** Why this node counts as failed for lack of memory, if it does. */
  get memoryShortage(): string | undefined {
    return this.#replicas.suspended.shortage;
  }

  /** Runs `task` in the engine's next run. Replicas may only be accessed from within a run. */
  schedule(task: () => void): void {
    this.#later(task);
  }

  /** Returns the best estimate of a group's cluster time, from which the remaining time of a lease is computed. */
  clusterNow(group: GroupId, nowMs: MonotonicMs): ClusterTimeMs | undefined {
    const replica = this.#replicas.get(group);
    // A replica that knows no leader may never have heard one.
    const isFollowing = group === METADATA_GROUP || replica?.role.leader !== 0;
    return (
      (isFollowing ? replica?.clusterNow(nowMs) : undefined) ?? this.groups.clusterNow(group, nowMs)
    );
  }

  /** Returns the leader of a group to which calls are sent, or 0 if it is unknown. */
  leaderOf(group: GroupId): NodeId | 0 {
    return this.#router.leaderOf(group);
  }

  /** Returns the latest known status of every node, including this one. */
  reports(nowMs: MonotonicMs): readonly NodeReport[] {
    return this.members.map(({ id }) => this.#peers.reportOf(id, nowMs));
  }

  /** Returns the latest known status of the other nodes. Unlike `reports`, it does not call the host's `conditions`. */
  peerReports(nowMs: MonotonicMs): readonly NodeReport[] {
    return this.#peers.addressBook.others.map((id) => this.#peers.statuses.report(id, nowMs));
  }

  /** All members, including this node, and their addresses. */
  get members(): readonly MemberAddress[] {
    return this.#peers.addressBook.members;
  }

  /** True if every member is connected and runs a supported release. */
  get areAllConnected(): boolean {
    return this.members.every(({ id }) => this.#peers.features.hasReported(id));
  }

  /** Returns true if the process currently running as `peer` supports the named feature. */
  understands(peer: NodeId, feature: string): boolean {
    return this.#peers.features.understands(peer, feature);
  }

  /** Decides which nodes may connect, and records the addresses of new members. */
  get addressBook(): Pick<AddressBook, "introduce" | "checkPeer"> {
    return this.#peers.addressBook;
  }

  /** The state that the invariant checks read. */
  get internals(): { router: Router; budgets: ReplicaSet["budgets"] } {
    return { router: this.#router, budgets: this.#replicas.budgets };
  }

  // --- internals --------------------------------------------------------------------------------

  get #levelMin(): number {
    return this.#config.pinnedLevel ?? LEVEL_MIN;
  }

  #createPeers(ports: EnginePorts): NodePeers {
    return new NodePeers(this.#config, {
      ports,
      dispatch: (source, frame) => this.#dispatcher.dispatch(source, frame, this.#nowMs),
      events: this.#events,
      groups: this.groups,
      idle: this.#idle,
      levelMin: this.#levelMin,
      metadata: () => this.#replicas.get(METADATA_GROUP),
      replicas: () => this.#replicas,
      storage: () => this.#startup.storage,
      isGreeting: () => this.phase === "greeting",
      hasFailed: () => this.#errors.hasFailed,
      nowMs: () => this.#nowMs,
      wallMs: () => this.#wallMs,
    });
  }

  #createMigration(): Migration {
    return new Migration({
      levelMin: this.#levelMin,
      metadata: () => this.#replicas.get(METADATA_GROUP),
      call: (request, done) => this.call(METADATA_GROUP, request, done),
      log: this.#events.log,
    });
  }

  #createReplicaSet(): ReplicaSet {
    return new ReplicaSet(this.#config, {
      ports: this.#ports,
      events: this.#events,
      paused: this.paused,
      levelMin: this.#levelMin,
      responseBudget: this.#responseBudget,
      peers: this.#peers.statuses,
      groups: this.groups,
      isConnected: (peer) => this.#peers.features.hasReported(peer),
      otherNodes: () => this.#peers.addressBook.others,
      understands: (peer, feature) => this.#peers.features.understands(peer, feature),
      nowMs: () => this.#nowMs,
      wallMs: () => this.#wallMs,
      // Unlike `#later`, this leaves the other replicas idle, because a replica's task concerns only that replica.
      later: (task) => {
        this.#idle.recordActivity();
        this.#enqueue(task);
      },
      call: (group, request, done) => this.call(group, request, done),
      isStorageFull: () => this.isStorageFull,
      isMetadataCurrent: () => this.isMetadataCurrent,
      roleChanged: (group, state) => {
        this.#events.roleChanged(group, state);
        this.#replicas.reportLostEntries();
        this.#peers.statusReporter.sendTo(this.#peers.addressBook.others);
        this.#router.leaderChanged();
        this.#idle.recordRareEvent();
        this.#ports.wake();
      },
      removed: (group) => this.#repair.forget(group),
      stateLoaded: () => {
        this.#peers.lineage.refresh();
        this.#migration.loaded(this.#startup.storage);
      },
      loadFailed: (what) => this.#errors.loadFailed(what),
      reject: (rejection) => this.#errors.rejectDirectory(rejection),
      fatal: (reason) => this.#errors.die(reason),
    });
  }

  #createStartup(): Startup {
    return new Startup(
      this.#config,
      { ports: this.#ports, events: this.#events },
      {
        addressBook: this.#peers.addressBook,
        replicas: this.#replicas,
        repair: (group) => this.#repair.of(group),
        nowMs: () => this.#nowMs,
        later: (task) => this.#later(task),
        term: () => this.#replicas.get(METADATA_GROUP)?.raft.status().term,
        loaded: (store, recovered) => this.#replicas.add(store, recovered),
        loadFaultHandler: (store) => this.#replicas.loadFaultHandler(store),
        loadFailed: (what) => this.#errors.loadFailed(what),
        storeFailed: (what) => this.#errors.storeFailed(what),
        reject: (rejection) => this.#errors.rejectDirectory(rejection),
      },
    );
  }

  #createTimers(): NodeTimers {
    return new NodeTimers({
      addressBook: this.#peers.addressBook,
      backups: this.backups,
      diskSpace: this.#peers.statuses.diskSpace,
      events: this.#events,
      electsEarly: this.#config.electsEarly,
      groupReporter: this.#peers.groupReporter,
      health: this.health,
      idle: this.#idle,
      lineage: this.#peers.lineage,
      migration: this.#migration,
      peerReports: () => this.peerReports(this.#nowMs),
      placement: this.#placement,
      readiness: this.#readiness,
      repair: this.#repair,
      replicas: this.#replicas,
      startup: this.#startup,
      statusReporter: this.#peers.statusReporter,
    });
  }

  #createReadiness(): NodeReadiness {
    return new NodeReadiness(this.#config.id, this, {
      phase: () => this.#startup.phase,
      whyRepairIsStuck: () => this.#repair.whyStuck(),
      describePeerConflicts: () => this.#peers.describeConflicts(),
      whyMigrationIsIncomplete: () => this.#migration.whyIncomplete(),
      hasGroups: this.hasPlacement,
      replicaLag: this.#peers.replicaLag,
      report: (peer) => this.#peers.statuses.report(peer, this.#nowMs),
    });
  }

  #createBackupCoordinator(): BackupCoordinator {
    return new BackupCoordinator({
      id: this.#config.id,
      ports: this.#ports,
      node: this,
      later: (task) => this.#later(task),
      nowMs: () => this.#nowMs,
      wallMs: () => this.#wallMs,
    });
  }

  /** Schedules a task that may give work to any replica, including an idle one. */
  #later(task: () => void): void {
    this.#idle.recordRareEvent();
    this.#enqueue(() => {
      task();
      this.#replicas.recordInput();
    });
  }

  #route(nowMs: MonotonicMs): void {
    this.partitions.run(nowMs, this.#idle.pace);
    this.#router.run(nowMs);
    this.#stager.run(nowMs);
  }

  #wakeForCall(): void {
    if (!this.#isRouting) this.#ports.wake();
  }

  #enqueue(task: () => void): void {
    this.#inbox.push(task);
    this.#ports.wake();
  }
}
