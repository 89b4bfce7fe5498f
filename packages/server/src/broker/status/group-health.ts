/**
 * Works out the state of every Raft group from what this node knows: its own replicas, the layout and its peers'
 * reports. The result is for operators, and no guarantee depends on it. Where the knowledge is incomplete, it
 * understates how many failures a group tolerates.
 */
import type { NodeId } from "@kqueuey/base";
import { type Membership, majoritySize } from "@kqueuey/raft";
import type { GroupPlacement, NodeEngine, NodeReport } from "@kqueuey/replica";
import { METADATA_GROUP, REPLICA_BEHIND, UNREADY } from "@kqueuey/replica";
import type { GroupStatus } from "../broker.ts";

/** What a node knows about the groups. */
export interface GroupKnowledge {
  /** The status of every member, including this node. */
  readonly nodes: readonly Pick<NodeReport, "id" | "healthy" | "role" | "conditions">[];
  /** Group 0 as this node's replica sees it. The membership is undefined until that replica is open. */
  readonly metadata: {
    readonly leader: NodeId | undefined;
    readonly membership: Membership | undefined;
  };
  readonly layout: Pick<NonNullable<NodeEngine["layout"]>, "groups" | "replicas"> | undefined;
  readonly table: Pick<NodeEngine["groups"], "leaderOf" | "reportOf">;
}

/** The groups, ordered by id, and how many more nodes may fail, whichever they are, without stopping any of them. */
export interface ClusterHealth {
  readonly groups: readonly GroupStatus[];
  readonly failuresTolerated: number;
}

/** Collects what the engine knows. `nodes` is the result of `engine.reports`. */
export function knowledgeOf(engine: NodeEngine, nodes: readonly NodeReport[]): GroupKnowledge {
  const replica = engine.replica(METADATA_GROUP);
  const leader = replica?.role.leader ?? 0;
  return {
    nodes,
    metadata: {
      leader: leader === 0 ? undefined : leader,
      membership: replica?.raft.status().membership,
    },
    layout: engine.layout,
    table: engine.groups,
  };
}

/** Returns the state of group 0 and of every data group. */
export function clusterHealth(known: GroupKnowledge): ClusterHealth {
  const placements = known.layout?.groups ?? [];
  const groups = [metadataGroup(known), ...placements.map((each) => dataGroup(each, known))];
  // A group that is being created has no queues yet.
  const active = groups.filter(({ isFounding }) => !isFounding);
  return { groups, failuresTolerated: Math.min(...active.map((each) => each.failuresTolerated)) };
}

function metadataGroup({ nodes, metadata }: GroupKnowledge): GroupStatus {
  const { leader, membership } = metadata;
  const replicas = nodes.map(({ id }) => id);
  const voters = membership === undefined ? replicas : votersOf(membership);
  const outgoing = membership?.outgoing.map(({ id }) => id) ?? [];
  const canVote = nodes.filter(
    ({ healthy, id, role }) =>
      healthy &&
      role !== "probation" &&
      role !== "unknown" &&
      (voters.includes(id) || outgoing.includes(id)),
  );
  const ready = canVote
    .filter(({ conditions = [] }) => !conditions.includes(UNREADY))
    // The condition does not name the group, so it may concern this one.
    .filter(({ conditions = [] }) => !conditions.includes(REPLICA_BEHIND))
    .map(({ id }) => id);
  // A joint configuration needs a majority of both the old and the new voters.
  const quorums = outgoing.length === 0 ? [voters] : [voters, outgoing];
  const spareOf = (ids: readonly NodeId[]): number =>
    Math.min(...quorums.map((quorum) => spare(quorum, ids)));
  return {
    id: METADATA_GROUP,
    leader,
    replicas,
    ready,
    joining: [],
    leaving: [],
    replicasWanted: voters.length,
    // Without a leader no node is ready, so the quorum is judged by the nodes that could elect one.
    hasQuorum: spareOf(canVote.map(({ id }) => id)) >= 0,
    failuresTolerated: Math.max(0, spareOf(ready)),
    isFounding: false,
  };
}

function dataGroup(placement: GroupPlacement, known: GroupKnowledge): GroupStatus {
  const { id: group, leaving, nodes: wanted } = placement;
  const { layout, nodes, table } = known;
  const healthy = new Set(nodes.filter((node) => node.healthy).map(({ id }) => id));
  const reportOf = (node: NodeId) =>
    healthy.has(node)
      ? table.reportOf(node)?.replicas.find((each) => each.group === group)
      : undefined;
  const reported = table.leaderOf(group);
  // A stalled leader keeps its connection, and with it its last report.
  const leader = reported !== undefined && healthy.has(reported.node) ? reported : undefined;
  // While the membership is unknown, any node that the placement lists may be needed for a quorum.
  const listed = [...wanted, ...leaving];
  const voters = leader?.membership === undefined ? listed : votersOf(leader.membership);
  const ready = voters.filter((node) => reportOf(node)?.isCounted === true);
  // A replica in probation runs, but it cannot help to elect a leader.
  const present = voters.filter((node) => {
    const report = reportOf(node);
    return (
      report !== undefined && report.isStopped !== true && report.leaderless?.canVote !== false
    );
  });
  const isJoining = (node: NodeId): boolean =>
    leader?.membership === undefined
      ? leaving.length > 0 && healthy.has(node) && !ready.includes(node)
      : !voters.includes(node);
  return {
    id: group,
    leader: leader?.node,
    replicas: sorted([...listed, ...voters]),
    ready: sorted(ready),
    joining: sorted(wanted.filter(isJoining)),
    leaving: sorted(leaving),
    replicasWanted: Math.min(layout?.replicas ?? wanted.length, nodes.length),
    hasQuorum: leader !== undefined || spare(voters, present) >= 0,
    failuresTolerated: Math.max(0, spare(voters, ready)),
    isFounding: placement.state === "founding",
  };
}

/** Returns by how many nodes the available voters exceed a majority. It is negative if they are too few. */
function spare(voters: readonly NodeId[], available: readonly NodeId[]): number {
  return voters.filter((id) => available.includes(id)).length - majoritySize(voters.length);
}

function votersOf({ members }: Membership): readonly NodeId[] {
  return members.filter(({ role }) => role === "voter").map(({ id }) => id);
}

function sorted(nodes: readonly NodeId[]): readonly NodeId[] {
  return [...new Set(nodes)].sort((a, b) => a - b);
}
