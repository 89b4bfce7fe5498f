/** Turns the findings of the nodes into the console's notices, and says how far they support an all-clear. */
import {
  escapeDisplayControls,
  FULL_EVIDENCE_MS,
  type Finding as ServerFinding,
  type StatusResponse,
} from "@kqueuey/contract";
import type { FindingsByNode } from "../api/node-findings.ts";
import { duration, sentence } from "../text/format.ts";
import type { Finding } from "./findings.ts";

/** Returns true for a problem of a node itself. Those of queues do not make the cluster unhealthy. */
export function isNodeProblem({ severity, subject }: ServerFinding): boolean {
  return severity !== "ok" && subject !== "queues";
}

/** Returns the problems of all nodes. */
export function nodeProblems(byNode: FindingsByNode): readonly Finding[] {
  return [...byNode].flatMap(([id, findings]) =>
    findings.filter(isNodeProblem).map(({ severity, what, next = "" }) => ({
      severity: severity === "critical" ? severity : "warning",
      title: escapeDisplayControls(`Node ${id}: ${what}`),
      advice: sentence(next),
      route: { page: "cluster" },
    })),
  );
}

/** Returns true once every reachable node has an entry. Until then, the cluster must not be called healthy. */
export function areNodesJudged({ nodes }: StatusResponse, byNode: FindingsByNode): boolean {
  return nodes.every(({ id, healthy }) => !healthy || byNode.has(id));
}

/** Names the node with the shortest evidence if it has just started. Otherwise, returns "". */
export function describeShortEvidence(byNode: FindingsByNode): string {
  const [shortest] = [...byNode]
    .flatMap(([id, findings]) => findings.map(({ evidenceMs }) => ({ id, evidenceMs })))
    .sort((one, other) => one.evidenceMs - other.evidenceMs);
  if (shortest === undefined || shortest.evidenceMs >= FULL_EVIDENCE_MS) return "";
  return `The checks of node ${shortest.id} cover only the ${duration(shortest.evidenceMs)} since it started.`;
}
