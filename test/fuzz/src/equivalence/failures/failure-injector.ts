/**
 * Kills, restarts, pauses and resumes the nodes of a deployment. It draws no random numbers.
 *
 * Invariants:
 * - At most one node has failed at a time, so every Raft group keeps its quorum.
 * - A failure interrupts calls only early in a round, so that the failover normally ends before the first timer.
 */
import { must } from "@kqueuey/base";
import type { MemoryCluster, MemoryEndpoints } from "@kqueuey/server/testing";
import type { StepwiseNetwork } from "../stepwise-network.ts";
import { RECOVERY_MS, ROUND_MS, START_MS } from "../timing.ts";
import type { Failure } from "./failure.ts";
import type { FailureCounts } from "./failure-counts.ts";

/** The parts of a deployment on which the injector acts. */
export interface FailureInjectorDeps {
  readonly cluster: MemoryCluster;
  readonly endpoints: MemoryEndpoints;
  readonly network: StepwiseNetwork;
  readonly counts: FailureCounts;
  onRestart(node: number): void;
}

type Node = MemoryCluster["node"];

/** A failure that waits for its hop. */
interface ArmedFailure {
  readonly failure: Failure;
  readonly calledNode: number;
  hops: number;
  writingLeader: Node | undefined;
}

/** The latest time within a round at which a failure may interrupt calls. */
const CALL_FAILURE_OFFSET_MS_MAX = 150;
/** A node that has failed until the next round returns during the first calls of that round. */
const RETURN_OFFSET_MS = 2;

/** Injects the failure of the current line. */
export class FailureInjector {
  readonly #deps: FailureInjectorDeps;
  #armed: ArmedFailure | undefined;
  /** The time at which the failed node returns, or undefined if all nodes run. */
  #returnsAtMs: number | undefined;
  #recoveredAtMs = Number.NEGATIVE_INFINITY;

  constructor(deps: FailureInjectorDeps) {
    this.#deps = deps;
  }

  /** The time since the start of the program at which the cluster has recovered from the latest failure or return. */
  get recoveredAtMs(): number {
    const returnsAtMs = this.#returnsAtMs ?? Number.POSITIVE_INFINITY;
    const returnsSoon = returnsAtMs < this.#elapsedMs + RECOVERY_MS;
    return returnsSoon || this.#deps.cluster.frozen.size > 0
      ? returnsAtMs + RECOVERY_MS
      : this.#recoveredAtMs;
  }

  /** Starts counting the hops of a failure. */
  arm(failure: Failure, calledNode: number): void {
    this.#armed = { failure, calledNode, hops: 0, writingLeader: undefined };
  }

  /** Cancels a failure that has not happened yet. */
  disarm(): void {
    this.#armed = undefined;
  }

  /** Counts a hop, and injects the failure if it is due. Returns true if a node has failed. */
  beforeHop(isBetweenRounds: boolean): boolean {
    const armed = this.#armed;
    if (armed === undefined || !this.#mayStart(armed.failure, isBetweenRounds)) return false;
    armed.writingLeader = this.#deps.cluster.nodes.find(isWriting) ?? armed.writingLeader;
    if (armed.hops++ < armed.failure.hops) return false;
    this.#inject(armed);
    return true;
  }

  /** Injects a failure whose line has ended before its hop, so that it meets the line's background work. */
  endLine(): void {
    const armed = this.#armed;
    if (armed !== undefined && this.#mayStart(armed.failure, false)) this.#inject(armed);
    this.disarm();
  }

  get #elapsedMs(): number {
    return this.#deps.cluster.nowMs() - START_MS;
  }

  #mayStart({ offsetMs }: Failure, isBetweenRounds: boolean): boolean {
    const nowMs = this.#elapsedMs % ROUND_MS;
    const isInTime =
      offsetMs === 0
        ? !isBetweenRounds && nowMs <= CALL_FAILURE_OFFSET_MS_MAX
        : isBetweenRounds && nowMs >= offsetMs;
    return isInTime && this.#returnsAtMs === undefined && this.#deps.cluster.isServing;
  }

  #inject(armed: ArmedFailure): void {
    const { cluster, endpoints, counts } = this.#deps;
    const { kind, duration } = armed.failure;
    const node = this.#victimOf(armed);
    this.disarm();
    if ([...node.engine.replicas()].some(({ isLeader }) => isLeader)) counts.ofLeaders += 1;
    if (endpoints.callsInFlight > 0) counts.duringCalls += 1;
    const end = kind === "kill" ? this.#kill(node) : this.#pause(node);
    const untilNextRoundMs = ROUND_MS - (this.#elapsedMs % ROUND_MS) + RETURN_OFFSET_MS;
    const durationMs = typeof duration === "number" ? duration : untilNextRoundMs;
    this.#returnsAtMs = this.#elapsedMs + durationMs;
    this.#recoveredAtMs = this.#elapsedMs + RECOVERY_MS;
    cluster.time.after(durationMs, () => {
      end();
      this.#returnsAtMs = undefined;
      this.#recoveredAtMs = this.#elapsedMs + RECOVERY_MS;
    });
  }

  #victimOf({ failure: { victim }, calledNode, writingLeader }: ArmedFailure): Node {
    const { cluster } = this.#deps;
    if (typeof victim === "number") return must(cluster.nodes[victim - 1], "the victim");
    if (victim === "the leader of group 0") return cluster.leader;
    const called = cluster.nodes[calledNode - 1];
    const node = victim === "the called node" ? called : writingLeader;
    // A read has no writing leader, and a client that knows all nodes calls the leader.
    return node ?? called ?? writingLeader ?? cluster.leader;
  }

  /** Returns the function that restarts the node. */
  #kill(node: Node): () => void {
    const { endpoints, network, counts } = this.#deps;
    counts.kills += 1;
    network.dropFramesFrom(node.id);
    endpoints.crash(node);
    return () => {
      counts.restarts += 1;
      endpoints.restart(node);
      this.#deps.onRestart(node.id);
    };
  }

  /** Returns the function that resumes the node. */
  #pause({ id }: Node): () => void {
    const { cluster, counts } = this.#deps;
    counts.pauses += 1;
    cluster.frozen.add(id);
    return () => cluster.frozen.delete(id);
  }
}

function isWriting({ engine }: Node): boolean {
  return [...engine.replicas()].some(({ isLeader, raft }) => {
    const { lastIndex, commit } = raft.status();
    return isLeader && lastIndex > commit;
  });
}
