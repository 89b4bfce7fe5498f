/** Checks one node from the outside for `kqueuey doctor`: its response time, clock and metrics. */
import { errorMessage } from "@kqueuey/contract";
import { type NodeHttp, OtherClusterError } from "../cluster/node-http.ts";
import { formatShortDuration } from "../render/progress.ts";
import { checkConditions } from "./condition-checks.ts";
import { checkDiskSpace } from "./disk-check.ts";
import type { Finding } from "./finding.ts";
import {
  checkLinks,
  checkMemory,
  checkRoundTrips,
  checkScrub,
  checkTransit,
  type MetricLookup,
  parseMetrics,
} from "./metric-checks.ts";

/** The result of checking one node. */
export interface NodeCheck {
  readonly findings: readonly Finding[];
  /** How far the node's clock is ahead of ours, accurate to a second. Undefined if the node is unreachable. */
  readonly clockOffsetMs: number | undefined;
  readonly version: string | undefined;
  /** The wall-clock time of the cluster's last backup, if the node reports one. */
  readonly lastBackupMs?: number | undefined;
  /** The node's metrics in the Prometheus text format, if they could be read. */
  readonly metrics?: string;
}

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
const SLOW_SYNC_MS = 50;
const SLOW_ITERATION_MS = 500;
/** How long a node's own address may take to respond before the node is checked through the endpoint instead. */
const DIRECT_TIMEOUT_MS = 5_000;
const METRICS_PATH = "/metrics?queues=0";

/** Checks a node. An unreachable node is a finding, not an error. */
export async function checkNode(node: NodeToCheck): Promise<NodeCheck> {
  const where = `node ${node.id}`;
  const check = await probeNode(node, where);
  const conditions = checkConditions(node.conditions, check.metrics ?? "", where);
  return {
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

async function probeNode(node: NodeToCheck, where: string): Promise<NodeCheck> {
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
      path: METRICS_PATH,
      signal: node.signal,
    });
    const { findings, ...facts } = checkMetrics(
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
      return { findings, clockOffsetMs: undefined, version: undefined };
    }
    const why = errorMessage(error);
    const what = `${node.clientUrl} is unreachable from this machine: ${why}`;
    const forwarded = await checkThroughEndpoint(node, where, why);
    if (forwarded !== undefined) return forwarded;
    const next = tlsAdvice(why) ?? "check that the node is running and that no firewall blocks it";
    const finding: Finding = { severity: "critical", where, what, next };
    return {
      findings: [finding],
      clockOffsetMs: undefined,
      version: undefined,
    };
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

/** Returns a node's metrics, from its own address or else through the endpoint. Returns "" if neither works. */
export async function readMetrics(
  http: NodeHttp,
  node: Pick<NodeToCheck, "id" | "clientUrl">,
  signal: AbortSignal,
): Promise<string> {
  if (node.clientUrl === "") return "";
  const request = { path: METRICS_PATH, signal };
  const limited = AbortSignal.any([signal, AbortSignal.timeout(DIRECT_TIMEOUT_MS)]);
  return http
    .fetchAdvertised(node, { ...request, signal: limited })
    .then((response) => response.text())
    .catch(async () => (await http.forward(node, request))?.text ?? "")
    .catch(() => "");
}

/** Checks a node whose own address cannot be used, as is normal behind a load balancer or a port-forward. */
async function checkThroughEndpoint(
  node: NodeToCheck,
  where: string,
  why: string,
): Promise<NodeCheck | undefined> {
  const request = { path: METRICS_PATH, signal: node.signal };
  const response = await node.http.forward(node, request).catch(() => undefined);
  // A rejected access key says nothing about the node, because the endpoint itself rejects it.
  if (response?.status !== 200 && !(response?.status === 403 && node.inspectsOnly))
    return undefined;
  const { findings, ...facts } = checkMetrics(node, response.status, response.text, where);
  const what = `checked through the endpoint, without latency and clock, because ${node.clientUrl} cannot be used from this machine: ${why}`;
  const next = tlsAdvice(why);
  // A client of a proxy needs to trust only the proxy's certificate, so for that client a TLS error is only a note.
  const severity = next === undefined || node.http.isProxied ? "ok" : "warning";
  return {
    findings: [{ severity, where, what, ...(next !== undefined && { next }) }, ...findings],
    clockOffsetMs: undefined,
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

function checkMetrics(
  { inspectsOnly }: NodeToCheck,
  status: number,
  text: string,
  where: string,
): Omit<NodeCheck, "clockOffsetMs"> {
  if (status !== 200) {
    const what = `its metrics cannot be read (HTTP ${status}): disk, memory and missing queues were not checked`;
    const next = "use an access key that has the metrics or watch right";
    const severity = status === 403 && inspectsOnly ? "ok" : "warning";
    return { findings: [{ severity, where, what, next }], version: undefined };
  }
  const value = parseMetrics(text);
  const findings = [
    checkDiskSpace(text, where),
    checkFsyncLatency(value, where),
    checkScrub(value, where),
    checkEventLoop(value, where),
    checkMemory(value, where),
    checkRoundTrips(text, where),
    ...checkLinks(text, where),
    checkTransit(text, where),
  ];
  const version = /^kqueuey_build_info\{version="([^"]*)"/m.exec(text)?.[1];
  const backupSeconds = value("kqueuey_last_backup_timestamp_seconds");
  const lastBackupMs = backupSeconds === undefined ? undefined : backupSeconds * 1_000;
  return {
    findings: findings.flatMap((finding) => finding ?? []),
    version,
    lastBackupMs,
    metrics: text,
  };
}

function checkFsyncLatency(value: MetricLookup, where: string): Finding | undefined {
  const count = value("kqueuey_log_sync_seconds_count") ?? 0;
  const seconds = value("kqueuey_log_sync_seconds_sum");
  if (count === 0 || seconds === undefined) return undefined;
  const ms = (seconds * 1_000) / count;
  const what = `average fsync latency is ${ms.toFixed(1)} ms`;
  if (ms <= SLOW_SYNC_MS) return { severity: "ok", where, what };
  const next = "every send waits for an fsync: give the node a dedicated SSD or NVMe disk";
  return { severity: "warning", where, what, next };
}

function checkEventLoop(value: MetricLookup, where: string): Finding | undefined {
  const ms = (value("kqueuey_loop_iteration_max_seconds") ?? 0) * 1_000;
  if (ms <= SLOW_ITERATION_MS) return undefined;
  const what = `its event loop stalled for ${formatShortDuration(ms)} within the last two minutes`;
  const next = "give it more CPU and memory, and move competing workloads off its machine";
  return { severity: "warning", where, what, next };
}
