/** Determines whether a node can be stopped without the cluster losing its quorum. */
import type { NodeStatus, StatusResponse } from "@kqueuey/contract";
import { quorumOf, votersAmong } from "../../health/findings.ts";
import { plural } from "../../text/format.ts";

/** The verdict, with an explanation for the user. */
export interface StopSafety {
  readonly isSafe: boolean;
  readonly reason: string;
}

/** Whether a node currently counts toward the quorum. */
function countsTowardQuorum({ healthy, role, conditions }: NodeStatus): boolean {
  return (
    healthy && role !== "probation" && role !== "learner" && !conditions.includes("node.unready")
  );
}

/** Checks whether the other ready voters form a quorum without `node`. */
export function checkStopSafety(node: NodeStatus, { nodes, leader }: StatusResponse): StopSafety {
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
