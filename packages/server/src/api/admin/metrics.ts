/**
 * The Prometheus endpoint, `GET /metrics`. `?queues=N` sets how many of the largest queues get per-queue series, and
 * each `?queue=NAME` adds a queue regardless of its size.
 */
import {
  DIAGNOSIS_PREFIX,
  type Diagnosis,
  formatDiagnoses,
  parseDiagnoses,
} from "@kqueuey/contract";
import type { AccessControl } from "../../auth/access-control.ts";
import type { CallContext } from "../../broker/broker.ts";
import type { PlainHandler, PlainRequest, PlainResponse } from "../../http/exchange.ts";
import { plainCredentialsOf } from "../../http/guard.ts";
import { EXPOSITION_TYPE } from "../../observe/metrics/exposition.ts";

/** Each queue adds about 20 series. Operators with more queues must opt in, because of the cost to Prometheus. */
const QUEUES_BY_DEFAULT = 500;
const QUEUES_MAX = 100_000;

/** Creates the handler. `expose` renders the metrics, with per-queue series for the selected queues. */
export function createMetricsHandler(
  expose: (queuesMax: number, names: readonly string[]) => Promise<Uint8Array>,
): PlainHandler {
  return {
    async handle({ method, query }) {
      if (method !== "GET" && method !== "HEAD") {
        return {
          ...plain(405, `/metrics supports GET, not ${method}`),
          headers: { allow: "GET, HEAD" },
        };
      }
      const parameters = new URLSearchParams(query);
      const text = parameters.get("queues") ?? String(QUEUES_BY_DEFAULT);
      const queuesMax = /^\d{1,6}$/.test(text) ? Number(text) : Number.NaN;
      if (!(queuesMax <= QUEUES_MAX)) {
        return plain(400, `queues must be an integer from 0 to ${QUEUES_MAX}, not "${text}"`);
      }
      const body = method === "HEAD" ? "" : await expose(queuesMax, parameters.getAll("queue"));
      return { status: 200, headers: { "content-type": EXPOSITION_TYPE }, body };
    },
  };
}

/**
 * Removes from the diagnoses the workers that the caller may not list. It must wrap the forwarding handler, because
 * only the node that has accepted a request knows its caller.
 */
export function hideWorkerNames(
  handler: PlainHandler,
  access: Pick<AccessControl, "authorize" | "identify">,
): PlainHandler {
  return {
    async handle(request) {
      const caller = callerOf(request, access);
      const response = await handler.handle(request);
      const body = Buffer.isBuffer(response.body) ? response.body : Buffer.from(response.body);
      const start = body.indexOf(`\n${DIAGNOSIS_PREFIX}`) + 1;
      if (start === 0) return response;
      const diagnoses = parseDiagnoses(body.toString("utf8", start));
      const visible = withVisibleWorkers(diagnoses, caller, access);
      const parts = [body.subarray(0, start), Buffer.from(formatDiagnoses(visible))];
      return { ...response, body: Buffer.concat(parts) };
    },
  };
}

/** Identifies the caller of an HTTP request. */
export function callerOf(
  request: PlainRequest,
  access: Pick<AccessControl, "identify">,
): CallContext {
  const principal = access.identify(plainCredentialsOf(request));
  const isEncrypted = request.origin.startsWith("https:");
  return { principal, isEncrypted, from: request.from, signal: request.signal };
}

/** Removes the names of the workers that the caller may not list. */
export function withVisibleWorkers(
  diagnoses: readonly Diagnosis[],
  caller: CallContext,
  access: Pick<AccessControl, "authorize">,
): readonly Diagnosis[] {
  return diagnoses.map((each) => {
    const isAllowed =
      each.worker === undefined ||
      access.authorize(caller, "listWorkers", each.missingQueue) === undefined;
    return isAllowed ? each : { ...each, worker: undefined };
  });
}

function plain(status: number, message: string): PlainResponse {
  const headers = { "content-type": "text/plain; charset=utf-8" };
  return { status, headers, body: `${message}\n` };
}
