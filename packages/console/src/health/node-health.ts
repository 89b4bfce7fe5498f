/** Says how far the findings of the nodes support an all-clear. */
import { type Finding, FULL_EVIDENCE_MS, type StatusResponse } from "@kqueuey/contract";
import type { FindingsByNode } from "../api/node-findings.ts";
import { duration } from "../text/format.ts";

/** Returns true for a problem of a node itself. Those of queues do not make the cluster unhealthy. */
export function isNodeProblem({ severity, subject }: Finding): boolean {
  return severity !== "ok" && subject.startsWith("node ");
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
