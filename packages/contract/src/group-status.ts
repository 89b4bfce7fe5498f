/**
 * Interprets the Raft groups in a cluster status. The command line and the console both use these functions, so they
 * always agree on what is a problem and on when groups are worth showing.
 */
import type { ConditionSeverity } from "./conditions.ts";

/** The fields of `GroupStatus`, in a form that both the protobuf message and the client's type satisfy. */
export interface GroupSummary {
  readonly id: number;
  readonly leader?: number | undefined;
  readonly replicas: readonly number[];
  readonly ready: readonly number[];
  readonly joining: readonly number[];
  readonly leaving: readonly number[];
  readonly replicasWanted: number;
  readonly hasQuorum: boolean;
  readonly isFounding: boolean;
}

/** The part of a cluster status that describes placement. */
export interface PlacementSummary {
  readonly nodes: readonly {
    readonly id: number;
    readonly healthy: boolean;
    readonly conditions?: readonly string[];
  }[];
  readonly groups?: readonly GroupSummary[] | undefined;
}

/** A problem of one or more data groups. Both texts are lower-case clauses without a full stop. */
export interface GroupProblem {
  readonly severity: ConditionSeverity;
  readonly summary: string;
  readonly advice: string;
}

/** Returns the groups that hold queues, which are all except group 0. */
export function dataGroupsOf({ groups = [] }: PlacementSummary): readonly GroupSummary[] {
  return groups.filter(({ id }) => id !== 0);
}

/** Returns false while every node holds every queue and all groups work, because users then need not know of groups. */
export function showsGroups(status: PlacementSummary): boolean {
  return dataGroupsOf(status).some(
    (group) =>
      !group.isFounding &&
      (group.replicas.length < status.nodes.length ||
        group.leader === undefined ||
        isMoving(group)),
  );
}

/** Returns true while a replica of the group is being added or removed. */
export function isMoving({ joining, leaving }: Pick<GroupSummary, "joining" | "leaving">): boolean {
  return joining.length > 0 || leaving.length > 0;
}

/** Describes a group's state in a few words, such as "moving from node 2 to node 7". */
export function describeGroup(group: GroupSummary): string {
  const { hasQuorum, isFounding, joining, leader, leaving, ready, replicasWanted } = group;
  if (isFounding) return "being created";
  const parts: string[] = [];
  if (leader === undefined) parts.push(hasQuorum ? "electing a leader" : "quorum lost");
  if (ready.length < replicasWanted)
    parts.push(`${ready.length} of ${replicasWanted} replicas ready`);
  if (joining.length > 0 && leaving.length > 0)
    parts.push(`moving from ${listOf("node", leaving)} to ${listOf("node", joining)}`);
  else if (joining.length > 0) parts.push(`copying to ${listOf("node", joining)}`);
  else if (leaving.length > 0) parts.push(`leaving ${listOf("node", leaving)}`);
  return parts.length === 0 ? "healthy" : parts.join("; ");
}

/** Returns the problems of the data groups, most severe first. Groups with the same problem share one entry. */
export function groupProblems(status: PlacementSummary): readonly GroupProblem[] {
  const groups = dataGroupsOf(status).filter(({ isFounding }) => !isFounding);
  const down = status.nodes.filter(({ healthy }) => !healthy).map(({ id }) => id);
  const lost = groups.filter(({ leader, hasQuorum }) => leader === undefined && !hasQuorum);
  const led = groups.filter(({ leader }) => leader !== undefined);
  const stopped = lost.filter(({ replicas }) =>
    status.nodes.some(
      ({ id, conditions = [] }) => replicas.includes(id) && conditions.includes("replica.stopped"),
    ),
  );
  return [
    ...problemOf(stopped, "critical", {
      summary: "quorum lost while replicas are stopped, queues unavailable",
      advice:
        "start any nodes that are down; if no leader is elected, stop the nodes, then run kqueuey verify DIR and kqueuey recover DIR... --to FILE",
    }),
    ...problemOf(
      lost.filter((group) => !stopped.includes(group)),
      "critical",
      corruptSingleNode(status) ?? {
        summary: "quorum lost, queues unavailable",
        advice: lostQuorumAdvice(
          status,
          lost.filter((group) => !stopped.includes(group)),
        ),
      },
    ),
    ...problemOf(
      groups.filter(({ leader, hasQuorum }) => leader === undefined && hasQuorum),
      "warning",
      {
        summary: "leader election in progress",
        advice:
          "calls wait meanwhile; if it lasts more than a few seconds, check /readyz on the nodes and the network between them",
      },
    ),
    ...problemOf(
      led.filter(({ joining }) => joining.some((id) => down.includes(id))),
      "warning",
      {
        summary: "a replica is being moved to a node that is unreachable",
        advice: "start or remove that node; kqueuey cluster plan shows the move",
      },
    ),
    ...problemOf(
      led.filter(({ ready, replicasWanted }) => ready.length < replicasWanted),
      "warning",
      {
        summary: "fewer replicas are ready than wanted",
        advice:
          "start the nodes that are down; kqueuey cluster plan says whether and when their replicas move",
      },
    ),
  ];
}

/** Returns true if no queue is available, because every data group has lost its quorum. */
export function hasLostAllQueues(status: PlacementSummary): boolean {
  const groups = dataGroupsOf(status).filter(({ isFounding }) => !isFounding);
  return groups.length > 0 && groups.every(({ hasQuorum }) => !hasQuorum);
}

/** A single group can be recovered only through the leader of group 0. Without one, the data must be exported. */
function lostQuorumAdvice(status: PlacementSummary, lost: readonly GroupSummary[]): string {
  const needed = status.nodes
    .filter(({ id, healthy }) => !healthy && lost.some(({ replicas }) => replicas.includes(id)))
    .map(({ id }) => id);
  const first =
    needed.length > 0
      ? `start ${listOf("node", needed)}`
      : "check /readyz on the nodes with these replicas";
  const others = hasLostAllQueues(status) ? "" : "; the queues of other groups keep working";
  const recovery = status.groups?.some(({ id, hasQuorum }) => id === 0 && !hasQuorum)
    ? "stop the others and export their data with kqueuey recover DIR... --to FILE"
    : `run kqueuey recover --group ${lost[0]?.id}`;
  return `${first}${others}; if the nodes are permanently lost, ${recovery}`;
}

/** Explains a missing leader if the cluster's only node has corrupt data. Returns undefined for any other cluster. */
export function corruptSingleNode({
  nodes,
}: PlacementSummary): Omit<GroupProblem, "severity"> | undefined {
  if (nodes.length !== 1 || nodes[0]?.conditions?.includes("storage.corrupt") !== true)
    return undefined;
  return {
    summary: "the data of the only node is corrupt, queues unavailable",
    advice: "keep its data directory, and restore a backup into an empty one with kqueuey restore",
  };
}

/** Says how many more nodes may fail, as in "tolerates 1 node failure". */
export function describeTolerance(failures: number): string {
  if (failures === 0) return "tolerates no node failure";
  return `tolerates ${failures} node ${failures === 1 ? "failure" : "failures"}`;
}

/** Explains why a cluster of two nodes tolerates no failure, however healthy it is. Undefined for other sizes. */
export function explainTwoNodes({
  nodes,
}: {
  readonly nodes: readonly { readonly role: string }[];
}): string | undefined {
  // A learner is still joining, so the quorum does not need it yet.
  if (nodes.length !== 2 || nodes.some(({ role }) => role === "learner")) return undefined;
  return "a cluster of two nodes needs both for its quorum: add a third node with kqueuey cluster invite";
}

/** Lists ids after their noun, as in "node 2" and "groups 1, 4". */
export function listOf(noun: "node" | "group", ids: readonly number[]): string {
  return `${noun}${ids.length === 1 ? "" : "s"} ${ids.join(", ")}`;
}

function problemOf(
  groups: readonly GroupSummary[],
  severity: ConditionSeverity,
  { summary, advice }: Omit<GroupProblem, "severity">,
): readonly GroupProblem[] {
  if (groups.length === 0) return [];
  const ids = groups.map(({ id }) => id);
  return [{ severity, summary: `${listOf("group", ids)}: ${summary}`, advice }];
}
