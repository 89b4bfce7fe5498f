/**
 * Decides from the reports whether a data group may be recovered, from which replica, and onto which nodes. These
 * rules limit what a recovery loses. That two eras never mix does not depend on them.
 */
import type { GroupId, LogIndex, NodeId, Term } from "@kqueuey/base";
import { type Membership, majoritySize } from "@kqueuey/raft";
import { type Failure, failure } from "../api/engine-request.ts";
import {
  acceptsReplicas,
  type ClusterView,
  cheapest,
  countInZone,
} from "../layout/cluster-view.ts";
import { ERA_MAX, eraOfPlacement, eraOfTerm, startOfEra } from "../layout/era.ts";
import type { GroupPlacement, Layout } from "../layout/layout.ts";
import { countReplicas, groupSize } from "../placement/load.ts";
import type { GroupsReport, LeaderlessReport, ReplicaReport } from "../wire/group-report.ts";

/** What this node knows about the cluster. */
export interface Knowledge {
  readonly layout: Layout;
  readonly view: ClusterView;
  /** The reachable nodes, including this one. A node that is still starting has no report. */
  readonly reports: ReadonlyMap<NodeId, GroupsReport | undefined>;
}

/** A reachable replica that has data, and the position of its last log entry. */
export interface Survivor {
  readonly node: NodeId;
  readonly term: Term;
  readonly index: LogIndex;
}

/** The state of a data group that has lost its quorum. */
export interface Assessment {
  readonly placement: GroupPlacement;
  /** The most advanced survivor comes first. */
  readonly survivors: readonly Survivor[];
  /** The group's nodes that are unreachable or have no data. */
  readonly lost: readonly NodeId[];
  /** The highest era that the layout or any replica has. */
  readonly era: number;
}

/** Returns the state of a group that has lost its quorum, or the reason why the group must not be recovered. */
export function assess(group: GroupId, known: Knowledge): Assessment | Failure {
  const placement = known.layout.groups.find(({ id }) => id === group);
  if (placement?.state !== "active")
    return failure(
      "INVALID_ARGUMENT",
      `there is no data group ${group}: see kqueuey cluster status`,
    );
  const era = eraOfPlacement(placement);
  const listed = [...placement.nodes, ...placement.leaving];
  let stoppedOn: NodeId | undefined;
  const logs = new Map<NodeId, LeaderlessReport & Pick<ReplicaReport, "term">>();
  for (const [node, report] of known.reports) {
    const replica = report?.replicas.find((each) => each.group === group);
    if (replica?.leader !== undefined && eraOfTerm(replica.term) >= era)
      return failure("UNSAFE", `group ${group} has a leader, node ${node}, and needs no recovery`);
    if (replica?.isStopped) stoppedOn ??= node;
  }
  // A survivor would apply the same entry again, and the new era would delete the stopped replicas.
  if (stoppedOn !== undefined) {
    const text = `an internal error has stopped the replica of group ${group} on node ${stoppedOn}, which still has its data`;
    return failure(
      "UNSAFE",
      `${text}: stop the nodes, and export the messages with kqueuey recover DIRECTORY... --to FILE`,
    );
  }
  for (const [node, report] of known.reports) {
    const replica = report?.replicas.find((each) => each.group === group);
    if (replica?.leaderless !== undefined)
      logs.set(node, { term: replica.term, ...replica.leaderless });
    else if (replica !== undefined)
      return failure("UNAVAILABLE", `node ${node} still knows a leader of group ${group}: retry`);
    else if (placement.nodes.includes(node) || (report === undefined && listed.includes(node)))
      return failure("UNAVAILABLE", `node ${node} is opening its replica of group ${group}: retry`);
  }
  const survivors = [...logs]
    .map(([node, { lastTerm, lastIndex }]) => ({ node, term: lastTerm, index: lastIndex }))
    .filter(({ index }) => index > 0)
    .sort(
      (one, other) => other.term - one.term || other.index - one.index || one.node - other.node,
    );
  const voting = [...logs]
    .filter(([, { canVote, term }]) => canVote && eraOfTerm(term) >= era)
    .map(([node]) => node);
  const best = survivors[0] && logs.get(survivors[0].node)?.membership;
  if (best !== undefined && isQuorum(best, voting)) {
    const text = `a quorum of group ${group} is reachable (nodes ${voting.join(", ")}) and can elect a leader without losing data`;
    return failure("UNSAFE", `${text}: check the network between these nodes, and their logs`);
  }
  const lost = listed.filter((node) => !survivors.some((each) => each.node === node));
  const highest = Math.max(era, ...[...logs.values()].map(({ term }) => eraOfTerm(term)));
  return { placement, survivors, lost: lost.sort((a, b) => a - b), era: highest };
}

/** Returns the placement that begins the next era on the node `from`, or without data if `from` is "empty". */
export function nextPlacement(
  assessment: Assessment,
  from: NodeId | "empty",
  known: Knowledge,
): GroupPlacement | Failure {
  const { placement, survivors, era } = assessment;
  const { id: group } = placement;
  const [best] = survivors;
  const chosen = survivors.find(({ node }) => node === from);
  if (best === undefined && from !== "empty")
    return failure("UNSAFE", `no reachable node has data of group ${group}, not even node ${from}`);
  if (best !== undefined && (chosen?.term !== best.term || chosen.index !== best.index)) {
    const text = `node ${best.node} has the most recent data of group ${group}: recover from that node`;
    return failure("UNSAFE", text);
  }
  if (era >= ERA_MAX)
    return failure("UNSAFE", `group ${group} has been recovered too often: restore a backup`);
  const nodes = chooseNodes(assessment, chosen?.node, known);
  const [node] = nodes;
  const boot = node === undefined ? undefined : known.reports.get(node)?.boot;
  if (node === undefined || boot === undefined)
    return failure("UNSAFE", `no node can take group ${group}: add a node or free disk space`);
  const { epoch } = startOfEra(era + 1);
  return { ...placement, epoch, founder: { node, boot }, nodes, leaving: [] };
}

function isQuorum({ members, outgoing }: Membership, nodes: readonly NodeId[]): boolean {
  const holds = (voters: readonly { readonly id: NodeId }[]): boolean =>
    voters.filter(({ id }) => nodes.includes(id)).length >= majoritySize(voters.length);
  const voters = members.filter(({ role }) => role === "voter");
  return holds(voters) && (outgoing.length === 0 || holds(outgoing));
}

/** Other survivors come last, because they must delete their data before they can receive the founder's. */
function chooseNodes(
  { survivors }: Assessment,
  founder: NodeId | undefined,
  { layout, view }: Knowledge,
): readonly NodeId[] {
  const replicas = countReplicas(layout);
  const nodes = founder === undefined ? [] : [founder];
  while (nodes.length < groupSize(layout, view)) {
    const next = cheapest(
      [...view.nodes.values()].filter((node) => acceptsReplicas(node) && !nodes.includes(node.id)),
      ({ id, isDrained }) => [
        Number(survivors.some(({ node }) => node === id)),
        countInZone(view, nodes, id),
        Number(isDrained),
        replicas(id),
      ],
    );
    if (next === undefined) break;
    nodes.push(next.id);
  }
  return nodes;
}
