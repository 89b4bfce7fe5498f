/**
 * The nemesis is the simulator's fault injector. It injects the faults of a plan into a cluster at their scheduled
 * times and heals them afterwards. It skips faults that would exceed the fault budget (a minority of the voters).
 */

import type { GroupId, NodeId } from "@kqueuey/base";
import type { Violation } from "../checkers/checker.ts";
import type { SimCluster } from "../cluster/cluster.ts";
import type { NetworkFaults } from "../cluster/network.ts";
import type { CutGroup, Fault, GroupFault } from "../faults/fault.ts";
import type { OldDataPlan } from "../plan.ts";
import { describeFault, FAULT_PREFIX } from "../report/timeline.ts";
import { takeBackup } from "./backups.ts";
import { fullDisks, outage, slowDisks } from "./cluster-wide.ts";
import { NemesisContext } from "./context.ts";
import { DiskReplacer } from "./disk-replacement.ts";
import {
  corrupt,
  diskErrors,
  fullDisk,
  manyStarts,
  misdirectedWrite,
  slowDisk,
  slowReads,
  wipe,
} from "./disks.ts";
import { crashAfterAdmission, crashFounder, cutGroup, delayCommands } from "./group-faults.ts";
import { GroupOperator } from "./group-operator.ts";
import { LevelUpgrade } from "./level-upgrade.ts";
import {
  breakConnections,
  bridge,
  cutLink,
  degradeNetwork,
  flap,
  isolate,
  slowLink,
  split,
} from "./links.ts";
import { Operator, transfer } from "./membership.ts";
import { crashMigratingLeader, restartUnpinned } from "./migration.ts";
import { crash, pause, powerCut, rollingRestart, stall } from "./processes.ts";
import { RecoveryTracker } from "./recovery-tracker.ts";
import { StartupCrashInjector } from "./startup-crashes.ts";
import { crashAfterStep } from "./step-crashes.ts";

/** Schedules and dispatches faults, and heals the cluster at the end of the fault phase. */
export class Nemesis {
  /** The kind of each fault that has been injected so far. */
  readonly injectedKinds: Fault["kind"][] = [];
  readonly upgrade: LevelUpgrade;
  readonly #context: NemesisContext;
  readonly #recoveries: RecoveryTracker;
  readonly #diskReplacer: DiskReplacer;
  readonly #operator: Operator;
  readonly #groupOperator: GroupOperator;
  readonly #startupCrashes: StartupCrashInjector;
  /** Nodes whose wall clock was stepped recently. */
  readonly #steppedClocks = new Set<NodeId>();
  /** Until this time a backup may hold the writes of the groups. */
  #backupUntilMs = 0;

  /** `baseline` is the behaviour of the network without faults. */
  constructor(cluster: SimCluster, baseline: NetworkFaults) {
    this.#context = new NemesisContext(cluster, baseline);
    this.#recoveries = new RecoveryTracker(this.#context);
    this.#diskReplacer = new DiskReplacer(this.#context, this.#recoveries);
    this.#operator = new Operator(this.#context);
    this.#groupOperator = new GroupOperator(this.#context);
    this.#startupCrashes = new StartupCrashInjector(this.#context);
    this.upgrade = new LevelUpgrade(this.#context);
    cluster.onFatalExit = (exit) => this.#recoveries.explain(exit);
  }

  /** The number of faults injected so far. */
  get injected(): number {
    return this.injectedKinds.length;
  }

  /** The violations that the nemesis itself detected. */
  get violations(): readonly Violation[] {
    return [...this.#recoveries.violations, ...this.upgrade.violations];
  }

  /** Stops the nodes that have written old data, and schedules their start on the current release. */
  beginMigration(plan: OldDataPlan, faultyMs: number): void {
    restartUnpinned(this.#context, plan, faultyMs);
  }

  /** Schedules each fault `atMs` from now. */
  begin(faults: readonly Fault[]): void {
    for (const fault of faults) {
      this.#diskReplacer.prepare(fault);
      this.#context.later(fault.atMs, () => {
        if (this.#context.isFinished) return;
        this.#context.log(undefined, `${FAULT_PREFIX}${describeFault(fault)}`);
        if (this.#apply(fault)) this.injectedKinds.push(fault.kind);
        else this.#context.log(undefined, `skipped ${fault.kind}`);
      });
    }
  }

  /**
   * Heals all faults and then stops the nodes in `minority` until `healAll`. A node is stopped only if the budget
   * allows it, counting the nodes that still await readmission.
   */
  healMajority(minority: readonly number[]): void {
    const { cluster, budget } = this.#context;
    this.#context.log(undefined, "healing");
    this.#context.healAll();
    cluster.network.heal();
    // With data groups, the planner chooses the voters.
    if (!cluster.hasGroups) this.#operator.restore();
    for (const id of cluster.ids) {
      cluster.resume(id);
      if (!budget.isFailed(id)) this.#context.restart(id);
    }
    for (const id of cluster.ids.filter((each) => minority.includes(each))) {
      if (!cluster.isUp(id) || budget.isFailed(id) || !budget.allows([id])) continue;
      cluster.crash(id, "power");
      this.#down.set(id, budget.hold(id));
    }
    if (!cluster.hasGroups || this.#down.size === 0) return;
    // Before a leader can notice the failures, it may change the voters so that these nodes become a majority.
    this.#context.later(NOTICED_AFTER_MS, () => {
      if (!budget.allows([])) this.healAll();
    });
  }

  /** Restarts the minority that `healMajority` kept down. */
  healAll(): void {
    for (const [id, release] of this.#down) {
      release();
      this.#context.restart(id);
    }
    this.#down.clear();
  }

  /** True when no node awaits readmission or is otherwise faulty, and the operator has finished. */
  get isHealed(): boolean {
    const { budget } = this.#context;
    const isOperatorDone = this.#groupOperator.isIdle && !this.upgrade.isPending;
    return this.#recoveries.count === 0 && budget.failed === 0 && isOperatorDone;
  }

  /** True while no fault is in progress. Nodes may still be down, or be recovering from an earlier fault. */
  get isFaultFree(): boolean {
    return this.#context.hasHealed && this.#context.cluster.world.nowMs >= this.#backupUntilMs;
  }

  /** Whether the only faults in progress are cuts of other Raft groups. */
  spares(group: GroupId): boolean {
    return this.#context.spares(group) && this.#context.cluster.world.nowMs >= this.#backupUntilMs;
  }

  /** Whether the node has lost data and has not been readmitted yet. */
  hasLostData(id: NodeId): boolean {
    return this.#recoveries.has(id);
  }

  /** The number of nodes that lost data and have not been readmitted yet. */
  get recoveries(): number {
    return this.#recoveries.count;
  }

  readonly #down = new Map<NodeId, () => void>();

  /** Injects a fault. Returns false if the budget forbids it or it has no victim. */
  #apply(fault: Fault): boolean {
    if (fault.kind === "founder-crash") return crashFounder(this.#context, fault);
    if (fault.kind === "migration-crash") return crashMigratingLeader(this.#context, fault);
    if (fault.kind === "admission-crash") return crashAfterAdmission(this.#context, fault);
    if (fault.kind === "late-commands") return delayCommands(this.#context, fault);
    if (fault.kind === "step-crash") return crashAfterStep(this.#context, fault);
    if (fault.kind === "backup") {
      const untilMs = this.#context.cluster.world.nowMs + fault.durationMs;
      this.#backupUntilMs = Math.max(this.#backupUntilMs, untilMs);
      return takeBackup(this.#context, fault);
    }
    if (fault.kind === "join" || fault.kind === "leave" || fault.kind === "upgrade") {
      return this.#groupOperator.begin(fault);
    }
    return this.#inject(fault);
  }

  #inject(fault: Exclude<Fault, Exclude<GroupFault, CutGroup>>): boolean {
    const context = this.#context;
    switch (fault.kind) {
      case "crash":
        return crash(context, fault);
      case "pause":
        return pause(context, fault);
      case "stall":
        return stall(context, fault);
      case "power-cut":
        return powerCut(context, fault);
      case "rolling-restart":
        return rollingRestart(context, fault);
      case "wipe":
        return wipe(context, this.#recoveries, fault);
      case "old-disk":
        return this.#diskReplacer.rollBack(fault);
      case "corruption":
        return corrupt(context, this.#recoveries, fault);
      case "misdirected-write":
        return misdirectedWrite(context, this.#recoveries, fault);
      case "disk-errors":
        return diskErrors(context, fault);
      case "slow-disk":
        return slowDisk(context, fault);
      case "full-disk":
        return fullDisk(context, fault);
      case "isolate":
        return isolate(context, fault);
      case "split":
        return split(context, fault);
      case "bridge":
        return bridge(context, fault);
      case "cut-link":
        return cutLink(context, fault);
      case "flap":
        return flap(context, fault);
      case "slow-link":
        return slowLink(context, fault);
      case "degraded-network":
        return degradeNetwork(context, fault);
      case "break-connections":
        return breakConnections(context, fault);
      case "clock-jump":
        return this.#jumpClock(fault);
      case "transfer":
        return transfer(context, fault);
      case "membership":
        return this.#operator.change(fault);
      case "startup-crashes":
        return this.#startupCrashes.begin(fault);
      case "outage":
        return outage(context, fault);
      case "rolling-disk-replacement":
        return this.#diskReplacer.replaceInSequence(fault);
      case "full-disks":
        return fullDisks(context, fault);
      case "slow-disks":
        return slowDisks(context, fault);
      case "slow-reads":
        return slowReads(context, fault);
      case "many-starts":
        return manyStarts(context, fault);
      case "cut-group":
        return cutGroup(context, fault);
    }
  }

  /**
   * Steps a node's wall clock. After an outage, the nodes derive cluster time from the wall clocks of a majority. A
   * stepped clock therefore counts as a fault until its node has persisted the new offset between that clock and
   * cluster time.
   */
  #jumpClock(fault: Extract<Fault, { kind: "clock-jump" }>): boolean {
    const context = this.#context;
    const id = context.resolve(fault.victim, fault.atMs);
    if (id === undefined || !context.budget.allows([...this.#steppedClocks, id])) return false;
    this.#steppedClocks.add(id);
    let polls = 0;
    const poll = (): void => {
      polls = context.cluster.isUp(id) && context.cluster.leader() !== undefined ? polls + 1 : 0;
      if (polls > CLOCK_OFFSET_POLLS || context.isFinished) this.#steppedClocks.delete(id);
      else context.later(1_000, poll);
    };
    poll();
    context.cluster.jumpClock(id, fault.byMs);
    return true;
  }
}

/** After this time, no leader may count on a node that has lost power when it changes the voters by itself. */
const NOTICED_AFTER_MS = 550;

/** The number of seconds within which a node persists its clock offset, plus one as a margin. */
const CLOCK_OFFSET_POLLS = 2;
