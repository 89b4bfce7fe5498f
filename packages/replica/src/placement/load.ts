/** Counts what a layout assigns to each node. The planner balances these counts, never measured load. */
import type { NodeId } from "@kqueuey/base";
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

function count(nodes: readonly NodeId[]): NodeCounts {
  const counts = new Map<NodeId, number>();
  for (const node of nodes) counts.set(node, (counts.get(node) ?? 0) + 1);
  return (node) => counts.get(node) ?? 0;
}
