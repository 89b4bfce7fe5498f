/**
 * The planner's rule for preferred leaders. A node with too many groups may share none of them with a node that has too
 * few, so the rule searches for the shortest chain of groups between two such nodes and changes its last link. Each
 * step either evens out the counts or shortens that chain, so the steps end.
 */
import type { NodeId } from "@kqueuey/base";
import { type ClusterView, cheapest, isLost } from "../layout/cluster-view.ts";
import type { Layout } from "../layout/layout.ts";
import { countLeaders, type NodeCounts } from "./load.ts";
import type { PreferStep } from "./steps.ts";

/** Returns the next change of a preferred leader. A node that is down only briefly keeps its groups. */
export function nextPreference(layout: Layout, view: ClusterView): PreferStep | undefined {
  const leaders = countLeaders(layout);
  const mayLead = (id: NodeId): boolean => {
    const node = view.nodes.get(id);
    return !isLost(view, node) && node?.isDrained === false;
  };
  const handovers = new Map<NodeId, PreferStep[]>();
  for (const { id: group, nodes } of layout.groups) {
    const [first, ...rest] = nodes;
    if (first === undefined) continue;
    const steps = rest.filter(mayLead).map((node): PreferStep => ({ kind: "prefer", group, node }));
    if (!mayLead(first) && steps.length > 0) return cheapest(steps, ({ node }) => [leaders(node)]);
    handovers.set(first, [...(handovers.get(first) ?? []), ...steps]);
  }
  const chains = [...handovers.keys()].flatMap((from) => findChain(from, handovers, leaders) ?? []);
  return cheapest(chains, ({ length }) => [length])?.last;
}

/** Searches breadth first for a node that leads at least two groups fewer than `from`. */
function findChain(
  from: NodeId,
  handovers: ReadonlyMap<NodeId, readonly PreferStep[]>,
  leaders: NodeCounts,
): { readonly length: number; readonly last: PreferStep } | undefined {
  if (leaders(from) < 2) return undefined;
  const distances = new Map([[from, 0]]);
  for (const [node, distance] of distances) {
    for (const step of handovers.get(node) ?? []) {
      if (leaders(step.node) + 2 <= leaders(from)) return { length: distance + 1, last: step };
      if (!distances.has(step.node)) distances.set(step.node, distance + 1);
    }
  }
  return undefined;
}
