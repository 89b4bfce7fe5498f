/**
 * Counts what a layout assigns to each node. The planner balances these counts, never measured load.
 *
 * The numbers of replicas and leaders decide whether the planner takes a step, and the numbers of queues only decide
 * which one. Creating or deleting queues therefore moves nothing, and all releases agree on when a layout is balanced.
 */
import type { GroupId, NodeId } from "@kqueuey/base";
import { type ClusterView, stayingCount } from "../layout/cluster-view.ts";
import type { Layout } from "../layout/layout.ts";

/** Returns a count for a node. */
export type NodeCounts = (node: NodeId) => number;

/** Returns the number of replicas that each data group should have. */
export function groupSize(layout: Layout, view: ClusterView): number {
  return Math.max(1, Math.min(layout.replicas, stayingCount(view)));
}

/** Counts the replicas of each node, without those that are leaving it. */
export function countReplicas(layout: Layout): NodeCounts {
  return count(layout.groups.flatMap(({ nodes }) => nodes));
}

/** Counts the groups whose preferred leader each node is. */
export function countLeaders(layout: Layout): NodeCounts {
  return count(layout.groups.flatMap(({ nodes }) => nodes.slice(0, 1)));
}

/** The numbers of queues that the nodes store or lead. */
export class QueueLoad {
  readonly #queues: ClusterView["queues"];
  readonly #counts = new Map<NodeId, number>();

  constructor(layout: Layout, { queues }: ClusterView, kind: "stored" | "led") {
    this.#queues = queues;
    for (const { id, nodes } of layout.groups) {
      for (const node of kind === "led" ? nodes.slice(0, 1) : nodes)
        this.#counts.set(node, this.of(node) + (queues.get(id) ?? 0));
    }
  }

  of(node: NodeId): number {
    return this.#counts.get(node) ?? 0;
  }

  /**
   * Returns the cost of giving a group to another node, for `cheapest`. Its first element is half the change in the sum
   * of the squared counts, which is negative if the queues become more even. A tie goes to the group with fewer queues.
   */
  costOfMove(group: GroupId, from: NodeId, to: NodeId): readonly number[] {
    const moved = this.#queues.get(group) ?? 0;
    return [moved * (this.of(to) + moved - this.of(from)), moved];
  }
}

function count(nodes: readonly NodeId[]): NodeCounts {
  const counts = new Map<NodeId, number>();
  for (const node of nodes) counts.set(node, (counts.get(node) ?? 0) + 1);
  return (node) => counts.get(node) ?? 0;
}
