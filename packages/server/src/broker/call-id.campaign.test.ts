/** Tests that correlation ids appear in responses, errors and the log output of every node involved in a call. */
import { KQueueyError } from "@kqueuey/contract";
import { expect, test } from "vitest";
import { frontEndDefaults } from "../../test/default-deps.ts";
import { createAwsApi } from "../api/aws-api.ts";
import { nodeDigests } from "../host/digests.ts";
import { CallLog } from "../observe/call-log.ts";
import { createLogger } from "../observe/log.ts";
import { CallMetrics } from "../observe/metrics/call-metrics.ts";
import { MemoryCluster } from "../testing/memory-cluster.ts";
import { callIdOf, withCallId } from "./call-id.ts";
import { CallAborter } from "./call-signal.ts";

/** Starts three nodes whose log output is captured. Calls are sent to a follower. */
function setUp(level: "info" | "debug") {
  const lines: { readonly event: string; readonly requestId: string; readonly node: number }[] = [];
  const clock = { ms: 0 };
  const logs = [1, 2, 3].map((node) => {
    const write = (line: string): unknown => lines.push(JSON.parse(line));
    const logger = createLogger({ level, format: "json", fields: { node }, write });
    return new CallLog({ logger, all: level === "debug", monotonicMs: () => clock.ms });
  });
  const cluster = new MemoryCluster({
    nodes: 3,
    served: (node, served) => logs[node - 1]?.served(served),
  });
  const { follower } = cluster;
  const calls = new CallMetrics(() => clock.ms, logs[follower.id - 1]);
  const api = createAwsApi({
    ...frontEndDefaults(),
    broker: calls.measure(follower.broker),
    digests: nodeDigests,
    newRequestId: () => "made-here",
  });
  const call = (action: string, input: unknown, given?: string) => {
    const headers: Readonly<Record<string, string | undefined>> = {
      "x-amz-target": `AmazonSQS.${action}`,
      "x-request-id": given,
    };
    return api.handle({
      method: "POST",
      path: "/",
      query: "",
      header: (name) => headers[name],
      body: new TextEncoder().encode(JSON.stringify(input)),
      origin: "http://sqs.test",
      signal: new CallAborter(),
    });
  };
  return { call, clock, cluster, follower, lines };
}

test("the same correlation id appears in the response, the receiving node's log and the leader's log", async () => {
  const { call, cluster, follower, lines } = setUp("debug");
  const response = await call("CreateQueue", { QueueName: "orders" }, "checkout <7>\n");
  expect(response.headers["x-amzn-RequestId"]).toBe("checkout7");
  const found = lines.filter(({ requestId }) => requestId === "checkout7");
  const nodes = (event: string) =>
    new Set(found.filter((line) => line.event === event).map(({ node }) => node));
  expect(nodes("call")).toEqual(new Set([follower.id]));
  expect(nodes("call.served")).toEqual(new Set([cluster.leader.id]));
  expect((await call("ListQueues", {})).headers["x-amzn-RequestId"]).toBe("made-here");
});

test("by default only server-side failures are logged, and their rate is limited", async () => {
  const { call, clock, follower, lines } = setUp("info");
  await call("CreateQueue", { QueueName: "orders" }, "good");
  await call("GetQueueUrl", { QueueName: "nothing" }, "misspelt");
  expect(lines).toEqual([]);
  follower.failWith(new KQueueyError("UNAVAILABLE", "no leader"));
  for (let i = 0; i < 100; i++) await call("ListQueues", {}, `call-${i}`);
  expect(lines).toHaveLength(20);
  expect(lines[0]).toMatchObject({
    level: "warn",
    event: "call",
    requestId: "call-0",
    operation: "list_queues",
    answer: "UNAVAILABLE",
  });
  clock.ms = 10_000;
  await call("ListQueues", {}, "later");
  expect(lines.slice(20)).toMatchObject([
    { event: "call.suppressed", calls: 80 },
    { event: "call", requestId: "later" },
  ]);
});

test("correlation ids are sanitised and truncated, and only server-side errors include them", () => {
  const make = (): string => "fresh";
  expect(callIdOf(undefined, make)).toBe("fresh");
  expect(callIdOf(" \r\n", make)).toBe("fresh");
  expect(callIdOf("x".repeat(1_000), make)).toHaveLength(128);
  const down = withCallId(new KQueueyError("UNAVAILABLE", "no leader"), "a-1");
  expect(down.details).toEqual({ requestId: "a-1" });
  const wrong = new KQueueyError("QUEUE_NOT_FOUND", "no such queue");
  expect(withCallId(wrong, "a-1")).toBe(wrong);
});
