/** Derives the problems that the console shows from the cluster status, each with advice. */
import {
  type ConditionSeverity,
  dataGroupsOf,
  describeCondition,
  escapeDisplayControls,
  groupProblems,
  hasLostAllQueues,
  type NodeStatus,
  type StatusResponse,
  showsGroups,
} from "@kqueuey/contract";
import type { FindingsByNode } from "../api/node-findings.ts";
import type { Route } from "../routes.ts";
import { plural, sentence } from "../text/format.ts";
import { isNodeProblem } from "./node-health.ts";

/** The severity of a problem, or `info` for a note that needs no action. */
type Severity = ConditionSeverity | "info";

/** A problem or an informational note. */
export interface Finding {
  readonly severity: Severity;
  readonly title: string;
  readonly facts?: string;
  readonly advice: string;
  /** The page with the details. */
  readonly route: Route;
}

const CLUSTER: Route = { page: "cluster" };

const ORDER: readonly Severity[] = ["critical", "warning", "info"];

/** Returns the problems of the cluster and its nodes, most severe first. */
export function clusterFindings(
  status: StatusResponse,
  byNode: FindingsByNode,
): readonly Finding[] {
  const { nodes } = status;
  const unreachable = nodes.filter(({ healthy }) => !healthy);
  const spare = spareNodesOf(status);
  const outage = outageOf(status);
  const findings = [
    ...(outage === undefined ? [] : [outage]),
    ...unreachable.map((node) => unreachableFinding(node, status, spare)),
    ...nodes.flatMap(conditionFindings),
    ...nodeProblems(byNode),
    ...nodes.filter(({ drained }) => drained).map(drainFinding),
    ...groupFindings(status),
  ];
  return sorted(findings);
}

/** Returns how many more nodes may fail. It is negative if a quorum is already lost. */
export function spareNodesOf({ failuresTolerated = 0, groups }: StatusResponse): number {
  return groups.every(({ hasQuorum, isFounding }) => hasQuorum || isFounding)
    ? failuresTolerated
    : -1;
}

function groupFindings(status: StatusResponse): readonly Finding[] {
  if (!showsGroups(status)) return [];
  return groupProblems(status).map(({ severity, summary, advice }) => ({
    severity,
    title: summary.charAt(0).toUpperCase() + summary.slice(1),
    advice: sentence(advice),
    route: CLUSTER,
  }));
}

/** Returns the quorum size for a number of voters. */
export function quorumOf(voters: number): number {
  return Math.floor(voters / 2) + 1;
}

/** Returns the voters. An unreachable node's role is unknown, so it is assumed to be a voter. */
export function votersAmong(nodes: readonly NodeStatus[]): readonly NodeStatus[] {
  return nodes.filter(({ role }) => role !== "learner");
}

/** A node on probation has lost its data. It is reachable but cannot vote until the leader readmits it. */
function canVote({ healthy, role }: NodeStatus): boolean {
  return healthy && role !== "probation";
}

/** Returns the reason why the cluster is unavailable, or undefined while it has a leader. */
export function outageOf(status: StatusResponse): Finding | undefined {
  const { groups, leader, nodes } = status;
  // A healthy leader rules out an outage, because a leader steps down when it loses its quorum. Counting nodes is less
  // reliable, because an unreachable node may be a learner.
  if (nodes.some(({ healthy, role }) => healthy && role === "leader")) return undefined;
  if (groups.length > 1) return metadataOutageOf(status);
  const voters = votersAmong(nodes);
  const able = voters.filter(canVote).length;
  const missing = quorumOf(voters.length) - able;
  if (missing > 0) {
    const unreachable = voters.filter(({ healthy }) => !healthy).length;
    const can = able + unreachable === voters.length ? "are reachable" : "can vote";
    const next =
      unreachable >= missing
        ? `Start ${plural(missing, "more node")}. Confirmed writes are safe, and clients retry automatically.`
        : "Too many nodes lost their data. kqueuey recover exports the data of the remaining ones.";
    return {
      severity: "critical",
      title: `Quorum lost, queues unavailable: only ${able} of ${voters.length} nodes ${can}`,
      advice: next,
      route: CLUSTER,
    };
  }
  if (leader !== undefined) return undefined;
  return {
    severity: "warning",
    title: "Leader election in progress",
    advice: "This takes about a second. No data is lost, and clients retry automatically.",
    route: CLUSTER,
  };
}

/** In a cluster with data groups, only some nodes vote in group 0, and the queues do not need its leader. */
function metadataOutageOf(status: StatusResponse): Finding | undefined {
  const [group] = status.groups;
  if (group === undefined || (group.hasQuorum && group.leader !== undefined)) return undefined;
  const effect = hasLostAllQueues(status)
    ? "Nothing can be sent or received meanwhile."
    : "Queues cannot be created or changed meanwhile.";
  return group.hasQuorum
    ? {
        severity: "warning",
        title: "Leader election in progress",
        advice: `This takes about a second. ${effect}`,
        route: CLUSTER,
      }
    : {
        severity: "critical",
        title: "Quorum lost: too few nodes are reachable to elect the cluster's leader",
        advice: `Start the nodes that are down. ${effect} Confirmed writes are safe.`,
        route: CLUSTER,
      };
}

/** The finding for an unreachable node. `spare` is the number of further failures that the cluster can tolerate. */
function unreachableFinding({ id }: NodeStatus, status: StatusResponse, spare: number): Finding {
  const others =
    spare > 0
      ? `The cluster is available and can tolerate ${plural(spare, "more failure")}.`
      : "The cluster is available but cannot tolerate another failure.";
  const groups = dataGroupsOf(status);
  const isEmpty = groups.length > 0 && groups.every(({ replicas }) => !replicas.includes(id));
  const next = isEmpty
    ? "Other nodes hold all replicas now. Restart the node, or remove it if it has failed permanently."
    : "Restart the node: it catches up automatically.";
  const advice = spare < 0 ? next : `${others} ${next}`;
  return { severity: "warning", title: `Node ${id} is unreachable`, advice, route: CLUSTER };
}

function drainFinding({ id }: NodeStatus): Finding {
  const advice = `Clients are routed to the other nodes until you run kqueuey cluster drain ${id} --undo.`;
  return { severity: "warning", title: `Node ${id} is drained`, advice, route: CLUSTER };
}

function nodeProblems(byNode: FindingsByNode): readonly Finding[] {
  return [...byNode].flatMap(([id, findings]) =>
    findings.filter(isNodeProblem).map(({ severity, what, next = "" }) => ({
      severity: severity === "critical" ? severity : "warning",
      title: escapeDisplayControls(`Node ${id}: ${what}`),
      advice: sentence(next),
      route: { page: "cluster" },
    })),
  );
}

function conditionFindings({ id, conditions }: NodeStatus): readonly Finding[] {
  return conditions.map((condition) => {
    const { severity, summary, advice } = describeCondition(condition);
    return { severity, title: `Node ${id} ${summary}`, advice: sentence(advice), route: CLUSTER };
  });
}

function sorted(findings: readonly Finding[]): readonly Finding[] {
  return findings.toSorted((a, b) => ORDER.indexOf(a.severity) - ORDER.indexOf(b.severity));
}
