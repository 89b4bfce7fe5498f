/**
 * `GET /findings`, in which a node judges its own health. Every access key gets the verdicts, as it gets the conditions
 * in the cluster status. Figures and the names of queues need the right `metrics`.
 */
import {
  FINDINGS_PATH,
  type Finding,
  type NodeFindings,
  parseNodeFindings,
} from "@kqueuey/contract";
import type { AccessControl } from "../../auth/access-control.ts";
import type { PlainHandler } from "../../http/exchange.ts";
import { json } from "../../http/json.ts";
import { NODE_CHECKS } from "../../observe/findings/node-checks.ts";
import { type ForwardingDeps, forwardToNamedNode } from "./forwarding.ts";
import { readOnly } from "./health.ts";
import { callerOf, withVisibleWorkers } from "./metrics.ts";

type Access = Pick<AccessControl, "authorize" | "identify" | "readsMetrics">;

/** Creates the handler. The node that has accepted a request filters the response, because only it knows the caller. */
export function createFindingsHandler(
  judge: () => Promise<NodeFindings>,
  access: Access,
  forwarding: ForwardingDeps,
): PlainHandler {
  const local = { handle: async () => json(200, await judge()) };
  const named = forwardToNamedNode(FINDINGS_PATH, local, forwarding);
  return readOnly(async (request) => {
    const caller = callerOf(request, access);
    const response = await named.handle(request);
    if (response.status !== 200) return response;
    const full = parseNodeFindings(Buffer.from(response.body).toString());
    const { findings = [], diagnoses = [] } = full ?? {};
    const visible = access.readsMetrics(caller)
      ? { ...full, diagnoses: withVisibleWorkers(diagnoses, caller, access) }
      : { findings: findings.flatMap(withoutDetails) };
    return { ...response, body: JSON.stringify(visible) };
  });
}

/** Replaces the texts of a finding by those of the table. Notes and findings about other subjects are left out. */
function withoutDetails({ next, ...finding }: Finding): Finding | [] {
  const { kind, severity, subject } = finding;
  if (!subject.startsWith("node ")) return [];
  if (severity === "ok")
    return next === undefined ? { ...finding, what: `passed the check ${kind}` } : [];
  // A newer node may have a check that this one does not know.
  const check = NODE_CHECKS[kind];
  return {
    ...finding,
    what: check?.summary ?? `reports ${kind}`,
    next: check?.next ?? "kqueuey doctor",
  };
}
