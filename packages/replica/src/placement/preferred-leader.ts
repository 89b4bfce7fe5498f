/** Decides when the leader of a data group hands over to a node that comes earlier in the placement. */
import type { MonotonicMs, NodeId } from "@kqueuey/base";
import type { RaftStatus } from "@kqueuey/raft";
import type { ClusterHealth } from "../health/cluster-health.ts";
import type { ClusterView } from "../layout/cluster-view.ts";

/** The connectivity and the load of the followers. A handover must not undo a transfer of leader-health-policy.ts. */
export type PeerHealth = Pick<ClusterHealth, "reachAdvantage" | "loadOf">;

/** A follower is caught up if it has the entries that were committed one or two of these intervals ago. */
const SAMPLE_EVERY_MS = 500;

/** Returns a placement's nodes in the order in which they should lead. Drained and full nodes come last. */
export function leadershipOrder(view: ClusterView, nodes: readonly NodeId[]): readonly NodeId[] {
  return [
    ...nodes.filter((node) => isFitToLead(view, node)),
    ...nodes.filter((node) => !isFitToLead(view, node)),
  ];
}

function isFitToLead(view: ClusterView, id: NodeId): boolean {
  const node = view.nodes.get(id);
  return node !== undefined && !node.isDrained && !node.isFull;
}

/** Tracks, during one period of leadership, since when each voter has been caught up. */
export class PreferredLeader {
  readonly #handOverAfterMs: number;
  readonly #caughtUpSinceMs = new Map<NodeId, number>();
  readonly #health: PeerHealth;
  /** When each follower last reached fewer nodes than this leader. */
  readonly #worseConnectedAtMs = new Map<NodeId, number>();
  #sample: { readonly commit: number; readonly atMs: number } | undefined;
  #requiredIndex = 0;

  constructor(handOverAfterMs: number, health: PeerHealth) {
    this.#health = health;
    this.#handOverAfterMs = handOverAfterMs;
  }

  /** Records the followers' progress. Call it several times a second. */
  observe({ commit, peers }: Pick<RaftStatus, "commit" | "peers">, nowMs: MonotonicMs): void {
    if (this.#sample === undefined || nowMs - this.#sample.atMs >= SAMPLE_EVERY_MS) {
      this.#requiredIndex = this.#sample?.commit ?? commit;
      this.#sample = { commit, atMs: nowMs };
    }
    const since = this.#caughtUpSinceMs;
    const caughtUp = peers.filter(
      ({ role, active, state, match }) =>
        role === "voter" && active && state === "replicate" && match >= this.#requiredIndex,
    );
    for (const node of since.keys())
      if (!caughtUp.some(({ id }) => id === node)) since.delete(node);
    for (const { id } of caughtUp) if (!since.has(id)) since.set(id, nowMs);
    for (const { id } of caughtUp)
      if (this.#health.reachAdvantage(id) < 0) this.#worseConnectedAtMs.set(id, nowMs);
  }

  /** Returns the most preferred follower that is caught up, for a leader that must leave the group. */
  anySuccessor(view: ClusterView, nodes: readonly NodeId[]): NodeId | undefined {
    return leadershipOrder(view, nodes).find((node) => this.#caughtUpSinceMs.has(node));
  }

  /** Returns the node that should lead instead of `self`, if there is one. A drained leader does not wait. */
  dueSuccessor(
    view: ClusterView,
    { self, nodes }: { readonly self: NodeId; readonly nodes: readonly NodeId[] },
    nowMs: MonotonicMs,
  ): NodeId | undefined {
    const isDrained = view.nodes.get(self)?.isDrained === true;
    const waitMs = isDrained ? 0 : this.#handOverAfterMs;
    for (const node of leadershipOrder(view, nodes)) {
      if (node === self || !isFitToLead(view, node)) return undefined;
      if (nowMs - (this.#worseConnectedAtMs.get(node) ?? -Infinity) <= waitMs) continue;
      if (!isDrained && this.#health.loadOf(node) === "overloaded") continue;
      const sinceMs = this.#caughtUpSinceMs.get(node);
      if (sinceMs !== undefined && nowMs - sinceMs >= waitMs) return node;
    }
    return undefined;
  }
}
