/** The state that a cluster with data groups must reach after its faults have healed. */
import type { GroupId, NodeId } from "@kqueuey/base";
import type { GroupPlacement, Layout } from "@kqueuey/replica";
import { GROUP, type SimCluster } from "./cluster.ts";

/** Returns what keeps the layout or a group from being settled, or undefined if all of them are. */
export function whyUnsettled(cluster: SimCluster): string | undefined {
  const { layout, ids } = cluster;
  const why = whyGroupUnsettled(cluster, GROUP, ids);
  if (why !== undefined) return why;
  if (layout === undefined || layout.groups.length < ids.length) {
    return `there are ${layout?.groups.length ?? 0} data groups for ${ids.length} nodes`;
  }
  for (const placement of layout.groups) {
    const what =
      whyPlacementUnsettled(placement, layout, ids) ??
      whyGroupUnsettled(cluster, placement.id, placement.nodes);
    if (what !== undefined) return what;
  }
  for (const id of ids) {
    const what = whyNodeUnsettled(cluster, layout, id);
    if (what !== undefined) return `node ${id} ${what}`;
  }
  return undefined;
}

function whyPlacementUnsettled(
  { id, state, nodes, leaving }: GroupPlacement,
  { replicas }: Layout,
  members: readonly NodeId[],
): string | undefined {
  if (state !== "active") return `group ${id} is ${state}`;
  if (leaving.length > 0) return `node ${leaving.join(" ")} is still leaving group ${id}`;
  const isComplete = nodes.length === Math.min(replicas, members.length);
  if (isComplete && nodes.every((node) => members.includes(node))) return undefined;
  return `group ${id} is placed on nodes ${nodes.join(" ")}`;
}

/** The group's members must be exactly `nodes`, and each must have applied the whole log. */
export function whyGroupUnsettled(
  cluster: SimCluster,
  group: GroupId,
  nodes: readonly NodeId[],
): string | undefined {
  const status = cluster.leadingReplica(group)?.raft.status();
  if (status === undefined) return `group ${group} has no leader`;
  const { members, outgoing } = status.membership;
  const isInPlace = members.every(
    ({ id, role }) =>
      nodes.includes(id) && (role === "voter" || (role === "learner" && group === GROUP)),
  );
  const isChanging = !status.membershipCommitted || outgoing.length > 0;
  if (isChanging || !isInPlace || members.length !== nodes.length) {
    return `group ${group} has the members ${members.map(({ id, role }) => `${id} (${role})`).join(", ")}`;
  }
  const behind = nodes.find(
    (id) => cluster.replica(id, group)?.machine.appliedIndex !== status.lastIndex,
  );
  return behind === undefined ? undefined : `node ${behind} is behind in group ${group}`;
}

/** The node must be ready, and must have neither a replica nor files of a group that is not placed on it. */
function whyNodeUnsettled(cluster: SimCluster, layout: Layout, id: NodeId): string | undefined {
  const engine = cluster.process(id)?.engine;
  const unready = engine?.unreadyReason();
  if (engine === undefined || unready !== undefined) return `is not ready: ${unready ?? "down"}`;
  const isPlaced = (group: number): boolean =>
    group === GROUP || layout.groups.some((each) => each.id === group && each.nodes.includes(id));
  const extra = [...engine.replicas()].find(({ group }) => !isPlaced(group));
  if (extra !== undefined) return `still has a replica of group ${extra.group}`;
  const file = cluster
    .disk(id)
    .files()
    .find(({ path }) => !isPlaced(Number(/^groups\/(\d+)\//.exec(path)?.[1] ?? GROUP)));
  return file === undefined ? undefined : `still has the file ${file.path}`;
}
