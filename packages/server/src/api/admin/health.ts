/**
 * HTTP health endpoints for probes and operators: liveness (`/healthz`), readiness (`/readyz`) and this node's view of
 * the cluster (`/clusterz`). Responses are JSON and are never cached.
 */
import { CLUSTER_HEADER, ERRORS, KQueueyError, NO_IDENTITY } from "@kqueuey/contract";
import type { Broker } from "../../broker/broker.ts";
import type { PlainHandler, PlainRequest, PlainResponse } from "../../http/exchange.ts";
import { json } from "../../http/json.ts";

/** The node state that the health endpoints report. */
export interface NodeHealth {
  readonly nodeId: number;
  /** Why the node should not get requests (starting, no leader, stopping), or undefined if it is ready. */
  unreadyReason(): string | undefined;
  /** The engine's longest loop iteration in the last one to two minutes, as wall-clock time and CPU time. */
  longestIteration(): { readonly wallMs: number; readonly cpuMs: number };
  /** The number of synced WAL writes since the process started, and the applied index of the Raft log. */
  log(): { readonly syncs: number; readonly appliedIndex: number };
  /** The names of the active node conditions: problems that do not stop the node. */
  conditions(): readonly string[];
  /** The identity of the node's cluster, if the node knows it. */
  identity(): string | undefined;
}

type ProbePath = "/healthz" | "/readyz" | "/clusterz";

/** Creates the health handlers, keyed by path. */
export function createHealthHandlers(
  health: NodeHealth,
  broker: Broker,
): ReadonlyMap<ProbePath, PlainHandler> {
  return new Map<ProbePath, PlainHandler>([
    ["/healthz", readOnly(async () => withIdentity(liveness(health), health))],
    ["/readyz", readOnly(async () => readiness(health))],
    ["/clusterz", readOnly((request) => clusterStatus(broker, request))],
  ]);
}

/** Creates a handler that serves only GET and HEAD. */
export function readOnly(respond: (request: PlainRequest) => Promise<PlainResponse>): PlainHandler {
  return {
    async handle(request) {
      if (request.method === "GET" || request.method === "HEAD") {
        const response = await respond(request);
        return request.method === "HEAD" ? { ...response, body: "" } : response;
      }
      const message = `${request.path} supports GET, not ${request.method}`;
      const rejection = json(405, { message });
      return { ...rejection, headers: { ...rejection.headers, allow: "GET, HEAD" } };
    },
  };
}

function withIdentity(response: PlainResponse, health: NodeHealth): PlainResponse {
  const identity = health.identity() ?? NO_IDENTITY;
  return { ...response, headers: { ...response.headers, [CLUSTER_HEADER]: identity } };
}

function liveness(health: NodeHealth): PlainResponse {
  const { wallMs, cpuMs } = health.longestIteration();
  const longestIteration = {
    wallMs: Math.round(wallMs * 100) / 100,
    cpuMs: Math.round(cpuMs * 100) / 100,
  };
  const { nodeId } = health;
  const conditions = health.conditions();
  return json(200, { status: "ok", nodeId, longestIteration, log: health.log(), conditions });
}

function readiness(health: NodeHealth): PlainResponse {
  const reason = health.unreadyReason();
  const { nodeId } = health;
  const conditions = health.conditions();
  if (reason === undefined) return json(200, { status: "ready", nodeId, conditions });
  return json(503, { status: "unready", nodeId, reason, conditions });
}

async function clusterStatus(broker: Broker, request: PlainRequest): Promise<PlainResponse> {
  try {
    const { signal } = request;
    const { clusterId, leader, term, nodes } = await broker.clusterStatus({
      principal: "anonymous",
      signal,
    });
    return json(200, { clusterId, leader: leader ?? null, term, nodes });
  } catch (error) {
    const { code, message, retryable } = KQueueyError.from(error);
    return json(ERRORS[code].http, { code, message, retryable });
  }
}
