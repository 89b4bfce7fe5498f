/**
 * The periodic work of a node engine. A *tick* fires the timers of every component, as often as the node's pace
 * requires (see idle-detector.ts). Between its ticks, a quiescent node fires only Raft's timers.
 */
import type { MonotonicMs, WallTimeMs } from "@kqueuey/base";
import type { NodeEvents } from "../api/node-config.ts";
import type { BackupCoordinator } from "../backup/backup-coordinator.ts";
import {
  IDLE_AFTER_MS,
  SLEEP_MS_MAX,
  STEADY_TICK_MS_MIN,
  TICK_EVERY_MS,
} from "../clock/tick-intervals.ts";
import type { ClusterHealth } from "../health/cluster-health.ts";
import type { DiskSpace } from "../health/disk-space.ts";
import { type NodeReport, STATUS_EVERY_MS } from "../health/peer-status.ts";
import { ReadinessLog } from "../health/readiness.ts";
import type { StatusReporter } from "../health/status-reporter.ts";
import { METADATA_GROUP } from "../layout/layout.ts";
import type { AddressBook } from "../membership/address-book.ts";
import type { LineageFilter } from "../membership/lineage-filter.ts";
import type { Migration } from "../migration/migration.ts";
import type { PeerRepair } from "../repair/peer-repair.ts";
import type { GroupReporter } from "../routing/group-reporter.ts";
import { FirstElection } from "../startup/first-election.ts";
import type { Startup } from "../startup/startup.ts";
import { HEAD_START_MS, type IdleDetector } from "./idle-detector.ts";
import type { NodeReadiness } from "./node-readiness.ts";
import type { PlacementController } from "./placement-controller.ts";
import type { ReplicaSet } from "./replica-set.ts";

/**
 * A steady or quiescent node repeats the reports that never expire only this often. A quiescent node also ticks its
 * storage only then, and its other ticks are *brief*.
 */
const FULL_REPORT_EVERY_MS = 2_000;
/** A steady node that has ticked more recently than this does not follow the leader of group 0. */
const FOLLOWING_TICK_MS_MIN = 40;
/** In a stable cluster, a ticking node checks its health, its placement and its reports only this often. */
const STABLE_CHECK_EVERY_MS = 50;

/** The components that have timers. */
export interface NodeTimersDeps {
  readonly addressBook: AddressBook;
  readonly backups: BackupCoordinator;
  readonly diskSpace: DiskSpace;
  readonly events: NodeEvents;
  readonly electsEarly: boolean;
  readonly groupReporter: GroupReporter;
  readonly health: ClusterHealth;
  readonly idle: IdleDetector;
  readonly lineage: LineageFilter;
  readonly migration: Migration;
  readonly placement: PlacementController;
  readonly readiness: NodeReadiness;
  readonly repair: PeerRepair;
  readonly replicas: ReplicaSet;
  readonly startup: Startup;
  readonly statusReporter: StatusReporter;
  peerReports(): readonly NodeReport[];
}

/** Decides which timers each engine run fires. */
export class NodeTimers {
  readonly #deps: NodeTimersDeps;
  readonly #readinessLog = new ReadinessLog();
  readonly #firstElection = new FirstElection({
    metadata: () => this.#deps.replicas.get(METADATA_GROUP),
    loadedReplicas: () =>
      this.#deps.startup.phase.kind === "running" ? this.#deps.replicas.values() : undefined,
    peerReports: () => this.#deps.peerReports(),
    announce: () => this.#deps.statusReporter.sendTo(this.#deps.addressBook.others),
  });
  /** The time of the last tick that was not brief. */
  #tickedAtMs = Number.NEGATIVE_INFINITY;
  #nextRaftTickMs = 0;
  #nextMetadataMs = 0;
  #nextCheckMs = 0;
  #nextStatusMs = 0;
  #nextFullReportMs = 0;

  constructor(deps: NodeTimersDeps) {
    this.#deps = deps;
  }

  /** When the node or one of its replicas must tick, unless the node is quiescent. */
  get dueMs(): number {
    const { replicas } = this.#deps;
    const headStartMs = replicas.get(METADATA_GROUP)?.isLeader === true ? HEAD_START_MS : 0;
    return Math.min(this.#tickedAtMs + SLEEP_MS_MAX - headStartMs, replicas.dueMs);
  }

  /** Returns true while group 0 is changing, or the use of the disk or of memory must be followed closely. */
  needsTicks(nowMs: MonotonicMs): boolean {
    const { replicas, startup } = this.#deps;
    if (startup.storage?.needsTicks === true || !replicas.memoryMonitor.isAmple) return true;
    return this.#isMetadataChanging(nowMs);
  }

  /** Fires the timers that are due. */
  run(nowMs: MonotonicMs, wallMs: WallTimeMs): void {
    const { idle, replicas, startup } = this.#deps;
    const { pace } = idle;
    const { storage } = startup;
    storage?.setTime(nowMs);
    const sinceMs = nowMs - this.#tickedAtMs;
    if (pace === "steady" && !this.#isSteadyTickDue(sinceMs)) {
      if (storage !== undefined && nowMs >= storage.confirmDueMs) storage.tick(nowMs);
      return;
    }
    if (sinceMs < TICK_EVERY_MS) return;
    const isQuiescent = pace === "quiescent";
    if (isQuiescent && nowMs < this.#nextRaftTickMs) return;
    this.#nextRaftTickMs = nowMs + TICK_EVERY_MS;
    if (isQuiescent && nowMs < this.#nextStatusMs) replicas.tickRaft(nowMs, wallMs);
    else this.#tick(nowMs, wallMs);
  }

  /**
   * The leader of group 0 sets the rhythm, and its heartbeat makes the other nodes tick. Their responses then share a
   * frame with their own heartbeats, and they need no timer.
   */
  #isSteadyTickDue(sinceMs: number): boolean {
    if (sinceMs < FOLLOWING_TICK_MS_MIN) return false;
    const metadata = this.#deps.replicas.get(METADATA_GROUP);
    if (metadata?.isLeader === true) return sinceMs >= STEADY_TICK_MS_MIN;
    return sinceMs >= SLEEP_MS_MAX || metadata?.schedule.hasInput === true;
  }

  /** Returns true if the cluster is healthy, and no component other than the replicas needs a tick within `ms`. */
  maySkipTicksFor(ms: number, nowMs: MonotonicMs): boolean {
    const { health, replicas, startup } = this.#deps;
    const { storage } = startup;
    if (storage === undefined || storage.isLogFull || storage.hasBackgroundWork) return false;
    if (replicas.memoryMonitor.isEvicting) return false;
    return this.#isStable(nowMs) && health.staysHealthyFor(ms);
  }

  #tick(nowMs: MonotonicMs, wallMs: WallTimeMs): void {
    const deps = this.#deps;
    const { isQuiescent } = deps.idle;
    const isSteady = deps.idle.pace === "steady";
    const isBrief = isQuiescent && nowMs < this.#nextFullReportMs;
    if (!isBrief) this.#tickedAtMs = nowMs;
    deps.idle.recordTick();
    deps.repair.tick(nowMs);
    deps.backups.tick(nowMs);
    deps.migration.tick(nowMs);
    deps.diskSpace.tick(nowMs);
    const { storage } = deps.startup;
    storage?.requireFormat(deps.replicas.get(METADATA_GROUP)?.machine.level ?? 1);
    if (!isBrief) storage?.tick(nowMs, { wallMs, reachesAllPeers: this.#reachesAllPeers });
    if (!isBrief) this.#followMetadata(nowMs);
    if (!isBrief) deps.replicas.memoryMonitor.tick(nowMs);
    // A heartbeat that fell due before the next tick would wake this node and its peers once more.
    if (isSteady)
      for (const { raft } of deps.replicas.values())
        raft.expediteHeartbeat(nowMs + SLEEP_MS_MAX + TICK_EVERY_MS);
    deps.replicas.tick(nowMs, wallMs);
    const isStable = this.#isStable(nowMs);
    if (!isStable || nowMs >= this.#nextCheckMs) {
      // The first tick in a stable cluster must still check, so that it reports a new leader.
      this.#nextCheckMs = isStable ? nowMs + STABLE_CHECK_EVERY_MS : nowMs;
      if (deps.electsEarly) this.#firstElection.tick(nowMs);
      deps.health.tick();
      deps.placement.tick(nowMs, isQuiescent);
      // The report on the groups follows every status, so a brief tick need not check it for changes.
      if (!isBrief) deps.groupReporter.tick();
    }
    if (nowMs < this.#nextStatusMs && !deps.statusReporter.hasUrgentChange) return;
    this.#nextStatusMs = nowMs + STATUS_EVERY_MS;
    const hasNews = !isBrief && deps.statusReporter.takeNews(deps.health.stalls.load);
    const isRepeated = isSteady && !hasNews && nowMs < this.#nextFullReportMs;
    if (isBrief || isRepeated) deps.statusReporter.sendStatusTo(deps.addressBook.others);
    else this.#sendFullReport(nowMs);
  }

  readonly #reachesAllPeers = (): boolean =>
    this.#deps.addressBook.others.every((peer) => this.#deps.health.reaches(peer));

  /** Returns true if the placement is stable, group 0 is not changing and no group is electing a leader. */
  #isStable(nowMs: MonotonicMs): boolean {
    const { placement, replicas } = this.#deps;
    if (!placement.isStable || this.#isMetadataChanging(nowMs)) return false;
    for (const replica of replicas.values())
      if (replica.isLeader ? !replica.isServing : replica.role.leader === 0) return false;
    return true;
  }

  /** Returns true if group 0 has recently had a request or an entry. */
  #isMetadataChanging(nowMs: MonotonicMs): boolean {
    const metadata = this.#deps.replicas.get(METADATA_GROUP);
    return metadata === undefined || nowMs - metadata.schedule.activeAtMs < IDLE_AFTER_MS;
  }

  /** Adapts the node to its copy of group 0: on every tick while that is changing, and otherwise every 100 ms. */
  #followMetadata(nowMs: MonotonicMs): void {
    const { addressBook, lineage, replicas, startup } = this.#deps;
    if (nowMs < this.#nextMetadataMs && !this.#isMetadataChanging(nowMs)) return;
    this.#nextMetadataMs = nowMs + SLEEP_MS_MAX;
    lineage.refresh();
    addressBook.addLogMembers();
    startup.followLayout(replicas.layout);
  }

  #sendFullReport(nowMs: MonotonicMs): void {
    const { addressBook, events, health, readiness, replicas, startup } = this.#deps;
    this.#nextFullReportMs = nowMs + FULL_REPORT_EVERY_MS;
    this.#deps.statusReporter.sendTo(addressBook.others);
    health.sendTo(addressBook.others);
    const { storage } = startup;
    if (storage !== undefined && readiness.whyNotMember() === undefined) {
      storage.confirmMembers();
      const isCommitted = replicas.get(METADATA_GROUP)?.raft.status().membershipCommitted;
      if (isCommitted === true) addressBook.pruneRemoved();
    }
    this.#readinessLog.report(readiness.whyUnready(), nowMs, events);
    startup.repeatGreeting();
  }
}
