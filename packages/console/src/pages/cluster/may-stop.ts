/** Determines whether a node can be stopped without the cluster losing its quorum. */
import type { NodeStatus, StatusResponse } from "@kqueuey/contract";
import { plural } from "../../figures/words.ts";
import { majorityOf, votersAmong } from "../../words/findings.ts";

/** The verdict, with an explanation for the user. */
export interface Judgement {
  readonly isSafe: boolean;
  readonly reason: string;
}

/** Whether a node currently counts toward the quorum. */
function counts({ healthy, role, conditions }: NodeStatus): boolean {
  return (
    healthy && role !== "probation" && role !== "learner" && !conditions.includes("node.unready")
  );
}

/** Checks whether the other ready voters form a quorum without `node`. */
export function mayStop(node: NodeStatus, { nodes, leader }: StatusResponse): Judgement {
  const voters = votersAmong(nodes);
  const majority = majorityOf(voters.length);
  const left = voters.filter((other) => other !== node && counts(other)).length;
  if (voters.length === 1 && voters.includes(node)) {
    const only = nodes.length === 1 ? "It is the only node" : "No other node has all data yet";
    return { isSafe: false, reason: `${only}: its queues stand still until it is back.` };
  }
  if (left < majority) {
    const why = `Only ${plural(left, "other node")} would be ready, and ${majority} are needed`;
    return { isSafe: false, reason: `${why}: wait until the others are back.` };
  }
  const hand = node.id === leader ? "It hands its lead to another node first." : "";
  const others = left === 1 ? "The other one goes on." : `The other ${left} go on.`;
  return { isSafe: true, reason: `${others} ${hand}`.trim() };
}
