/** Tests `/healthz`, `/readyz` and `/clusterz`. */
import { KQueueyError } from "@kqueuey/contract";
import { describe, expect, it } from "vitest";
import type { PlainHandler, PlainResponse } from "../../http/exchange.ts";
import { MemoryCluster } from "../../testing/memory-cluster.ts";
import { createHealthHandlers } from "./health.ts";

function setUp() {
  const { node } = new MemoryCluster();
  let reason: string | undefined;
  const handlers = createHealthHandlers(
    {
      identity: () => undefined,
      nodeId: 7,
      unreadyReason: () => reason,
      longestIteration: () => ({ wallMs: 3.4567, cpuMs: 1 }),
      log: () => ({ syncs: 12, appliedIndex: 10 }),
      conditions: () => ["disk.full"],
    },
    node.broker,
  );
  const get = async (path: string, method = "GET"): Promise<PlainResponse> => {
    const request = {
      method,
      path,
      query: "",
      header: () => undefined,
      body: new Uint8Array(0),
      origin: "http://localhost",
      signal: new AbortController().signal,
    };
    const handler = new Map<string, PlainHandler>(handlers).get(path);
    if (handler === undefined) throw new Error(`no handler for ${path}`);
    return handler.handle(request);
  };
  return {
    node,
    get,
    setReason: (text: string) => {
      reason = text;
    },
  };
}

function bodyOf(response: PlainResponse): unknown {
  return JSON.parse(String(response.body));
}

describe("health endpoints", () => {
  it("/healthz returns 200 with the node's statistics and conditions", async () => {
    const { get } = setUp();
    const response = await get("/healthz");
    expect(response.status).toBe(200);
    expect(bodyOf(response)).toEqual({
      status: "ok",
      nodeId: 7,
      longestIteration: { wallMs: 3.46, cpuMs: 1 },
      log: { syncs: 12, appliedIndex: 10 },
      conditions: ["disk.full"],
    });
  });

  it("/readyz returns 200 when the node is ready, and otherwise 503 with the reason", async () => {
    const { get, setReason } = setUp();
    expect((await get("/readyz")).status).toBe(200);
    setReason("no leader is known");
    expect((await get("/healthz")).status).toBe(200);
    const response = await get("/readyz");
    expect(response.status).toBe(503);
    expect(bodyOf(response)).toEqual({
      status: "unready",
      nodeId: 7,
      reason: "no leader is known",
      conditions: ["disk.full"],
    });
  });

  it("/clusterz returns the cluster status, or the error code if the status is unavailable", async () => {
    const { get, node } = setUp();
    expect(bodyOf(await get("/clusterz"))).toMatchObject({ clusterId: "memory", leader: 1 });
    node.failWith(new KQueueyError("UNAVAILABLE", "no leader"));
    const response = await get("/clusterz");
    expect(response.status).toBe(503);
    expect(bodyOf(response)).toEqual({
      code: "UNAVAILABLE",
      message: "no leader",
      retryable: true,
    });
  });

  it("the health endpoints accept only GET and HEAD", async () => {
    const { get } = setUp();
    expect((await get("/healthz", "HEAD")).body).toBe("");
    const response = await get("/healthz", "POST");
    expect(response.status).toBe(405);
    expect(response.headers).toMatchObject({ allow: "GET, HEAD" });
  });
});
