/** A node that an operator drains leads nobody, and tells load balancers to send clients elsewhere. */
import type { NodeEngine } from "@kqueuey/replica";
import type { ClusterSettings } from "../broker/cluster-settings.ts";
import { CATALOGUE } from "../broker/queue-directory.ts";

/** Settings of this name and a node's id: it is drained. */
export const DRAINED = "drained/";

export class Draining {
  readonly #nodeId: number;
  readonly #engine: Pick<NodeEngine, "inTurn" | "replica">;
  readonly #settings: ClusterSettings;

  constructor(
    nodeId: number,
    parts: {
      readonly engine: Pick<NodeEngine, "inTurn" | "replica">;
      readonly settings: ClusterSettings;
    },
  ) {
    this.#nodeId = nodeId;
    this.#engine = parts.engine;
    this.#settings = parts.settings;
    parts.settings.onChange(() => this.look());
  }

  get isDrained(): boolean {
    return this.#has(this.#nodeId);
  }

  /**
   * Gives leadership to a node that is not drained: another drained one would give it back. It leads on while none
   * takes it. To be called now and then.
   */
  look(): void {
    if (!this.isDrained || this.#engine.replica(CATALOGUE)?.isLeader !== true) return;
    this.#engine.inTurn(() => {
      const raft = this.#engine.replica(CATALOGUE)?.raft;
      const able = (raft?.status().peers ?? []).filter(
        ({ id, active, role }) => active && role === "voter" && !this.#has(id),
      );
      const [best] = able.sort((one, other) => other.match - one.match);
      if (best !== undefined) raft?.transferLeadership(best.id);
    });
  }

  #has(id: number): boolean {
    return this.#settings.get(DRAINED + id) !== undefined;
  }
}
