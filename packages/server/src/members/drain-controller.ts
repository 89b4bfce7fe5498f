/**
 * Enforces an operator's drain on this node: a drained node gives up leadership and fails its readiness check, so that
 * load balancers route clients elsewhere. If no other node can serve them, a drained node is ready again. A node
 * that is behind leaves the load balancer on the same terms.
 */
import {
  DRAINED,
  METADATA_GROUP,
  type NodeEngine,
  type NodeReport,
  REPLICA_BEHIND,
  UNREADY,
} from "@kqueuey/replica";
import type { ClusterSettings } from "../broker/settings/cluster-settings.ts";

/** Returns true if the node is reachable and reports that it is ready, apart from any lag. */
export function isServing({ healthy, role, conditions = [] }: NodeReport): boolean {
  return healthy && role !== "unknown" && !conditions.includes(UNREADY);
}

/** Watches this node's drain setting. */
export class DrainController {
  readonly #nodeId: number;
  readonly #engine: Pick<NodeEngine, "schedule" | "replica" | "health">;
  readonly #settings: ClusterSettings;

  constructor(
    nodeId: number,
    deps: {
      readonly engine: Pick<NodeEngine, "schedule" | "replica" | "health">;
      readonly settings: ClusterSettings;
    },
  ) {
    this.#nodeId = nodeId;
    this.#engine = deps.engine;
    this.#settings = deps.settings;
    deps.settings.onChange(() => this.check());
  }

  /**
   * Returns true if this node is drained and one of the other nodes, whose reports `peers` returns, can take its
   * clients.
   */
  isOutOfService(peers: () => readonly NodeReport[]): boolean {
    if (!this.#isNodeDrained(this.#nodeId)) return false;
    return peers().some((peer) => isServing(peer) && !this.#isNodeDrained(peer.id));
  }

  /**
   * Returns true if this node must stay ready although it is behind, because no other node would be ready. All nodes
   * may lag at once, each in another group, and the one with the lowest id then keeps the cluster reachable.
   */
  isLastResort(peers: readonly NodeReport[]): boolean {
    // A drained peer is out of service as long as this node serves and is not drained itself.
    const isDrained = this.#isNodeDrained(this.#nodeId);
    return peers
      .filter((peer) => isServing(peer) && (isDrained || !this.#isNodeDrained(peer.id)))
      .every(({ id, conditions = [] }) => id > this.#nodeId && conditions.includes(REPLICA_BEHIND));
  }

  /**
   * If this node is a drained leader, transfers leadership to the most up-to-date voter that is not drained. The voter
   * must reach as many nodes as this one, or it would transfer leadership back. The node stays leader while there is no
   * such voter. Call it periodically.
   */
  check(): void {
    if (!this.#isNodeDrained(this.#nodeId)) return;
    if (this.#engine.replica(METADATA_GROUP)?.isLeader !== true) return;
    this.#engine.schedule(() => {
      const raft = this.#engine.replica(METADATA_GROUP)?.raft;
      const candidates = (raft?.status().peers ?? []).filter(
        ({ id, active, role }) => active && role === "voter" && !this.#isNodeDrained(id),
      );
      const [best] = candidates
        .filter(({ id }) => this.#engine.health.reachAdvantage(id) >= 0)
        .sort((one, other) => other.match - one.match);
      if (best !== undefined) raft?.transferLeadership(best.id);
    });
  }

  #isNodeDrained(id: number): boolean {
    return this.#settings.get(DRAINED + id) !== undefined;
  }
}
