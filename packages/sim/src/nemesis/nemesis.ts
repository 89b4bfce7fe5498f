/**
 * The nemesis injects the faults of a plan into a cluster at their scheduled times, within the fault budget, and heals
 * them afterwards.
 */
import type { NodeId } from "@kqueuey/base";
import type { Violation } from "../checkers/checker.ts";
import type { SimCluster } from "../cluster/cluster.ts";
import type { NetworkFaults } from "../cluster/network.ts";
import { describeStrike, STRIKE } from "../report/timeline.ts";
import { fullDisks, outage, slowDisks } from "./cluster-wide.ts";
import { Ground } from "./context.ts";
import { OldDisks } from "./disk-replacement.ts";
import {
  damage,
  diskErrors,
  fullDisk,
  manyStarts,
  slowDisk,
  slowReads,
  strayWrite,
  wipe,
} from "./disks.ts";
import type { Strike } from "./fault.ts";
import {
  breakConnections,
  bridge,
  cutLink,
  flap,
  isolate,
  slowLink,
  split,
  weather,
} from "./links.ts";
import { Operator, transfer } from "./membership.ts";
import { crash, pause, powerCut, rollingRestart, stall } from "./processes.ts";
import { Patients } from "./recovery-tracker.ts";
import { Relapses } from "./startup-crashes.ts";

/** Schedules and dispatches faults, and heals the cluster at the end of the fault phase. */
export class Nemesis {
  /** The number of faults injected so far. */
  struck = 0;
  readonly #ground: Ground;
  readonly #patients: Patients;
  readonly #oldDisks: OldDisks;
  readonly #operator: Operator;
  readonly #relapses: Relapses;
  /** Nodes whose wall clock was stepped recently. */
  readonly #steppedClocks = new Set<NodeId>();

  /** `baseline` is the behaviour of the network without faults. */
  constructor(cluster: SimCluster, baseline: NetworkFaults) {
    this.#ground = new Ground(cluster, baseline);
    this.#patients = new Patients(this.#ground);
    this.#oldDisks = new OldDisks(this.#ground, this.#patients);
    this.#operator = new Operator(this.#ground);
    this.#relapses = new Relapses(this.#ground);
    cluster.onDeath = (death) => this.#patients.explain(death);
  }

  /** The violations that the nemesis itself detected. */
  get violations(): readonly Violation[] {
    return this.#patients.violations;
  }

  /** Schedules each fault `atMs` from now. */
  begin(strikes: readonly Strike[]): void {
    for (const strike of strikes) {
      this.#oldDisks.prepare(strike);
      this.#ground.later(strike.atMs, () => {
        if (this.#ground.isOver) return;
        this.#ground.log(undefined, `${STRIKE}${describeStrike(strike)}`);
        if (this.#apply(strike)) this.struck += 1;
        else this.#ground.log(undefined, `skipped ${strike.kind}`);
      });
    }
  }

  /**
   * Heals all faults and then stops the nodes in `minority` until `healAll`. A node is stopped only if the budget
   * allows it, counting the nodes that still await readmission.
   */
  healMajority(minority: readonly number[]): void {
    const { cluster, budget } = this.#ground;
    this.#ground.log(undefined, "healing");
    this.#ground.mendAll();
    cluster.network.heal();
    this.#operator.restore();
    for (const id of cluster.ids) {
      cluster.resume(id);
      if (!budget.isFailed(id)) this.#ground.restart(id);
    }
    for (const id of cluster.ids.filter((each) => minority.includes(each))) {
      if (!cluster.isUp(id) || budget.isFailed(id) || !budget.allows([id])) continue;
      cluster.crash(id, "power");
      this.#down.set(id, budget.hold(id));
    }
  }

  /** Restarts the minority that `healMajority` kept down. */
  healAll(): void {
    for (const [id, release] of this.#down) {
      release();
      this.#ground.restart(id);
    }
    this.#down.clear();
  }

  /** True when no node awaits readmission or is otherwise faulty. */
  get isCured(): boolean {
    return this.#patients.count === 0 && this.#ground.budget.failed === 0;
  }

  /** The number of nodes that lost data and have not been readmitted yet. */
  get patients(): number {
    return this.#patients.count;
  }

  readonly #down = new Map<NodeId, () => void>();

  /** Injects a fault. Returns false if the budget forbids it or it has no victim. */
  #apply(strike: Strike): boolean {
    const ground = this.#ground;
    switch (strike.kind) {
      case "crash":
        return crash(ground, strike);
      case "pause":
        return pause(ground, strike);
      case "stall":
        return stall(ground, strike);
      case "power-cut":
        return powerCut(ground, strike);
      case "rolling-restart":
        return rollingRestart(ground, strike);
      case "wipe":
        return wipe(ground, this.#patients, strike);
      case "old-disk":
        return this.#oldDisks.putBack(strike);
      case "damage":
        return damage(ground, this.#patients, strike);
      case "stray-write":
        return strayWrite(ground, this.#patients, strike);
      case "disk-errors":
        return diskErrors(ground, strike);
      case "slow-disk":
        return slowDisk(ground, strike);
      case "full-disk":
        return fullDisk(ground, strike);
      case "isolate":
        return isolate(ground, strike);
      case "split":
        return split(ground, strike);
      case "bridge":
        return bridge(ground, strike);
      case "cut-link":
        return cutLink(ground, strike);
      case "flap":
        return flap(ground, strike);
      case "slow-link":
        return slowLink(ground, strike);
      case "weather":
        return weather(ground, strike);
      case "break-connections":
        return breakConnections(ground, strike);
      case "clock-jump":
        return this.#jumpClock(strike);
      case "transfer":
        return transfer(ground, strike);
      case "membership":
        return this.#operator.change(strike);
      case "relapse":
        return this.#relapses.begin(strike);
      case "outage":
        return outage(ground, strike);
      case "disks-in-turn":
        return this.#oldDisks.inTurn(strike);
      case "full-disks":
        return fullDisks(ground, strike);
      case "slow-disks":
        return slowDisks(ground, strike);
      case "slow-reads":
        return slowReads(ground, strike);
      case "many-starts":
        return manyStarts(ground, strike);
    }
  }

  /**
   * During an outage, cluster time follows the wall clocks of a majority. A stepped clock therefore counts as a fault
   * until its node has persisted its new offset from cluster time.
   */
  #jumpClock(strike: Extract<Strike, { kind: "clock-jump" }>): boolean {
    const ground = this.#ground;
    const id = ground.resolve(strike.victim, strike.atMs);
    if (id === undefined || !ground.budget.allows([...this.#steppedClocks, id])) return false;
    this.#steppedClocks.add(id);
    let polls = 0;
    const poll = (): void => {
      polls = ground.cluster.isUp(id) && ground.cluster.leader() !== undefined ? polls + 1 : 0;
      if (polls > ANCHOR_POLLS || ground.isOver) this.#steppedClocks.delete(id);
      else ground.later(1_000, poll);
    };
    poll();
    ground.cluster.jumpClock(id, strike.byMs);
    return true;
  }
}

/** The number of seconds within which a node persists its clock offset, plus one as a margin. */
const ANCHOR_POLLS = 2;
