/**
 * The Prometheus endpoint, `GET /metrics`. `?queues=N` sets how many of the largest queues get per-queue series, and
 * each `?queue=NAME` adds a queue regardless of its size.
 */
import type { PlainHandler, PlainResponse } from "../../http/exchange.ts";
import { EXPOSITION_TYPE } from "../../observe/metrics/exposition.ts";

/** Each queue adds eight series. Operators with more queues must opt in, because of the cost to Prometheus. */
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

function plain(status: number, message: string): PlainResponse {
  const headers = { "content-type": "text/plain; charset=utf-8" };
  return { status, headers, body: `${message}\n` };
}
