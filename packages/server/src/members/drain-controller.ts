/**
 * Enforces an operator's drain on this node: a drained node gives up leadership and fails its readiness check, so that
 * load balancers route clients elsewhere.
 */
import type { NodeEngine } from "@kqueuey/replica";
import { CATALOGUE } from "../broker/queue-directory.ts";
import type { ClusterSettings } from "../broker/settings/cluster-settings.ts";

/** The prefix of the settings that mark a node id as drained. */
export const DRAINED = "drained/";

/** Watches this node's drain setting. */
export class DrainController {
  readonly #nodeId: number;
  readonly #engine: Pick<NodeEngine, "schedule" | "replica">;
  readonly #settings: ClusterSettings;

  constructor(
    nodeId: number,
    deps: {
      readonly engine: Pick<NodeEngine, "schedule" | "replica">;
      readonly settings: ClusterSettings;
    },
  ) {
    this.#nodeId = nodeId;
    this.#engine = deps.engine;
    this.#settings = deps.settings;
    deps.settings.onChange(() => this.check());
  }

  get isDrained(): boolean {
    return this.#isNodeDrained(this.#nodeId);
  }

  /**
   * If this node is a drained leader, transfers leadership to the most up-to-date voter that is not drained. (A drained
   * voter would transfer it away again.) The node stays leader while there is no such voter. Call it periodically.
   */
  check(): void {
    if (!this.isDrained || this.#engine.replica(CATALOGUE)?.isLeader !== true) return;
    this.#engine.schedule(() => {
      const raft = this.#engine.replica(CATALOGUE)?.raft;
      const candidates = (raft?.status().peers ?? []).filter(
        ({ id, active, role }) => active && role === "voter" && !this.#isNodeDrained(id),
      );
      const [best] = candidates.sort((one, other) => other.match - one.match);
      if (best !== undefined) raft?.transferLeadership(best.id);
    });
  }

  #isNodeDrained(id: number): boolean {
    return this.#settings.get(DRAINED + id) !== undefined;
  }
}
