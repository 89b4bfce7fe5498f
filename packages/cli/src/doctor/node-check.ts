/**
 * Checks one node for `kqueuey doctor`. The node judges its own health, and this file adds what only a caller can see:
 * whether the node can be reached, its response time, its clock and its certificate.
 */
import {
  errorMessage,
  FINDINGS_PATH,
  type NodeFindings,
  parseNodeFindings,
  type Finding as ServerFinding,
  unknownHealth,
} from "@kqueuey/contract";
import { type NodeHttp, OtherClusterError } from "../cluster/node-http.ts";
import { checkConditions } from "./condition-checks.ts";
import type { Finding } from "./finding.ts";

/** The result of checking one node. */
export interface NodeCheck extends Omit<NodeFindings, "findings"> {
  readonly id: number;
  readonly findings: readonly Finding[];
  /** How far the node's clock is ahead of ours, accurate to a second. Undefined if the node is unreachable. */
  readonly clockOffsetMs?: number | undefined;
}

type Probe = Omit<NodeCheck, "id">;

/** The node to check, with the conditions that the cluster status reports for it. */
export interface NodeToCheck {
  readonly id: number;
  readonly clientUrl: string;
  readonly conditions: readonly string[];
  readonly certificateEndsAtMs?: number | undefined;
  /** False if the cluster itself reports the node as unreachable. */
  readonly healthy: boolean;
  /** True for the access key of support staff, which is not expected to read metrics. */
  readonly inspectsOnly: boolean;
  readonly http: NodeHttp;
  readonly signal: AbortSignal;
}

const ROUNDS = 3;
/** The response time includes the distance to this machine, so it must allow for another continent. */
const SLOW_RESPONSE_MS = 500;
/** How long a node's own address may take to respond before the node is checked through the endpoint instead. */
const DIRECT_TIMEOUT_MS = 5_000;
const METRICS_PATH = "/metrics?queues=0";

/** Checks a node. An unreachable node is a finding, not an error. */
export async function checkNode(node: NodeToCheck): Promise<NodeCheck> {
  const where = `node ${node.id}`;
  const check = await probeNode(node, where);
  const conditions = checkConditions(node.conditions, check.diagnoses ?? [], where);
  return {
    id: node.id,
    ...check,
    findings: [...conditions, ...check.findings, ...checkCertificates(node, where)],
  };
}

/** Shows the expiry date, unless a condition already warns about it. */
function checkCertificates(
  { certificateEndsAtMs, conditions }: NodeToCheck,
  where: string,
): readonly Finding[] {
  if (certificateEndsAtMs === undefined || conditions.includes("certificate.ends")) return [];
  const date = new Date(certificateEndsAtMs).toISOString();
  return [
    { severity: "ok", where, what: `its certificates and their CAs are valid until ${date}` },
  ];
}

async function probeNode(node: NodeToCheck, where: string): Promise<Probe> {
  try {
    const { tookMs, clockMs: clockOffsetMs } = await measureLatency(node);
    const latencyText = `responds in ${tookMs.toFixed(0)} ms`;
    const speed: Finding =
      tookMs <= SLOW_RESPONSE_MS
        ? { severity: "ok", where, what: latencyText }
        : {
            severity: "warning",
            where,
            what: latencyText,
            next: "check whether it is overloaded or far from this machine",
          };
    const response = await node.http.fetchAdvertised(node, {
      path: FINDINGS_PATH,
      signal: node.signal,
    });
    const { findings, ...facts } = readFindings(
      node,
      response.status,
      await response.text(),
      where,
    );
    return { findings: [speed, ...findings], clockOffsetMs, ...facts };
  } catch (error) {
    // The cluster-wide checks already report a node that is down.
    if (!node.healthy) {
      const findings = error instanceof OtherClusterError ? [secondCluster(node, where)] : [];
      return { findings };
    }
    const why = errorMessage(error);
    const what = `${node.clientUrl} is unreachable from this machine: ${why}`;
    const forwarded = await checkThroughEndpoint(node, where, why);
    if (forwarded !== undefined) return forwarded;
    const next = tlsAdvice(why) ?? "check that the node is running and that no firewall blocks it";
    return { findings: [{ severity: "critical", where, what, next }] };
  }
}

function secondCluster({ id, clientUrl }: NodeToCheck, where: string): Finding {
  return {
    severity: "critical",
    where,
    what: `a separate cluster responds at ${clientUrl}, so the node has probably lost its data directory`,
    next: `move that cluster's messages with kqueuey move, stop it, and run kqueuey cluster replace ${id}`,
  };
}

/** Checks a node whose own address cannot be used, as is normal behind a load balancer or a port-forward. */
async function checkThroughEndpoint(
  node: NodeToCheck,
  where: string,
  why: string,
): Promise<Probe | undefined> {
  const forward = (path: string) =>
    node.http.forward(node, { path, signal: node.signal }).catch(() => undefined);
  const response = await forward(FINDINGS_PATH);
  if (response?.status !== 200) {
    // Release 2.0.0 has no findings, so the response for the metrics tells whether the node can be reached at all. A
    // rejected access key says nothing about the node, because the endpoint itself rejects it.
    const status = (await forward(METRICS_PATH))?.status;
    if (status !== 200 && !(status === 403 && node.inspectsOnly)) return undefined;
  }
  const { findings, ...facts } = readFindings(
    node,
    response?.status ?? 404,
    response?.text ?? "",
    where,
  );
  const what = `checked through the endpoint, without latency and clock, because ${node.clientUrl} cannot be used from this machine: ${why}`;
  const next = tlsAdvice(why);
  // A client of a proxy needs to trust only the proxy's certificate, so for that client a TLS error is only a note.
  const severity = next === undefined || node.http.isProxied ? "ok" : "warning";
  return {
    findings: [{ severity, where, what, ...(next !== undefined && { next }) }, ...findings],
    ...facts,
  };
}

/** Returns the next step if TLS is the reason why a node's address cannot be used. */
function tlsAdvice(why: string): string | undefined {
  return why.includes("TLS error: ")
    ? "clients that connect to this address need a valid certificate for it from a CA that they trust: see `kqueuey certs --help`"
    : undefined;
}

/** Measures latency and clock offset. The fastest of several responses best approximates the round-trip time. */
async function measureLatency(
  node: NodeToCheck,
): Promise<{ readonly tookMs: number; readonly clockMs: number | undefined }> {
  const timeout = AbortSignal.timeout(DIRECT_TIMEOUT_MS);
  const request = { path: "/healthz", signal: AbortSignal.any([node.signal, timeout]) };
  let tookMs = Number.POSITIVE_INFINITY;
  let clockMs: number | undefined;
  for (let round = 0; round < ROUNDS; round++) {
    const beganMs = performance.now();
    const response = await node.http.fetchAdvertised(node, request);
    await response.arrayBuffer();
    tookMs = Math.min(tookMs, performance.now() - beganMs);
    const date = Date.parse(response.headers.get("date") ?? "");
    // The Date header drops milliseconds, so on average it is half a second behind.
    clockMs = Number.isNaN(date) ? undefined : date + 500 - Date.now();
  }
  return { tookMs, clockMs };
}

function readFindings(
  { id, inspectsOnly }: NodeToCheck,
  status: number,
  text: string,
  where: string,
): Probe {
  const report = parseNodeFindings(text);
  if (report === undefined) return { findings: [toFinding(unknownHealth(id, `HTTP ${status}`))] };
  const findings = report.findings.map(toFinding);
  if (report.diagnoses !== undefined) return { ...report, findings };
  const what =
    "its metrics cannot be read with this access key: backups, refused calls and missing queues were not checked";
  const next = "use an access key that has the metrics or watch right";
  return {
    findings: [...findings, { severity: inspectsOnly ? "ok" : "warning", where, what, next }],
  };
}

function toFinding({ subject, ...finding }: ServerFinding): Finding {
  const [sort, topic] = subject.split(" ");
  if (sort === "topic" && topic !== undefined) return { ...finding, where: "topics", topic };
  return { ...finding, where: subject };
}
