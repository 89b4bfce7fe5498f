/**
 * Executes one plan, which describes a whole simulation run. A run has three phases. First the workload runs under
 * faults. Then the faults are healed and the cluster must finish all pending work. Finally the checkers report their
 * violations.
 */
import type { NodeId } from "@kqueuey/base";
import type { Checker, Violation } from "./checkers/checker.ts";
import { allCheckers } from "./checkers/index.ts";
import { SimCluster } from "./cluster/cluster.ts";
import type { Fault } from "./nemesis/fault.ts";
import { Nemesis } from "./nemesis/nemesis.ts";
import type { Plan } from "./plan.ts";
import { stream } from "./random-streams.ts";
import { ViolationTracer } from "./report/violation-tracer.ts";
import { Workload } from "./workload/workload.ts";

/** The violations, statistics and trace of a run. */
export interface RunResult {
  readonly plan: Plan;
  readonly violations: readonly Violation[];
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

/** Runs a plan deterministically to its end. `older` lists the nodes that start as an older version. */
export function execute(plan: Plan, scenario?: Scenario, older: readonly NodeId[] = []): RunResult {
  return new Run(plan, older).execute(scenario);
}

class Run {
  readonly #plan: Plan;
  readonly #cluster: SimCluster;
  readonly #nemesis: Nemesis;
  readonly #workload: Workload;
  readonly #checkers: readonly Checker[];

  constructor(plan: Plan, older: readonly NodeId[]) {
    this.#plan = plan;
    this.#checkers = allCheckers({
      keepsTime: !plan.faults.some(({ kind }) => TIME_LOSING_FAULTS.has(kind)),
    });
    const tracer = new ViolationTracer(this.#checkers, (id, what) => this.#cluster.log(id, what));
    this.#cluster = new SimCluster({
      seed: stream(plan.seed, "cluster").nextU32(),
      nodes: plan.nodes,
      clocks: plan.clocks,
      network: plan.network,
      diskFaults: plan.disk,
      ...plan.sizes,
      bootstrap: plan.bootstrap === true,
      observers: [...this.#checkers, tracer],
    });
    for (const id of older) this.#cluster.older.add(id);
    this.#nemesis = new Nemesis(this.#cluster, plan.network);
    this.#workload = new Workload(this.#cluster, plan.workload);
  }

  execute(scenario: Scenario | undefined): RunResult {
    const cluster = this.#cluster;
    cluster.startAll();
    cluster.awaitLeader(FIRST_LEADER_LIMIT_MS);
    this.#workload.createQueues();
    this.#workload.start();
    this.#nemesis.begin(this.#plan.faults);
    const seen = scenario?.(cluster) ?? [];
    if (scenario === undefined) cluster.world.runFor(this.#plan.faultyMs);
    const drained = this.#heal();
    return {
      plan: this.#plan,
      violations: [...seen, ...this.#check(drained)],
      acknowledged: this.#workload.acknowledged,
      tombstones: this.#workload.tombstones,
      faults: this.#nemesis.injected,
      virtualMs: cluster.world.nowMs,
      steps: cluster.world.steps,
      trace: cluster.trace,
    };
  }

  /** Heals a majority, then all nodes. Returns whether all pending work finished within the time limit. */
  #heal(): boolean {
    const { world } = this.#cluster;
    const limitMs = HEAL_LIMIT_MS + this.#plan.faultyMs;
    this.#workload.stopSending();
    this.#nemesis.healMajority(this.#plan.lastingMinority);
    this.#workload.drain();
    const drained = world.runUntil(() => this.#isDrained(), limitMs);
    this.#nemesis.healAll();
    return world.runUntil(() => this.#isSettled(), limitMs) && drained;
  }

  #check(drained: boolean): Violation[] {
    const cluster = this.#cluster;
    const { history } = this.#workload;
    const violations: Violation[] = [];
    const report = (promise: string, what: string): void => {
      violations.push({ checker: "run", promise, what });
    };
    if (!drained)
      report("the cluster makes progress once a majority is up", this.#describePending());
    for (const { node, reason } of cluster.fatalExits) {
      report("no node exits with a fatal error", `node ${node}: ${reason}`);
    }
    // No plan gives a majority stale disks, so this log event would be a false alarm, and one that tells operators to
    // stop the cluster.
    const alarm = cluster.trace.find((line) => line.includes(" raft.entries_lost "));
    if (alarm !== undefined) report("no leader reports the loss of acknowledged entries", alarm);
    const leftOpen = drained ? this.#filesLeftOpen() : "";
    if (leftOpen !== "") report("no file handles are leaked", leftOpen);
    const states = new Set(cluster.ids.map((id) => this.#stateOf(id)));
    if (drained && states.size > 1) report("all replicas converge", [...states].join(" / "));
    for (const id of cluster.ids) {
      const what = cluster.replica(id)?.machine.checkInvariants();
      if (what !== undefined)
        report("the invariants of the state machine hold", `node ${id}: ${what}`);
    }
    violations.push(...this.#nemesis.violations);
    for (const checker of this.#checkers) {
      checker.ended?.({ drained, nodes: cluster.views(), history });
      violations.push(...checker.violations);
    }
    return violations;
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

  #stateOf(id: number): string {
    const view = this.#cluster.views().find((each) => each.id === id);
    const machine = view?.replica.machine;
    return machine === undefined ? "down" : `${machine.appliedIndex}:${machine.chainHash}`;
  }

  /** Whether all senders have stopped and every message is tombstoned. */
  #isDrained(): boolean {
    const cluster = this.#cluster;
    if (!this.#workload.quiet) return false;
    const leader = cluster.leader();
    const replica = leader === undefined ? undefined : cluster.replica(leader);
    if (replica === undefined) return false;
    return this.#workload.isEmpty(replica.machine);
  }

  /** Whether the queues are drained and every node is a voter that has applied the whole log. */
  #isSettled(): boolean {
    const cluster = this.#cluster;
    const leader = cluster.leader();
    const replica = leader === undefined ? undefined : cluster.replica(leader);
    if (replica === undefined || !this.#nemesis.isHealed || !this.#isDrained()) return false;
    const { membership, membershipCommitted, lastIndex } = replica.raft.status();
    const voters = membership.members.filter((each) => each.role === "voter").length;
    if (voters < cluster.ids.length || membership.outgoing.length > 0) return false;
    const applied = replica.machine.appliedIndex;
    if (!membershipCommitted || applied < lastIndex) return false;
    return cluster.ids.every((id) => cluster.replica(id)?.machine.appliedIndex === applied);
  }

  #describePending(): string {
    const cluster = this.#cluster;
    const leader = cluster.leader();
    const machine = leader === undefined ? undefined : cluster.replica(leader)?.machine;
    const states = cluster.ids.map((id) => `${id}=${this.#stateOf(id)}`).join(" ");
    return (
      `leader ${leader ?? "none"}, ${this.#workload.describePending(machine)}, ${states}, ` +
      `${this.#nemesis.recoveries} awaiting readmission`
    );
  }
}
