/**
 * Executes one plan, which describes a whole simulation run. A run has three phases. First the workload runs under
 * faults. Then the faults are healed and the cluster must finish all pending work. Finally the checkers report their
 * violations. A run that starts from old data writes that data before the first phase.
 */

import type { GroupId, NodeId } from "@kqueuey/base";
import { LEVEL_MAX, LEVEL_MIN } from "@kqueuey/queue";
import { hasCrossedBoundary, startBelowBoundary } from "./ageing/boundary-start.ts";
import { type Evidence, evidenceOf, unfinished, type Violation } from "./checkers/checker.ts";
import { checkErasure, endedBodies } from "./checkers/erased-bodies.ts";
import { featuresUsed } from "./checkers/feature-use.ts";
import { fanInSituations } from "./checkers/jobs/fan-in-situations.ts";
import { GROUP, SimCluster } from "./cluster/cluster.ts";
import { groupConfigOf } from "./cluster/node-config.ts";
import { whyUnsettled } from "./cluster/settled-layout.ts";
import type { Fault } from "./faults/fault.ts";
import { GroupAudits } from "./group-audits.ts";
import { MigrationAudit } from "./migration-audit.ts";
import { Nemesis } from "./nemesis/nemesis.ts";
import { runLongOutages } from "./outages/outage-run.ts";
import type { OldDataPlan, Plan } from "./plan.ts";
import { stream } from "./random-streams.ts";
import {
  COMPLETED_ERASURE,
  COMPLETED_SCRUB,
  countersAcross,
  featuresOfRun,
  LIMITED_BANDWIDTH,
  LONG_OUTAGES,
  RAISE_UNDER_FAULTS,
} from "./report/mix.ts";
import { ShortageAudit } from "./shortage-audit.ts";
import type { ShortageWorkload } from "./workload/shortage/shortage-workload.ts";
import { STANDING_MESSAGES, StandingBacklog } from "./workload/standing-backlog.ts";
import { TopicWorkload } from "./workload/topics/topic-workload.ts";
import { Workload } from "./workload/workload.ts";

/** The violations, statistics and trace of a run. */
export interface RunResult {
  readonly plan: Plan;
  readonly violations: readonly Violation[];
  /** The features that took effect. See report/mix.ts. */
  readonly features: readonly string[];
  /** The rare situations of topics and of fan-in that occurred. */
  readonly situations: readonly string[];
  /** The number of messages whose send the cluster acknowledged. */
  readonly acknowledged: number;
  /** The number of messages that consumers deleted (tombstoned). */
  readonly tombstones: number;
  /** The number of faults that were injected. */
  readonly faults: number;
  readonly virtualMs: number;
  /** The number of simulated events. */
  readonly steps: number;
  /** One line per event. Two runs of the same plan have identical traces. */
  readonly trace: readonly string[];
}

const HEAL_LIMIT_MS = 60_000;
const FIRST_LEADER_LIMIT_MS = 30_000;
/** A file that is no longer needed must be closed within this time. */
const CLOSE_LIMIT_MS = 5_000;
/** With data groups, the end conditions are too expensive to evaluate after every event. */
const POLL_INTERVAL_MS = 20;
/** The layout counts as settled once it has not changed for this long. */
const STABLE_MS = 600;
/** Without faults, a healthy follower applies a committed entry within this time. */
const APPLIED_WITHIN_MS = 500;
/** After these faults, the cluster cannot be expected to know how long an outage lasted. */
const TIME_LOSING_FAULTS: ReadonlySet<Fault["kind"]> = new Set([
  "clock-jump",
  "wipe",
  "old-disk",
  "rolling-disk-replacement",
  "corruption",
  "misdirected-write",
]);

/**
 * A scripted scenario that replaces the fault phase. It drives the cluster into a specific state and returns the
 * violations that it observed and that no checker can see.
 */
export type Scenario = (cluster: SimCluster) => readonly Violation[];

/** The settings of a run that are not part of its plan. */
export interface RunOptions {
  /** Called for violations that are detected before the end of the run. It may throw to abort the run. */
  readonly onViolation?: (violation: Violation) => void;
}

/** Runs a plan deterministically to its end. */
export function execute(plan: Plan, scenario?: Scenario, options: RunOptions = {}): RunResult {
  const result = new Run(plan, options).execute(scenario);
  if (plan.longOutages === undefined || result.violations.length > 0) return result;
  const { violations, trace } = runLongOutages(plan, plan.longOutages);
  const features = [...result.features, LONG_OUTAGES];
  return { ...result, features, ...(violations.length > 0 && { violations, trace }) };
}

class Run {
  readonly #plan: Plan;
  readonly #cluster: SimCluster;
  readonly #nemesis: Nemesis;
  readonly #workload: Workload;
  readonly #jobWorkload: Workload | undefined;
  readonly #topicWorkload: TopicWorkload | undefined;
  readonly #shortage: ShortageAudit | undefined;
  readonly #workloads: readonly (Workload | TopicWorkload | ShortageWorkload)[];
  readonly #audits: GroupAudits;
  #stable = { version: 0, sinceMs: 0 };

  constructor(plan: Plan, { onViolation }: RunOptions) {
    this.#plan = plan;
    const { groups, shortage } = plan;
    const { partitions } = plan.workload;
    const keepsTime = !plan.faults.some(({ kind }) => TIME_LOSING_FAULTS.has(kind));
    this.#audits = new GroupAudits(
      {
        keepsTime,
        hasGroups: groups !== undefined,
        hasPartitions: partitions !== undefined,
        hasJobs: plan.jobs !== undefined,
        hasTopics: plan.topics !== undefined,
        hasFullDisks:
          shortage?.kind.includes("disk") === true ||
          plan.faults.some(({ kind }) => kind.startsWith("full-disk")),
      },
      {
        cluster: () => this.#cluster,
        hasLostData: (id) => this.#nemesis.hasLostData(id),
        isFaultFree: () => this.#nemesis.isFaultFree,
        isSpared: (group) => this.#nemesis.spares(group),
        onViolation: (violation) => onViolation?.(violation),
      },
    );
    this.#cluster = new SimCluster({
      seed: stream(plan.seed, "cluster").nextU32(),
      nodes: plan.nodes,
      clocks: plan.clocks,
      network: plan.network,
      diskFaults: plan.disk,
      ...plan.sizes,
      ...(shortage?.kind === "small memory" && { memoryBytes: shortage.bytes }),
      drainWindows: partitions?.drainWindows,
      bootstrap: plan.bootstrap === true,
      sleeps: plan.sleeps,
      scrub: plan.scrub,
      erasureIntervalMs: plan.erasure?.intervalMs,
      observers: this.#audits.observersOf(GROUP),
      ...(groups !== undefined && {
        groups: {
          configOf: (id) => groupConfigOf(id, plan.nodes, groups),
          observersOf: (group) => this.#audits.observersOf(group),
        },
      }),
    });
    this.#cluster.pinnedLevel = plan.oldData?.level ?? (plan.upgrade && LEVEL_MIN);
    this.#nemesis = new Nemesis(this.#cluster, plan.network);
    this.#workload = new Workload(this.#cluster, plan.workload);
    this.#jobWorkload = plan.jobs && new Workload(this.#cluster, plan.jobs);
    this.#topicWorkload = plan.topics && new TopicWorkload(this.#cluster, plan.topics, partitions);
    this.#shortage =
      shortage && new ShortageAudit(this.#cluster, shortage, (each) => onViolation?.(each));
    const further = [this.#jobWorkload, this.#topicWorkload, this.#shortage?.workload];
    this.#workloads = [this.#workload, ...further.flatMap((each) => each ?? [])];
  }

  execute(scenario: Scenario | undefined): RunResult {
    const cluster = this.#cluster;
    const level = this.#startCluster();
    const { seed, boundaryBits: bits } = this.#plan;
    const createQueues = (): void => {
      for (const workload of this.#workloads) workload.createQueues();
    };
    if (bits === undefined) createQueues();
    else startBelowBoundary(cluster, { seed, bits }, createQueues);
    const backlog = this.#plan.erasure && new StandingBacklog(cluster);
    backlog?.fill();
    this.#shortage?.fill((healthy) => {
      if (backlog === undefined) return [];
      backlog.consume(1);
      cluster.world.runFor(APPLIED_WITHIN_MS);
      return checkErasure(cluster, endedBodies(this.#audits), healthy);
    });
    for (const workload of this.#workloads) workload.start();
    const migration = this.#plan.oldData && this.#beginMigration(this.#plan.oldData);
    this.#nemesis.begin(this.#plan.faults);
    if (this.#plan.upgrade !== undefined) this.#nemesis.upgrade.begin(this.#plan.upgrade);
    const seen = [...(scenario?.(cluster) ?? [])];
    if (scenario === undefined) cluster.world.runFor(this.#plan.faultyMs);
    let drained = this.#heal();
    if (drained && backlog !== undefined) {
      seen.push(...this.#checkErasure(backlog));
      drained = this.#runUntil(() => this.#isSettled(), HEAL_LIMIT_MS);
    }
    const parts = [migration, this.#shortage].flatMap((each) => each ?? []);
    const violations = [...seen, ...this.#check(drained), ...parts.flatMap((each) => each.end())];
    const used = [...featuresUsed(this.#audits.audits), ...parts.flatMap((each) => each.features)];
    if (this.#nemesis.upgrade.wasRaisedUnderFaults) used.push(RAISE_UNDER_FAULTS);
    if (cluster.network.faults.bandwidth !== undefined) used.push(LIMITED_BANDWIDTH);
    if (cluster.ids.some((id) => (cluster.process(id)?.engine.scrub?.passes ?? 0) > 0))
      used.push(COMPLETED_SCRUB);
    if (bits !== undefined && hasCrossedBoundary(this.#audits, bits))
      used.push(countersAcross(bits));
    if (cluster.ids.some((id) => (cluster.process(id)?.engine.erasure?.passes ?? 0) > 0))
      used.push(COMPLETED_ERASURE);
    const ofTopics =
      this.#topicWorkload && this.#audits.topics?.end(drained, this.#topicWorkload.history);
    return {
      plan: this.#plan,
      violations: [...violations, ...(ofTopics?.violations ?? [])],
      features: featuresOfRun(level, cluster.activeGroups.length, used),
      situations: [
        ...(ofTopics?.situations ?? []),
        ...fanInSituations(this.#audits.audits.values()),
      ],
      acknowledged: this.#workloads.reduce((sum, { acknowledged }) => sum + acknowledged, 0),
      tombstones: this.#workloads.reduce((sum, { tombstones }) => sum + tombstones, 0),
      faults: this.#nemesis.injected,
      virtualMs: cluster.world.nowMs,
      steps: cluster.world.steps,
      trace: cluster.trace,
    };
  }

  /** Starts all nodes and waits for the cluster's feature level and data groups. Returns the level that it has. */
  #startCluster(): number {
    const cluster = this.#cluster;
    const wanted = cluster.pinnedLevel ?? LEVEL_MAX;
    const level = (): number => cluster.leadingReplica()?.machine.level ?? 0;
    const dataGroups = cluster.hasPlanner ? cluster.ids.length : 0;
    cluster.startAll();
    cluster.awaitLeader(FIRST_LEADER_LIMIT_MS);
    this.#runUntil(
      () => level() >= wanted && cluster.activeGroups.length > dataGroups,
      FIRST_LEADER_LIMIT_MS,
    );
    return level();
  }

  /** Lets the clients write old data, and stops all nodes. The clients keep their leases and retry their calls. */
  #beginMigration(oldData: OldDataPlan): MigrationAudit {
    this.#cluster.world.runFor(oldData.writingMs);
    const audit = new MigrationAudit(this.#cluster);
    this.#nemesis.beginMigration(oldData, this.#plan.faultyMs);
    return audit;
  }

  /** Heals a majority, then all nodes. Returns whether all pending work finished within the time limit. */
  #heal(): boolean {
    const limitMs = HEAL_LIMIT_MS + this.#plan.faultyMs;
    for (const workload of this.#workloads) workload.stopSending();
    this.#nemesis.healMajority(this.#plan.lastingMinority);
    for (const workload of this.#workloads) workload.drain();
    const drained =
      this.#runUntil(() => this.#isDrained(), limitMs) ||
      this.#runUntil(() => this.#isDrained(), this.#longestCrashDelayMs());
    if (!drained) this.#cluster.log(undefined, `not drained: ${this.#describePending()}`);
    this.#nemesis.healAll();
    if (drained) this.#shortage?.awaitRecovery();
    return this.#runUntil(() => this.#isSettled(), limitMs) && drained;
  }

  /** No worker can drain a message during its crash backoff, which lasts for up to a minute. */
  #longestCrashDelayMs(): number {
    const audits = [...this.#audits.audits.values()];
    return Math.max(0, ...audits.map(({ auditor }) => auditor.rules.jobs.longestCrashDelayMs));
  }

  /**
   * Drains the standing backlog. If the plan asks for it, the disks of the idle cluster are first searched twice, so
   * that messages also end in the files that erasure has written.
   */
  #checkErasure(backlog: StandingBacklog): Violation[] {
    const searches = this.#plan.erasure?.searchesDisks === true ? 2 : 0;
    for (let search = 0; search < searches; search++) {
      this.#runUntil(() => this.#isSettled(), HEAL_LIMIT_MS);
      const resumptions = this.#workloads.map((workload) => workload.suspend());
      const violations = checkErasure(this.#cluster, endedBodies(this.#audits));
      for (const resume of resumptions) resume();
      if (violations.length > 0) return violations;
      backlog.consume(1);
    }
    backlog.consume(STANDING_MESSAGES);
    if (backlog.undelivered.size === 0) return [];
    const what = `not delivered: ${[...backlog.undelivered].join(", ")}`;
    return [{ checker: "run", promise: "erasure keeps the bodies of stored messages", what }];
  }

  #runUntil(condition: () => boolean, limitMs: number): boolean {
    const { world, hasGroups } = this.#cluster;
    if (!hasGroups) return world.runUntil(condition, limitMs);
    for (let leftMs = limitMs; leftMs > 0 && !condition(); leftMs -= POLL_INTERVAL_MS) {
      world.runFor(POLL_INTERVAL_MS);
    }
    return condition();
  }

  #check(drained: boolean): Violation[] {
    const cluster = this.#cluster;
    const violations: Violation[] = [];
    const report = (promise: string, observed: string | Evidence): void => {
      violations.push({ checker: "run", promise, ...evidenceOf(observed) });
    };
    if (!drained)
      report(
        "the cluster makes progress once a majority is up",
        unfinished(this.#describePending()),
      );
    for (const { node, reason } of cluster.fatalExits) {
      report("no node exits with a fatal error", `node ${node}: ${reason}`);
    }
    // No plan gives a majority stale disks, so this log event would be a false alarm, and one that tells operators to
    // stop the cluster.
    const alarm = cluster.trace.find((line) => line.includes(" raft.entries_lost "));
    if (alarm !== undefined) report("no leader reports the loss of acknowledged entries", alarm);
    const leftOpen = drained ? this.#filesLeftOpen() : "";
    if (leftOpen !== "") report("no file handles are leaked", unfinished(leftOpen));
    // Waiting for files to close lets the groups append further entries.
    if (drained && cluster.hasGroups) this.#runUntil(() => this.#isSettled(), CLOSE_LIMIT_MS);
    for (const group of cluster.activeGroups) {
      const nodes = cluster.layout?.groups.find(({ id }) => id === group)?.nodes ?? cluster.ids;
      const states = new Set(nodes.map((id) => this.#stateOf(id, group)));
      if (drained && states.size > 1)
        report("all replicas converge", unfinished([...states].join(" / ")));
      for (const id of nodes) {
        const what = cluster.replica(id, group)?.machine.checkInvariants();
        if (what !== undefined)
          report("the invariants of the state machine hold", `node ${id}: ${what}`);
      }
    }
    const audited = this.#audits.end(drained, this.#workload.history, this.#jobWorkload?.history);
    return [...violations, ...this.#nemesis.violations, ...audited];
  }

  #filesLeftOpen(): string {
    const { world, ids } = this.#cluster;
    const left = (): string[] =>
      ids.flatMap((id) =>
        this.#cluster
          .disk(id)
          .leftOpen()
          .map((path) => `node ${id}: ${path}`),
      );
    world.runUntil(() => left().length === 0, CLOSE_LIMIT_MS);
    return left().join(", ");
  }

  #stateOf(id: NodeId, group: GroupId = GROUP): string {
    const machine = this.#cluster.replica(id, group)?.machine;
    return machine === undefined ? "down" : `${machine.appliedIndex}:${machine.chainHash}`;
  }

  /** Whether all senders have stopped and every message is tombstoned. */
  #isDrained(): boolean {
    if (!this.#workloads.every(({ quiet }) => quiet)) return false;
    return this.#cluster.activeGroups.every((group) => {
      const machine = this.#cluster.leadingReplica(group)?.machine;
      return machine !== undefined && this.#workloads.every((each) => each.isEmpty(machine, group));
    });
  }

  /** Whether the queues are drained and every node is a voter that has applied the whole log. */
  #isSettled(): boolean {
    const cluster = this.#cluster;
    const replica = cluster.leadingReplica();
    if (replica === undefined || !this.#nemesis.isHealed || !this.#isDrained()) return false;
    if (this.#workloads.some((each) => each.unretired(replica.machine).length > 0)) return false;
    if (cluster.hasGroups) return this.#isLayoutStable() && whyUnsettled(cluster) === undefined;
    const { membership, membershipCommitted, lastIndex } = replica.raft.status();
    const voters = membership.members.filter((each) => each.role === "voter").length;
    if (voters < cluster.ids.length || membership.outgoing.length > 0) return false;
    const applied = replica.machine.appliedIndex;
    if (!membershipCommitted || applied < lastIndex) return false;
    return cluster.ids.every((id) => cluster.replica(id)?.machine.appliedIndex === applied);
  }

  #isLayoutStable(): boolean {
    const { layout, world } = this.#cluster;
    const version = layout?.version ?? 0;
    if (version !== this.#stable.version) this.#stable = { version, sinceMs: world.nowMs };
    return world.nowMs - this.#stable.sinceMs >= STABLE_MS;
  }

  #describePending(): string {
    const cluster = this.#cluster;
    const leader = cluster.leader();
    const unsettled = cluster.hasGroups ? whyUnsettled(cluster) : undefined;
    const pending = this.#workloads.map((workload) => workload.describePending());
    const states = cluster.ids.map((id) => `${id}=${this.#stateOf(id)}`).join(" ");
    return (
      (unsettled === undefined ? "" : `${unsettled}, `) +
      (this.#nemesis.upgrade.isPending ? "a group lacks the highest feature level, " : "") +
      `leader ${leader ?? "none"}, ${pending.join(", ")}, ${states}, ` +
      `${this.#nemesis.recoveries} awaiting readmission`
    );
  }
}
