/**
 * What a change of the members means for the data groups: which groups a node holds, whether a new node has its
 * replicas yet, whether each group keeps its quorum without a node, and whether each survives the loss of a zone. See
 * docs/internals/groups/placement.md.
 */
import { type GroupId, type NodeId, nodeId } from "@kqueuey/base";
import { KQueueyError } from "@kqueuey/contract";
import { majoritySize } from "@kqueuey/raft";
import type { Layout, NodeEngine } from "@kqueuey/replica";
import type { Invitation } from "./invitations.ts";
import { type NodeZone, zoneRisk } from "./zones.ts";

/** The number of voters that the planner keeps in group 0, unless the replication factor is higher. */
export const METADATA_VOTERS = 5;

/** A member of the cluster that is not being removed. */
export interface StayingNode extends NodeZone {
  readonly healthy: boolean;
}

/** Returns the data groups of which a node has a replica, or is about to get one. */
export function groupsOn(layout: Layout, id: number): readonly GroupId[] {
  const node = nodeId(id);
  return layout.groups
    .filter(({ nodes, leaving }) => nodes.includes(node) || leaving.includes(node))
    .map((placement) => placement.id);
}

/**
 * Returns the number of entries that a node lacks in the data groups that it is copying or in which it is behind. Its
 * other replicas count as level, because the reports of two nodes are never from the same instant.
 */
export function entriesToCopy(
  node: NodeId,
  { layout, groups }: Pick<NodeEngine, "layout" | "groups">,
): number {
  if (groups.reportOf(node) === undefined) return 0;
  let entries = 0;
  for (const { id, nodes } of layout?.groups ?? []) {
    const replicaOn = (holder: NodeId) =>
      groups.reportOf(holder)?.replicas.find(({ group }) => group === id);
    const [own, leader] = [replicaOn(node), groups.leaderOf(id)];
    if (!nodes.includes(node) || leader === undefined || own?.isCounted === true) continue;
    entries += Math.max(0, (replicaOn(leader.node)?.applied ?? 0) - (own?.applied ?? 0));
  }
  return entries;
}

/**
 * Gives an invited node the role `joining` until the cluster has the redundancy that the node was added for. Operators
 * and scripts stop the next node once the new one is a voter, and group 0 promotes it long before the data is copied.
 * Moves that only even out the load do not count, because no group lacks a replica during them.
 */
export function withJoiningRoles<Member extends { readonly id: number; readonly role: string }>(
  members: readonly Member[],
  invited: readonly Invitation[],
  { layout, groups }: Pick<NodeEngine, "layout" | "groups">,
): readonly Member[] {
  if (layout === undefined) return members;
  const voters = members.filter(({ role }) => role === "voter" || role === "leader").length;
  const votesEverywhere = (node: number): boolean =>
    layout.groups.every(({ id: group, state, nodes }) => {
      if (state !== "active") return true;
      const committed = groups.leaderOf(group)?.membership?.members;
      if (committed !== undefined)
        return committed.some(({ id, role }) => id === node && role === "voter");
      // The group is changing its members or has no leader, so the node's own report decides.
      const replicas = groups.reportOf(nodeId(node))?.replicas;
      if (replicas === undefined) return nodes.includes(nodeId(node));
      return replicas.some((replica) => replica.group === group && replica.isCounted);
    });
  const isJoining = ({ id, role }: Member): boolean => {
    const invitation = invited.find(({ node }) => node === id);
    if (invitation === undefined || (role !== "voter" && role !== "learner")) return false;
    if (role === "learner" && voters < METADATA_VOTERS && !layout.isStopped) return true;
    const { replaces } = invitation;
    if (replaces !== undefined && groupsOn(layout, replaces).length > 0) return true;
    return members.length <= layout.replicas && !votesEverywhere(id);
  };
  return members.map((member) => (isJoining(member) ? { ...member, role: "joining" } : member));
}

/**
 * Throws UNSAFE if a data group would have no quorum after the removal of a node. A healthy node keeps its vote until a
 * spare node has taken its place. A node that is down may be needed to restore a quorum, so each of its groups must
 * have one without it.
 */
export function requireQuorumsWithout(
  removed: { readonly id: number; readonly healthy: boolean },
  cluster: {
    readonly layout: Layout;
    readonly groups: Pick<NodeEngine["groups"], "leaderOf" | "reportOf">;
    /** The nodes that remain. */
    readonly staying: readonly StayingNode[];
    isHealthy(id: number): boolean;
  },
): void {
  const { layout, groups, staying, isHealthy } = cluster;
  for (const { id: group, state, nodes, leaving } of layout.groups) {
    const members = groups.leaderOf(group)?.membership?.members;
    const voters = members?.filter(({ role }) => role === "voter").map(({ id }) => id) ?? [
      ...nodes,
      ...leaving,
    ];
    if (state !== "active" || !voters.some((id) => id === removed.id)) continue;
    const working = voters.filter((id) => {
      const replica = groups.reportOf(id)?.replicas.find((each) => each.group === group);
      return id !== removed.id && isHealthy(id) && replica?.isCounted === true;
    }).length;
    const hasSpare = staying.some(({ id, healthy }) => healthy && !voters.includes(nodeId(id)));
    const added = removed.healthy && hasSpare ? 1 : 0;
    const size = removed.healthy ? voters.length - 1 + added : voters.length;
    if (working + added >= majoritySize(size)) continue;
    // During a move, the reports may list a replica that does not vote yet, or one that no longer does.
    if (leaving.length > 0 && groups.leaderOf(group) !== undefined) {
      const why = `group ${group} is moving a replica and may need node ${removed.id} for its quorum`;
      throw new KQueueyError("UNAVAILABLE", `${why}: try again when the move is complete`);
    }
    // A leader that has lost its quorum is still reported until it steps down, an election timeout later.
    const hasQuorum = voters.filter(isHealthy).length >= majoritySize(voters.length);
    const orRecover =
      !hasQuorum || groups.leaderOf(group) === undefined
        ? `, or run kqueuey recover --group ${group} if its nodes are permanently lost`
        : "";
    throw new KQueueyError(
      "UNSAFE",
      `without node ${removed.id}, the reachable voters of group ${group} are not a quorum, so its queues would be unavailable: first bring a node back or add one${orRecover}`,
    );
  }
}

/** Returns a warning if the loss of one zone would leave a data group without a quorum. */
export function groupZoneRisk(layout: Layout, zoneOf: (id: number) => string): string | undefined {
  for (const { id: group, nodes } of layout.groups) {
    const voters = nodes.map((id) => ({ id, zone: zoneOf(id) }));
    const risk = zoneRisk(voters, `group ${group}`);
    if (risk !== undefined) return risk;
  }
  return undefined;
}

/** Returns `count` of the nodes, spread over their zones as evenly as the planner would spread a group's replicas. */
export function spreadOverZones(nodes: readonly NodeZone[], count: number): readonly NodeZone[] {
  const seen = new Map<string, number>();
  const ranked = nodes.map((node) => {
    const rank = node.zone === "" ? 0 : (seen.get(node.zone) ?? 0);
    seen.set(node.zone, rank + 1);
    return { node, rank };
  });
  ranked.sort((one, other) => one.rank - other.rank);
  return ranked.slice(0, count).map(({ node }) => node);
}

/** Throws if a node cannot lead group 0, because that group has enough voters without it. */
export function requireMetadataVoter(id: number, voters: readonly number[]): void {
  if (voters.includes(id) || voters.length < METADATA_VOTERS) return;
  const why = `node ${id} does not vote in group 0, which holds the metadata, so it cannot lead that group`;
  throw new KQueueyError("INVALID_ARGUMENT", `${why}: choose one of nodes ${voters.join(", ")}`);
}
