/**
 * Tests how the broker handles engine replies: unexpected reply kinds, deleted queues, waiting receives and statistics.
 */
import { encodeUtf8, LEVEL_MAX, must } from "@kqueuey/base";
import type { EngineReply } from "@kqueuey/replica";
import { expect, test } from "vitest";
import { brokerDefaults } from "../../../test/default-deps.ts";
import { nodeCrc32 } from "../../host/crc32.ts";
import { MemoryCluster } from "../../testing/memory-cluster.ts";
import type { Broker } from "../broker.ts";
import { CallAborter } from "../call-signal.ts";
import { createEngineBroker } from "../engine-broker.ts";
import { memorySettings } from "../settings/cluster-settings.ts";

const call = { principal: "tester", signal: new CallAborter() };
const PLAIN = { attributes: {}, extra: {}, tags: {} };
const PEEK = { state: "all", after: 0, limit: 1, bodyBytes: 1 } as const;
const STATS_QUERY = {
  search: "",
  queues: [],
  sort: "name",
  descending: false,
  offset: 0,
  limit: 1,
};
const MESSAGE = { body: encodeUtf8("a"), attributes: [] };

function brokerOn(cluster: MemoryCluster, isStopping = (): boolean => false): Broker {
  return createEngineBroker(cluster.node.engine, {
    ...brokerDefaults(),
    clusterId: "memory",
    crc32: nodeCrc32,
    host: cluster.host,
    isStopping,
    settings: memorySettings(),
  });
}

async function setUp(): Promise<{ cluster: MemoryCluster; broker: Broker }> {
  const cluster = new MemoryCluster();
  const broker = brokerOn(cluster);
  await broker.createQueue(call, "q", PLAIN);
  return { cluster, broker };
}

/** Returns a function for every broker call on queue `q`, after sending and receiving one message. */
async function callsOn(broker: Broker) {
  await broker.send(call, "q", [MESSAGE]);
  const delivery = await broker.receive(call, "q", { maxMessages: 1 });
  const { messageId, receiptHandle } = must(delivery.messages[0], "a message");
  const run = must(delivery.packed(), "a new message").receipts;
  const lease = { receiptHandle, visibilityTimeoutMs: 1, delayMs: 0 };
  const bodies = { bytes: MESSAGE.body, lengths: Uint32Array.of(1) };
  return {
    describe: () => broker.describeQueue(call, "q"),
    list: () => broker.listQueues(call, { prefix: "", after: "", limit: 1 }),
    tasks: () => broker.listMoveTasks(call, "q"),
    peek: () => broker.peekMessages(call, "q", PEEK),
    explain: () => broker.explainMessage(call, "q", messageId),
    stats: () => broker.listQueueStats(call, STATS_QUERY),
    receive: () => broker.receive(call, "q", { maxMessages: 1 }),
    late: () => broker.send(call, "q", [{ ...MESSAGE, delayMs: 1_000_000, retainsFromDue: false }]),
    create: () => broker.createQueue(call, "new", PLAIN),
    send: () => broker.send(call, "q", [MESSAGE]),
    pack: () => broker.sendPacked(call, "q", bodies),
    tombstone: () => broker.tombstone(call, "q", [receiptHandle]),
    runs: () => broker.tombstoneRuns(call, "q", [run]),
    extend: () => broker.extend(call, "q", [lease]),
    release: () => broker.release(call, "q", [lease]),
    move: () => broker.startMoveTask(call, "q", {}),
    cancel: () => broker.cancelMoveTask(call, "q", messageId),
    purge: () => broker.purgeQueue(call, "q"),
    set: () => broker.setQueueAttributes(call, "q", PLAIN),
  };
}

test("every broker call maps an unexpected reply to INTERNAL and a deleted queue to QUEUE_NOT_FOUND", async () => {
  const { cluster, broker } = await setUp();
  const calls = await callsOn(broker);
  type Name = keyof typeof calls;
  const all = Object.keys(calls) as Name[];
  const commands = all.slice(all.indexOf("create"));
  const replies: [EngineReply, string, readonly Name[]][] = [
    [{ kind: "found", entry: undefined }, "INTERNAL", all],
    [
      { kind: "described", view: undefined },
      "QUEUE_NOT_FOUND",
      ["describe", "receive", "send", "pack", "late"],
    ],
    [{ kind: "tasks", tasks: undefined }, "QUEUE_NOT_FOUND", ["tasks"]],
    [{ kind: "inspected", result: { kind: "no-queue" } }, "QUEUE_NOT_FOUND", ["peek", "explain"]],
    [
      { kind: "inspected", result: { kind: "peeked", messages: [], nextAfter: undefined } },
      "INTERNAL",
      ["explain", "stats"],
    ],
    [
      { kind: "outcome", outcome: { kind: "rejected", reason: "limit-reached" } },
      "LIMIT_REACHED",
      ["receive", ...commands],
    ],
    [
      { kind: "outcome", outcome: { kind: "done", changed: true, replayed: false } },
      "INTERNAL",
      ["receive", ...commands.filter((name) => name !== "purge" && name !== "set")],
    ],
  ];
  const { engine } = cluster.node;
  const realCall = engine.call.bind(engine);
  for (const [reply, code, names] of replies) {
    engine.call = (group, request, done) => {
      const readsCatalogue = request.kind === "inspect" && request.query.kind === "appliedIndex";
      const isLookup = (request.kind === "describe" || readsCatalogue) && reply.kind === "outcome";
      if (request.kind === "find" || isLookup) return realCall(group, request, done);
      done(reply);
      return 0;
    };
    for (const name of names) {
      const found = await calls[name]().then(
        () => "a successful response",
        (error: unknown) => error,
      );
      expect(found, `${name} with the engine reply ${JSON.stringify(reply)}`).toMatchObject({
        code,
      });
    }
  }
});

/** Advances virtual time in steps, letting pending promises run after each step. */
async function advance(cluster: MemoryCluster, ms: number): Promise<void> {
  for (let left = ms; left > 0; left -= 100) {
    cluster.advance(100);
    await new Promise((resolve) => setImmediate(resolve));
  }
}

test("peek shows when an in-flight message was first received and how long its lease has left", async () => {
  const { broker } = await setUp();
  await broker.send(call, "q", [MESSAGE, MESSAGE]);
  await broker.receive(call, "q", { maxMessages: 1, visibilityTimeoutMs: 5_000 });
  const { messages } = await broker.peekMessages(call, "q", { ...PEEK, limit: 5 });
  const states = messages.map((each) => [each.state, each.firstReceivedAtMs, each.remainingMs]);
  expect(states).toEqual([
    ["in_flight", expect.any(Number), 5_000],
    ["ready", undefined, undefined],
  ]);
});

test("a receive at the in-flight limit waits until it times out or a message is acknowledged", async () => {
  const { cluster, broker } = await setUp();
  await broker.send(call, "q", [MESSAGE, MESSAGE]);
  const [first] = (await broker.receive(call, "q", { maxMessages: 1 })).messages;
  const receive = (waitMs: number): Promise<unknown> =>
    broker.receive(call, "q", { maxMessages: 5, inFlightMax: 1, waitMs }).then(
      ({ count }) => count,
      (error: unknown) => error,
    );
  expect(await receive(0)).toMatchObject({ code: "LIMIT_REACHED", details: {} });
  const late = receive(1_000);
  await advance(cluster, 2_000);
  expect(await late).toMatchObject({ code: "LIMIT_REACHED", details: { waitMs: 1_000 } });
  const next = receive(20_000);
  await advance(cluster, 500);
  await broker.tombstone(call, "q", [first?.receiptHandle ?? ""]);
  await advance(cluster, 2_000);
  expect(await next).toBe(1);
});

test("a receive at the in-flight limit stops waiting when the node shuts down", async () => {
  const { cluster, broker } = await setUp();
  await broker.send(call, "q", [MESSAGE, MESSAGE]);
  await broker.receive(call, "q", { maxMessages: 1 });
  let isStopping = false;
  const stopping = brokerOn(cluster, () => isStopping);
  const options = { maxMessages: 1, inFlightMax: 1, waitMs: 20_000 };
  const pending = stopping.receive(call, "q", options).catch((error: unknown) => error);
  await advance(cluster, 500);
  isStopping = true;
  await advance(cluster, 1_000);
  const waits = new Promise((resolve) => setImmediate(() => resolve("still waiting")));
  const result = await Promise.race([pending, waits]);
  expect(result).toMatchObject({ code: "LIMIT_REACHED", details: { waitMs: 20_000 } });
});

test("a receive without a wait time uses the queue's receive wait time", async () => {
  const { cluster, broker } = await setUp();
  const attributes = { receiveWaitMs: 1_000 };
  await broker.setQueueAttributes(call, "q", { ...PLAIN, attributes });
  const counts: number[] = [];
  const receive = (): Promise<void> =>
    broker.receive(call, "q", { maxMessages: 1 }).then(({ count }) => {
      counts.push(count);
    });
  const pending = receive();
  await advance(cluster, 800);
  expect(counts).toEqual([]);
  await advance(cluster, 400);
  expect(counts).toEqual([0]);
  const again = receive();
  await advance(cluster, 500);
  await broker.send(call, "q", [MESSAGE]);
  await Promise.all([pending, again]);
  expect(counts).toEqual([0, 1]);
});

test("queue statistics include the age of the oldest message and the dead-letter queue", async () => {
  const { cluster, broker } = await setUp();
  const deadLetter = { queue: "q", maximumReceives: 1 };
  await broker.createQueue(call, "b", { ...PLAIN, attributes: { deadLetter } });
  cluster.advance(86_400_000);
  await broker.send(call, "q", [MESSAGE]);
  cluster.advance(10_000);
  const { queues, total } = await broker.listQueueStats(call, { ...STATS_QUERY, limit: 5 });
  expect(queues).toMatchObject([
    { queue: "b", oldestMs: 0, deadLetterQueue: "q" },
    { queue: "q", available: 1, deadLetterQueue: undefined, isPaused: false },
  ]);
  for (const { oldestMs } of [must(queues[1], "a queue"), total]) {
    expect(oldestMs).toBeGreaterThanOrEqual(10_000);
    expect(oldestMs).toBeLessThan(11_000);
  }
  expect(await broker.clusterStatus(call)).toMatchObject({
    clusterId: "memory",
    leader: 1,
    level: LEVEL_MAX,
    pausedQueues: [],
    nodes: [{ id: 1, healthy: true, conditions: [] }],
  });
});
