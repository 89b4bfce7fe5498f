/** Tests how a node responds while the cluster has lost its quorum. */
import { describe, expect, test } from "vitest";
import { startCluster } from "../harness/fixture.ts";
import { CallFailure, call } from "../harness/rpc.ts";
import { Workload } from "../harness/workload.ts";

const REQUEST_TIMEOUT_MS = 1_500;
/** This allows for a busy machine, but is below the default request timeout of ten seconds. */
const FAILURE_MS_MAX = 9_000;

describe("quorum loss", () => {
  test("without a quorum, calls fail in bounded time with a retryable error, and succeed again once it returns", async () => {
    const cluster = await startCluster({
      flags: ["--request-timeout-ms", String(REQUEST_TIMEOUT_MS)],
    });
    const workload = new Workload({ endpoints: cluster.endpoints, queue: "work" });
    await workload.createQueue();
    await workload.send(10);
    const [survivor = 0, ...killed] = cluster.running;
    await Promise.all(killed.map((id) => cluster.kill(id)));

    for (const [method, fields] of [
      ["Send", { messages: [{ text: "a" }] }],
      ["Receive", { maxMessages: 1 }],
      ["DescribeQueue", {}],
    ] as const) {
      const startedMs = performance.now();
      const failure = await failureOf(cluster.url(survivor), method, { queue: "work", ...fields });
      expect(failure).toMatchObject({ status: 503, retryable: true });
      expect(["UNAVAILABLE", "OUTCOME_UNKNOWN"]).toContain(failure.code);
      expect(performance.now() - startedMs).toBeLessThan(FAILURE_MS_MAX);
    }
    expect(await cluster.ready(survivor)).toBe(false);
    const health = await fetch(`${cluster.url(survivor)}/healthz`);
    expect(health.status).toBe(200);

    for (const id of killed) cluster.start(id);
    await cluster.leader();
    const { available } = await workload.depth();
    expect(available).toBeGreaterThanOrEqual(10);
    expect(available).toBeLessThanOrEqual(11);
  });
});

async function failureOf(url: string, method: string, body: unknown): Promise<CallFailure> {
  try {
    await call(url, `QueueService/${method}`, body);
  } catch (error) {
    if (error instanceof CallFailure) return error;
    throw error;
  }
  throw new Error(`${method} succeeded without a quorum`);
}
