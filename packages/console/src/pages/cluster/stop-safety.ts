/** Determines whether a node can be stopped without the cluster or one of its data groups losing its quorum. */
import { explainTwoNodes, listOf, type NodeStatus, type StatusResponse } from "@kqueuey/contract";
import { quorumOf, votersAmong } from "../../health/findings.ts";
import { plural, sentence } from "../../text/format.ts";

/** The verdict, with an explanation for the user. */
export interface StopSafety {
  readonly isSafe: boolean;
  readonly reason: string;
}

/** Whether a node currently counts toward the quorum. */
function countsTowardQuorum({ healthy, role, conditions }: NodeStatus): boolean {
  const isReady = !conditions.includes("node.unready") && !conditions.includes("replica.behind");
  return healthy && role !== "probation" && role !== "learner" && isReady;
}

/** Checks whether the other ready voters form a quorum without `node`. */
export function checkStopSafety(node: NodeStatus, status: StatusResponse): StopSafety {
  const safety = checkQuorums(node, status);
  const reason = explainTwoNodes(status);
  return safety.isSafe || reason === undefined
    ? safety
    : { isSafe: false, reason: sentence(reason) };
}

function checkQuorums(node: NodeStatus, status: StatusResponse): StopSafety {
  const { nodes, leader } = status;
  if (status.groups.length > 1 && nodes.length > 1) return checkGroups(node, status);
  const voters = votersAmong(nodes);
  const majority = quorumOf(voters.length);
  const left = voters.filter((other) => other !== node && countsTowardQuorum(other)).length;
  if (voters.length === 1 && voters.includes(node)) {
    const only = nodes.length === 1 ? "It is the only node" : "It is the only voter";
    return { isSafe: false, reason: `${only}: the queues are unavailable until it is back.` };
  }
  if (left < majority) {
    const why = `Only ${plural(left, "other node")} would be ready, and a quorum needs ${majority}`;
    return { isSafe: false, reason: `${why}: wait until the others are back.` };
  }
  const transferNote = node.id === leader ? "It transfers leadership first." : "";
  const others =
    left === 1 ? "The other node keeps serving." : `The other ${left} nodes keep serving.`;
  return { isSafe: true, reason: `${others} ${transferNote}`.trim() };
}

/** Checks every group in which `node` counts toward the quorum. The server has worked out each group's margin. */
function checkGroups({ id: node, healthy }: NodeStatus, { groups }: StatusResponse): StopSafety {
  const active = groups.filter(({ isFounding }) => !isFounding);
  const endangered = active.filter(({ failuresTolerated, joining, leader, ready, replicas }) => {
    // A group without a leader needs every replica that it has, although none of them may be ready.
    if (leader === undefined) return replicas.includes(node);
    if (ready.includes(node)) return failuresTolerated === 0;
    // If the ready voters are no quorum, the group is waiting for those that are behind.
    const voters = replicas.filter((id) => !joining.includes(id));
    return healthy && voters.includes(node) && ready.length < quorumOf(voters.length);
  });
  if (endangered.length > 0) {
    const ids = endangered.map(({ id }) => id);
    const why = `It is needed for the quorum of ${listOf("group", ids)}`;
    return { isSafe: false, reason: `${why}: wait until the other replicas are ready.` };
  }
  const leads = active.some(({ leader }) => leader === node);
  return {
    isSafe: true,
    reason: `Every queue stays available.${leads ? " It transfers leadership first." : ""}`,
  };
}
