/**
 * The planner's rule for preferred leaders. A node with too many groups may share none of them with a node that has too
 * few, so the rule searches for the shortest chain of groups between two such nodes and changes its last link. Each
 * step either evens out the counts or shortens that chain, so the steps end. Among chains of equal length, the rule
 * takes the one whose last link spreads the leadership of queues best.
 */
import type { NodeId } from "@kqueuey/base";
import { type ClusterView, cheapest, isLost } from "../layout/cluster-view.ts";
import type { Layout } from "../layout/layout.ts";
import { countLeaders, type NodeCounts, QueueLoad } from "./load.ts";
import type { PreferStep } from "./steps.ts";

/** A chain of handovers, in whose last link `giver` gives up a group. */
interface Chain {
  readonly length: number;
  readonly giver: NodeId;
  readonly last: PreferStep;
}

/** Returns the next change of a preferred leader. A node that is down only briefly keeps its groups. */
export function nextPreference(layout: Layout, view: ClusterView): PreferStep | undefined {
  const leaders = countLeaders(layout);
  const queues = new QueueLoad(layout, view, "led");
  const mayLead = (id: NodeId): boolean => {
    const node = view.nodes.get(id);
    return !isLost(view, node) && node?.isDrained === false;
  };
  const handovers = new Map<NodeId, PreferStep[]>();
  for (const { id: group, nodes } of layout.groups) {
    const [first, ...rest] = nodes;
    if (first === undefined) continue;
    const steps = rest.filter(mayLead).map((node): PreferStep => ({ kind: "prefer", group, node }));
    if (!mayLead(first) && steps.length > 0)
      return cheapest(steps, ({ node }) => [leaders(node), queues.of(node)]);
    handovers.set(first, [...(handovers.get(first) ?? []), ...steps]);
  }
  const chains = [...handovers.keys()].flatMap((from) => findChains(from, handovers, leaders));
  return cheapest(chains, ({ length, giver, last }) => [
    length,
    ...queues.costOfMove(last.group, giver, last.node),
  ])?.last;
}

/** Searches breadth first for the nodes that lead at least two groups fewer than `from`. */
function findChains(
  from: NodeId,
  handovers: ReadonlyMap<NodeId, readonly PreferStep[]>,
  leaders: NodeCounts,
): readonly Chain[] {
  if (leaders(from) < 2) return [];
  const chains: Chain[] = [];
  const distances = new Map([[from, 0]]);
  for (const [node, distance] of distances) {
    for (const step of handovers.get(node) ?? []) {
      if (leaders(step.node) + 2 <= leaders(from))
        chains.push({ length: distance + 1, giver: node, last: step });
      else if (!distances.has(step.node)) distances.set(step.node, distance + 1);
    }
  }
  return chains;
}
