/**
 * Tests acknowledge (`tombstone`), extend and release on mixed batches: each receipt has its own result, and an invalid
 * receipt does not affect the others.
 */
import { crc32 } from "node:zlib";
import { decodeUtf8, encodeUtf8, must } from "@kqueuey/base";
import { requestIdBytes } from "@kqueuey/queue";
import { expect, test } from "vitest";
import { EngineSpy } from "../../../test/engine-spy.ts";
import { nodeHost } from "../../host/node-host.ts";
import { MemoryCluster } from "../../testing/memory-cluster.ts";
import type { Broker, ReceiptResult } from "../broker.ts";
import { CallAborter } from "../call-signal.ts";
import { QueueCalls } from "../calls/queue-calls.ts";
import { RequestIds } from "../calls/request-ids.ts";
import { ReceiptActions } from "./receipt-actions.ts";

const call = { principal: "tester", signal: new CallAborter() };
const BAD = "not a receipt";

interface Fixture {
  readonly cluster: MemoryCluster;
  readonly broker: Broker;
  readonly actions: ReceiptActions;
}

async function setUp(count: number): Promise<Fixture> {
  const cluster = new MemoryCluster();
  const attributes = { visibilityTimeoutMs: 60_000 };
  await cluster.broker.createQueue(call, "q", { attributes, extra: {}, tags: {} });
  const bodies = Array.from({ length: count }, (_, i) => encodeUtf8(String(i)));
  await cluster.broker.send(
    call,
    "q",
    bodies.map((body) => ({ body, attributes: [] })),
  );
  const actions = new ReceiptActions(new QueueCalls(cluster.node.engine, cluster.host));
  return { cluster, broker: cluster.broker, actions };
}

async function receive(broker: Broker, maxMessages: number): Promise<string[]> {
  const { messages } = await broker.receive(call, "q", { maxMessages });
  return messages.map(({ receiptHandle }) => receiptHandle);
}

/** Describes each remaining message: its body, state, remaining seconds and last failure. */
async function remaining(broker: Broker): Promise<string[]> {
  const query = { state: "all", after: 0, limit: 10, bodyBytes: 9 } as const;
  const { messages } = await broker.peekMessages(call, "q", query);
  return messages.map(({ body, state, remainingMs, lastFailure = "" }) => {
    const seconds = remainingMs === undefined ? "" : ` ${Math.round(remainingMs / 1_000)}`;
    return `${decodeUtf8(body)} ${state}${seconds} ${lastFailure}`.trimEnd();
  });
}

function show(results: readonly ReceiptResult[]): string[] {
  return results.map((result) => {
    if (!result.ok) return result.error.code;
    return result.effective ? "done" : result.reason;
  });
}

test("each receipt in a batch gets its own timeout, delay and result", async () => {
  const { broker, actions } = await setUp(6);
  const [a = "", b = "", c = "", d = "", e = "", f = ""] = await receive(broker, 6);
  const entries = [
    { receiptHandle: BAD, visibilityTimeoutMs: 1_000 },
    { receiptHandle: b, visibilityTimeoutMs: 5_000 },
    { receiptHandle: a, visibilityTimeoutMs: 90_000 },
  ];
  const extended = await actions.extend(call, "q", entries);
  const released = await actions.release(call, "q", [
    { receiptHandle: c, delayMs: 7_000 },
    { receiptHandle: BAD, delayMs: 1_000 },
    { receiptHandle: d, delayMs: 0 },
  ]);
  const failed = await actions.release(call, "q", [
    { receiptHandle: BAD, delayMs: 1_000 },
    { receiptHandle: e, delayMs: 3_000, failure: "a time-out" },
    { receiptHandle: f, delayMs: 0 },
  ]);
  expect([extended, released, failed].map(show)).toEqual([
    ["RECEIPT_INVALID", "done", "done"],
    ["done", "RECEIPT_INVALID", "done"],
    ["RECEIPT_INVALID", "done", "done"],
  ]);
  expect(await remaining(broker)).toEqual([
    "0 in_flight 90",
    "1 in_flight 5",
    "2 delayed 7",
    "3 ready",
    "4 delayed 3 a time-out",
    "5 ready",
  ]);
  const deleted = await actions.tombstone(call, "q", [BAD, a, a, d]);
  expect(show(deleted)).toEqual(["RECEIPT_INVALID", "done", "gone", "done"]);
  expect((await remaining(broker)).map(([text]) => text)).toEqual(["1", "2", "4", "5"]);
  expect(show(await actions.tombstone(call, "q", [BAD]))).toEqual(["RECEIPT_INVALID"]);
});

test("three calls with a report send three reports", async () => {
  const { broker, node } = new MemoryCluster();
  await broker.createQueue(call, "q", { attributes: {}, extra: {}, tags: {} });
  await broker.send(call, "q", [{ body: encodeUtf8("job"), attributes: [] }]);
  const spy = new EngineSpy(node.engine);
  const report = { host: "web-1", uptimeMs: 1, concurrency: 1, aborted: 0 };
  const { messages } = await broker.receive(call, "q", { maxMessages: 1, report });
  const entries = messages.map(({ receiptHandle }) => ({
    receiptHandle,
    visibilityTimeoutMs: 5_000,
    runningMs: 1,
  }));
  expect(show(await broker.extend(call, "q", entries, { report }))).toEqual(["done"]);
  expect(await broker.extend(call, "q", [], { report })).toEqual([]);
  expect(spy.take().filter(({ kind }) => kind === "report")).toHaveLength(3);
});

test("an expired lease is stale, and a lease cannot be extended beyond twelve hours", async () => {
  const { cluster, broker, actions } = await setUp(1);
  const [first = ""] = await receive(broker, 1);
  const extend = async (visibilityTimeoutMs: number, revives = false): Promise<string[]> => {
    const entries = [{ receiptHandle: first, visibilityTimeoutMs }];
    return show(await actions.extend(call, "q", entries, { revives }));
  };
  cluster.advance(10_000);
  expect(await extend(43_200_000)).toEqual(["INVALID_ARGUMENT"]);
  expect(await extend(60_000)).toEqual(["done"]);
  cluster.advance(61_000);
  expect(await extend(60_000)).toEqual(["stale"]);
  expect(await extend(5_000, true)).toEqual(["done"]);
  cluster.advance(6_000);
  await receive(broker, 1);
  expect(show(await actions.tombstone(call, "q", [first]))).toEqual(["stale"]);
});

test("results of packed receipts keep their order when some of the receipts are invalid", async () => {
  const { broker, actions } = await setUp(4);
  const runs = [];
  for (const maxMessages of [2, 1, 1]) {
    const delivery = await broker.receive(call, "q", { maxMessages });
    if (runs.length === 0) {
      await actions.tombstone(call, "q", [must(delivery.messages[0], "a message").receiptHandle]);
    }
    runs.push(must(delivery.packed(), "new messages").receipts);
  }
  const [one, two, three] = runs.map((run) => must(run, "a run"));
  if (one === undefined || two === undefined || three === undefined) return;
  const bad = { ...one, tail: two.tail };
  expect(show(await actions.tombstoneRuns(call, "q", [bad]))).toEqual([
    "RECEIPT_INVALID",
    "RECEIPT_INVALID",
  ]);
  expect(show(await actions.tombstoneRuns(call, "q", [one, bad, two]))).toEqual([
    "gone",
    "done",
    "RECEIPT_INVALID",
    "RECEIPT_INVALID",
    "done",
  ]);
  expect(await remaining(broker)).toEqual(["3 in_flight 60"]);
});

test("the request id of a packed tombstone covers the receipt bytes and is stable across versions", async () => {
  const { cluster, broker, actions } = await setUp(2);
  const runs = [];
  for (const maxMessages of [1, 1]) {
    const packed = (await broker.receive(call, "q", { maxMessages })).packed();
    runs.push(must(packed, "new messages").receipts);
  }
  const spy = new EngineSpy(cluster.node.engine);
  const named = { ...call, requestId: "r" };
  expect(show(await actions.tombstoneRuns(named, "q", runs))).toEqual(["done", "done"]);
  // The first byte is the kind of the id.
  const ids = spy
    .take()
    .map((request) => "command" in request && requestIdBytes(request.command)?.subarray(1));
  const bytes = Buffer.concat(runs.map(({ parts }) => parts));
  const id = new RequestIds(nodeHost, () => false).make(named, "tombstone", "q", () =>
    crc32(bytes),
  );
  expect(ids.map((hash) => ({ kind: "hash", hash }))).toEqual([id]);
});

test("releasing an unprocessed message does not count as a receive", async () => {
  const { broker, actions } = await setUp(1);
  const [handle = ""] = await receive(broker, 1);
  const entries = [{ receiptHandle: handle, delayMs: 9_000 }];
  expect(show(await actions.releaseUnprocessed(call, "q", entries))).toEqual(["done"]);
  const { messages } = await broker.receive(call, "q", { maxMessages: 1 });
  expect(messages).toMatchObject([{ receiveCount: 1 }]);
});

test("many messages can be acknowledged in one call, with individual handles or with packed receipts", async () => {
  const { broker, actions } = await setUp(20);
  const handles = await receive(broker, 10);
  const packed = (await broker.receive(call, "q", { maxMessages: 10 })).packed();
  const done = Array.from({ length: 10 }, () => "done");
  expect(show(await actions.tombstone(call, "q", handles))).toEqual(done);
  const { receipts } = must(packed, "new messages");
  expect(show(await actions.tombstoneRuns(call, "q", [receipts]))).toEqual(done);
  expect(await remaining(broker)).toEqual([]);
});

test("a long failure reason is truncated at a character boundary", async () => {
  const { broker, actions } = await setUp(3);
  const [a = "", b = "", c = ""] = await receive(broker, 3);
  const reasons = [`a${"é".repeat(200)}`, "b".repeat(257), "c".repeat(256)];
  const entries = [a, b, c].map((receiptHandle, at) => {
    return { receiptHandle, delayMs: 0, failure: reasons[at] ?? "" };
  });
  expect(show(await actions.release(call, "q", entries))).toEqual(["done", "done", "done"]);
  expect(await remaining(broker)).toEqual([
    `0 ready a${"é".repeat(127)}`,
    `1 ready ${"b".repeat(256)}`,
    `2 ready ${"c".repeat(256)}`,
  ]);
});
