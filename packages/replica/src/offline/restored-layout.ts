/**
 * Places the data groups of a backup on the nodes of a new cluster. Every node is restored separately, so the result
 * depends only on the backup and the list of nodes. The planner takes zones into account once the cluster runs.
 */
import { type GroupId, incarnation, must, type NodeId } from "@kqueuey/base";
import type { GroupPlacement, Layout } from "../layout/layout.ts";

/** The nodes of each data group, in order of preference for leadership. */
export type RestoredNodes = ReadonlyMap<GroupId, readonly NodeId[]>;

/** Gives each group consecutive nodes, and spreads the groups' first nodes evenly over the cluster. */
export function placeRestoredGroups(
  groups: readonly GroupId[],
  members: readonly NodeId[],
  replicas: number,
): RestoredNodes {
  const nodes = members.toSorted((a, b) => a - b);
  const stride = Math.max(1, nodes.length / groups.length);
  const nodesFrom = (first: number): readonly NodeId[] =>
    Array.from({ length: Math.min(replicas, nodes.length) }, (_, rank) =>
      must(nodes[(first + rank) % nodes.length], "the index is within the list"),
    );
  return new Map(groups.map((group, at) => [group, nodesFrom(Math.floor(at * stride))]));
}

/**
 * Returns the layout of the new cluster, or undefined if `placed` does not match the active groups of the old layout.
 * Groups that were still being founded had no queues, and are left out.
 */
export function restoredLayout(old: Layout, placed: RestoredNodes): Layout | undefined {
  const groups: GroupPlacement[] = [];
  for (const { id, epoch, state } of old.groups) {
    if (state !== "active") continue;
    const nodes = placed.get(id);
    if (nodes?.[0] === undefined) return undefined;
    // No process has the boot number 0, so none can take itself for the founder.
    const founder = { node: nodes[0], boot: 0 };
    const lastIncarnation = incarnation(0);
    groups.push({ id, epoch: epoch + 1, state, founder, nodes, leaving: [], lastIncarnation });
  }
  return groups.length === placed.size ? { ...old, version: old.version + 1, groups } : undefined;
}
