/**
 * Decides when the failure of a line is due and which node it means, and passes it to the simulator's nemesis.
 *
 * Invariants:
 * - At most one node has failed at a time.
 * - A failure interrupts calls only early in a round, so that the failover normally ends before the first timer.
 */
import { must, nodeId } from "@kqueuey/base";
import type { StackCluster } from "@kqueuey/stack";
import { HOP_MS, RECOVERY_MS, ROUND_MS, START_MS } from "../timing.ts";
import type { Failure } from "./failure.ts";
import type { FailureCounts } from "./failure-counts.ts";

/** The parts of a deployment that the trigger uses. */
export interface FailureTriggerDeps {
  readonly stack: StackCluster;
  readonly counts: FailureCounts;
  knowsLeaders(): boolean;
  hasCallsInFlight(): boolean;
  onRestart(node: number): void;
}

/** The latest time within a round at which a failure may interrupt calls. */
const CALL_FAILURE_OFFSET_MS_MAX = 150;
/** A node that has failed until the next round returns during the first calls of that round. */
const RETURN_OFFSET_MS = 2;

/** Holds the failure of the current line until its hop. */
export class FailureTrigger {
  readonly #deps: FailureTriggerDeps;
  #armed: (Failure & { readonly calledNode: number; writingLeader?: number }) | undefined;
  /** The latest failure, in the time of the program. */
  #last = { atMs: Number.NEGATIVE_INFINITY, returnsAtMs: Number.NEGATIVE_INFINITY, isPause: false };

  constructor(deps: FailureTriggerDeps) {
    this.#deps = deps;
  }

  /** The time since the start of the program at which the cluster has recovered from the latest failure or return. */
  get recoveredAtMs(): number {
    const { atMs, returnsAtMs, isPause } = this.#last;
    const returnsSoon = returnsAtMs < this.#elapsedMs + RECOVERY_MS;
    return (returnsSoon || isPause ? returnsAtMs : atMs) + RECOVERY_MS;
  }

  /** Starts counting the hops of a failure. */
  arm(failure: Failure, calledNode: number): void {
    const { sim } = this.#deps.stack;
    const armed = { calledNode, ...failure };
    this.#armed = armed;
    const hop = (left: number): void => {
      if (this.#armed !== armed) return;
      for (const group of sim.activeGroups) {
        const status = sim.leadingReplica(group)?.raft.status();
        if (status && status.lastIndex > status.commit) this.#armed.writingLeader = status.id;
      }
      if (!this.#mayStart(failure)) sim.world.schedule(1, () => hop(left));
      else if (left === 0) this.#fire();
      else sim.world.schedule(HOP_MS, () => hop(left - 1));
    };
    const start = (): void => {
      if (sim.commitListeners.delete(start)) hop(failure.hops);
    };
    if (failure.offsetMs === 0) {
      sim.world.schedule(HOP_MS / 2, () => hop(failure.hops));
      return;
    }
    // The timers fire some time after the offset, and the failure is meant for the work that their entries cause.
    const waitMs = Math.max(0, failure.offsetMs - (this.#elapsedMs % ROUND_MS));
    sim.world.schedule(waitMs, () => sim.commitListeners.add(start));
    sim.world.schedule(waitMs + CALL_FAILURE_OFFSET_MS_MAX, start);
  }

  /** Cancels a failure that has not happened yet. */
  disarm(): void {
    this.#armed = undefined;
  }

  /** Injects a failure whose line has ended before its hop, so that it meets the line's background work. */
  endLine(): void {
    if (this.#armed?.offsetMs === 0 && this.#mayStart(this.#armed)) this.#fire();
    this.disarm();
  }

  get #elapsedMs(): number {
    return this.#deps.stack.wallMs - START_MS;
  }

  #mayStart({ offsetMs }: Failure): boolean {
    const nowMs = this.#elapsedMs % ROUND_MS;
    const isInTime = offsetMs === 0 ? nowMs <= CALL_FAILURE_OFFSET_MS_MAX : nowMs >= offsetMs;
    return isInTime && this.#elapsedMs > this.#last.returnsAtMs && this.#deps.knowsLeaders();
  }

  #fire(): void {
    const { stack, counts } = this.#deps;
    const { kind, duration } = must(this.#armed, "a failure");
    const atMs = this.#elapsedMs;
    const victim = nodeId(this.#findVictim());
    this.disarm();
    const durationMs =
      typeof duration === "number" ? duration : ROUND_MS - (atMs % ROUND_MS) + RETURN_OFFSET_MS;
    this.#last = { atMs, returnsAtMs: atMs + durationMs, isPause: kind === "pause" };
    if (stack.sim.activeGroups.some((group) => stack.sim.leader(group) === victim))
      counts.ofLeaders += 1;
    if (this.#deps.hasCallsInFlight()) counts.duringCalls += 1;
    if (kind === "pause") {
      stack.inject({ kind, atMs: 0, victim, durationMs });
      return;
    }
    stack.inject({ kind: "crash", atMs: 0, victim, durationMs, power: false, effect: 0 });
    stack.sim.world.schedule(durationMs + HOP_MS, () => {
      counts.restarts += 1;
      this.#deps.onRestart(victim);
    });
  }

  #findVictim(): number {
    const { victim, calledNode, writingLeader } = must(this.#armed, "a failure");
    const leader = must(this.#deps.stack.sim.leader(), "the cluster has a leader");
    if (typeof victim === "number") return victim;
    if (victim === "the leader of group 0") return leader;
    // A read has no writing leader, and a client that knows all nodes calls the leader.
    if (calledNode === 0) return writingLeader ?? leader;
    return victim === "the called node" ? calledNode : (writingLeader ?? calledNode);
  }
}
