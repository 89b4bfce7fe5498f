/**
 * Tests peek, explain, queue statistics and pausing, mostly through a follower. Inspection must never lease a message.
 */
import { clusterTime, encodeUtf8, monotonic, must } from "@kqueuey/base";
import { queueId, sequence } from "@kqueuey/queue";
import type { InspectResult } from "@kqueuey/replica";
import { expect, test, vi } from "vitest";
import { EngineSpy } from "../../../test/engine-spy.ts";
import { MemoryCluster } from "../../testing/memory-cluster.ts";
import type { Delivery, NewMessage } from "../broker.ts";
import { CallAborter } from "../call-signal.ts";
import { QueueCalls } from "../calls/queue-calls.ts";
import { QueueDirectory } from "../calls/queue-directory.ts";
import { QueuePauses } from "../queues/queue-pauses.ts";
import { Inspector } from "./inspector.ts";

const call = { principal: "tester", signal: new CallAborter() };
const ALL = { state: "all", after: 0, limit: 100, bodyBytes: 1_000 } as const;

async function setUp(name: string, deadLetterQueue?: string): Promise<MemoryCluster> {
  const cluster = new MemoryCluster({ nodes: 3 });
  const attributes = {
    visibilityTimeoutMs: 20_000,
    ...(name.endsWith(".fifo")
      ? { fifo: { deduplicationScope: "queue", contentBasedDeduplication: true } as const }
      : {}),
    ...(deadLetterQueue === undefined
      ? {}
      : { deadLetter: { queue: deadLetterQueue, maximumReceives: 1 } }),
  };
  const { broker } = cluster.leader;
  if (deadLetterQueue !== undefined) {
    await broker.createQueue(call, deadLetterQueue, { attributes: {}, extra: {}, tags: {} });
  }
  await broker.createQueue(call, name, { attributes, extra: {}, tags: {} });
  cluster.advance(1_000);
  return cluster;
}

function text(body: string, more: Partial<NewMessage> = {}): NewMessage {
  return { body: encodeUtf8(body), attributes: [], ...more };
}

async function idsOf(cluster: MemoryCluster, queue: string): Promise<string[]> {
  const { messages } = await cluster.follower.broker.peekMessages(call, queue, ALL);
  return messages.map(({ messageId }) => messageId);
}

async function explain(cluster: MemoryCluster, queue: string, id = ""): Promise<string> {
  return (await cluster.follower.broker.explainMessage(call, queue, id)).text;
}

test("explain follows a message from ready through in flight to the dead-letter queue", async () => {
  const cluster = await setUp("q", "q-failed");
  const { broker } = cluster.follower;
  await broker.send(call, "q", [text("one"), text("two"), text("late", { delayMs: 70_000 })]);
  const [one, two, late] = await idsOf(cluster, "q");
  expect(await explain(cluster, "q", one)).toBe(
    "available: the next receive gets it; no worker has called receive since this leader was elected",
  );
  expect(await explain(cluster, "q", late)).toBe("delayed for 1 min 10 s more");
  expect((await broker.receive(call, "q", { maxMessages: 1 })).count).toBe(1);
  cluster.advance(6_000);
  expect(await explain(cluster, "q", one)).toBe(
    `running for 6 s on ${call.principal}, on attempt 1`,
  );
  expect(await explain(cluster, "q", two)).toBe(
    "available: the next receive gets it; no worker has called receive for 6 s",
  );
  cluster.advance(15_000);
  expect(await explain(cluster, "q", one)).toBe("dead-lettered to q-failed after 1 attempt");
  const deadLetters = await broker.peekMessages(call, "q", { ...ALL, state: "dead_letters" });
  expect(deadLetters.queue).toBe("q-failed");
  expect(deadLetters.messages).toMatchObject([
    { messageId: one, state: "ready", receiveCount: 1, deadLetterSource: "q" },
  ]);
  expect(await explain(cluster, "q", "00000000-0000-8000-8000-000000000000")).toMatch(/^gone/);
  await expect(explain(cluster, "q", "12")).rejects.toThrow("not a message id");
});

test("peek truncates bodies to the requested size and leases nothing", async () => {
  const cluster = await setUp("q");
  const { broker } = cluster.follower;
  await broker.send(call, "q", [text("0123456789")]);
  const cut = { state: "next", after: 0, limit: 10, bodyBytes: 4 } as const;
  const { messages } = await broker.peekMessages(call, "q", cut);
  expect(messages).toMatchObject([{ body: encodeUtf8("0123"), bodyLength: 10, receiveCount: 0 }]);
  expect(await broker.describeQueue(call, "q")).toMatchObject({ available: 1, inFlight: 0 });
});

test("explain names the in-flight message that blocks a FIFO group", async () => {
  const cluster = await setUp("f.fifo");
  const { broker } = cluster.follower;
  const group = { groupId: "7" };
  await broker.send(call, "f.fifo", [text("a", group), text("b", group), text("c", group)]);
  await broker.receive(call, "f.fifo", { maxMessages: 1 });
  const [first, , third] = await idsOf(cluster, "f.fifo");
  cluster.advance(6_000);
  const why = await broker.explainMessage(call, "f.fifo", third ?? "");
  expect(why).toMatchObject({ reason: "blocked", blockedBy: first });
  expect(why.text).toBe(
    `group 7 waits for message ${first}, which is running for 6 s on ${call.principal}`,
  );
});

test("a paused queue appears empty, and a waiting receive gets its messages after resume", async () => {
  const cluster = await setUp("q");
  const { leader, follower } = cluster;
  const { broker } = follower;
  expect(await leader.broker.pauseQueue(call, "q", true)).toBe(true);
  expect(await leader.broker.pauseQueue(call, "q", true)).toBe(false);
  cluster.advance(1_000);
  const pausedQueues = async (): Promise<unknown> =>
    (await broker.clusterStatus(call)).pausedQueues;
  await expect.poll(pausedQueues).toEqual(["q"]);
  await broker.send(call, "q", [text("one")]);
  expect((await broker.receive(call, "q", { maxMessages: 1 })).count).toBe(0);
  const paused = await broker.describeQueue(call, "q");
  expect(paused).toMatchObject({ available: 1, pausedAtMs: expect.any(Number) });
  const [one] = await idsOf(cluster, "q");
  expect(await explain(cluster, "q", one)).toMatch(/^the queue has been paused for /);

  let delivery: Delivery | undefined;
  const polled = broker.receive(call, "q", { maxMessages: 1, waitMs: 20_000 }).then((got) => {
    delivery = got;
  });
  cluster.advance(5_000);
  expect(delivery).toBeUndefined();
  expect(await leader.broker.pauseQueue(call, "q", false)).toBe(true);
  cluster.advance(100);
  await polled;
  expect(delivery?.count).toBe(1);
  expect(await leader.broker.pauseQueue(call, "q", false)).toBe(false);
});

test("queue statistics can be sorted, searched and paged, and include per-second rates", async () => {
  const cluster = await setUp("orders");
  const { broker } = cluster.follower;
  for (const name of ["returns", "Orders-old"]) {
    await broker.createQueue(call, name, { attributes: {}, extra: {}, tags: {} });
  }
  const query = {
    search: "",
    queues: [],
    sort: "available",
    descending: true,
    offset: 0,
    limit: 2,
  };
  await broker.listQueueStats(call, query);
  for (let second = 0; second < 10; second++) {
    await broker.send(call, "orders", [text("a"), text("b")]);
    cluster.advance(1_000);
  }
  const page = await broker.listQueueStats(call, query);
  expect(page).toMatchObject({ found: 3, queueCount: 3, total: { available: 20 } });
  expect(page.queues.map(({ queue }) => queue)).toEqual(["orders", "Orders-old"]);
  expect(page.queues[0]?.sentPerSecond).toBeGreaterThan(1);
  expect(page.queues[0]?.sentPerSecond).toBeLessThan(3);
  expect(page.queues[0]?.oldestMs).toBeGreaterThanOrEqual(9_000);
  const found = await broker.listQueueStats(call, { ...query, search: "ORDERS", sort: "name" });
  expect(found.queues.map(({ queue }) => queue)).toEqual(["orders", "Orders-old"]);
  await expect(broker.listQueueStats(call, { ...query, sort: "size" })).rejects.toThrow(
    'sort is "size"; it must be one of name, ',
  );
});

/** Starts one node whose engine replies to every inspect request with the given response. */
async function withInspectResponse(
  result: (nowMs: number) => InspectResult,
): Promise<MemoryCluster> {
  const cluster = new MemoryCluster();
  const { broker, node } = cluster;
  await broker.createQueue(call, "q", { attributes: {}, extra: {}, tags: {} });
  const { group } = must(new QueueDirectory(node.engine).findLocal("q"), "the queue");
  const nowMs = must(node.engine.clusterNow(group, monotonic(cluster.time.nowMs)), "a time");
  const spy = new EngineSpy(node.engine);
  spy.stub = (request) =>
    request.kind === "inspect" && request.query.kind !== "sources"
      ? { kind: "inspected", result: result(nowMs) }
      : undefined;
  return cluster;
}

test("queue statistics convert rates to per-second values and flag only the paused queue", async () => {
  const load = { available: 1, inFlight: 2, delayed: 3, waiting: 4 };
  const rates = { sent: 2_500, received: 1_500, deleted: 500 };
  const cluster = await withInspectResponse((nowMs) => {
    const seen = { ...load, ...rates, oldestSecond: Math.ceil(nowMs / 1_000) + 1 };
    const queue = { ...seen, id: queueId(1), name: "q", deadLetterQueue: 0 } as const;
    return { kind: "stats", queues: [queue], found: 1, total: seen, queueCount: 1 };
  });
  const { broker } = cluster;
  await broker.pauseQueue(call, "q", true);
  const query = { search: "", queues: [], sort: "name", descending: false, offset: 0, limit: 1 };
  const stats = {
    available: 1,
    inFlight: 2,
    delayed: 3,
    oldestMs: 0,
    sentPerSecond: 2.5,
    receivedPerSecond: 1.5,
    deletedPerSecond: 0.5,
    receivesWaiting: 4,
    expired: 0,
    failedPerSecond: 0,
    deadLetters: 0,
    workers: 0,
  };
  expect(await broker.listQueueStats(call, query)).toEqual({
    queues: [
      { queue: "q", ...stats, isPaused: true, hasExactDeadLetters: true, heldDeadLetters: 0 },
    ],
    total: { queue: "", ...stats, isPaused: false },
    found: 1,
    queueCount: 1,
  });
});

test("the age of the oldest message is 0 while the node does not know the cluster time", async () => {
  const load = { available: 1, inFlight: 0, delayed: 0, waiting: 0 };
  const total = { ...load, sent: 0, received: 0, deleted: 0, oldestSecond: 0 };
  const { broker, node } = await withInspectResponse(() => {
    return { kind: "stats", queues: [], found: 0, total, queueCount: 1 };
  });
  vi.spyOn(node.engine, "clusterNow").mockReturnValue(undefined);
  const query = { search: "", queues: [], sort: "name", descending: false, offset: 0, limit: 1 };
  expect((await broker.listQueueStats(call, query)).total.oldestMs).toBe(0);
});

test("peek flags a message with a lost body, and shows no remaining time for an expired lease", async () => {
  const cluster = await withInspectResponse((nowMs) => {
    const view = {
      sequence: sequence(1),
      state: "in-flight",
      receiveCount: 1,
      firstReceivedMs: 5,
      untilMs: clusterTime(nowMs - 10),
      originQueue: queueId(1),
      originSequence: sequence(1),
      sourceQueue: undefined,
      failure: "",
    } as const;
    const messages = [{ view, record: undefined, bodyLength: 7 }];
    return { kind: "peeked", messages, nextAfter: undefined };
  });
  const { engine, settings } = cluster.node;
  const calls = new QueueCalls(engine, cluster.host);
  const pausing = new QueuePauses({ engine, calls }, settings);
  const { messages } = await new Inspector(calls, pausing).peekMessages(call, "q", ALL);
  const lost = { isLost: true, body: new Uint8Array(0), bodyLength: 7, sentAtMs: 0, sender: "" };
  expect(messages).toMatchObject([{ ...lost, remainingMs: 0, receiveCount: 1 }]);
});

test("explain reports how long the queue has been paused", async () => {
  const cluster = new MemoryCluster();
  const { broker } = cluster;
  await broker.createQueue(call, "q", { attributes: {}, extra: {}, tags: {} });
  await broker.send(call, "q", [text("one")]);
  await broker.pauseQueue(call, "q", true);
  cluster.advance(5_000);
  const { messages } = await broker.peekMessages(call, "q", ALL);
  expect(messages).toMatchObject([{ isLost: false }]);
  const why = await broker.explainMessage(call, "q", messages[0]?.messageId ?? "");
  expect(why.text).toBe("the queue has been paused for 5 s: resume it");
});

test("expired messages are counted on every node, and explain tells them from removed ones", async () => {
  const cluster = await setUp("q");
  const { broker } = cluster.follower;
  await broker.createQueue(call, "short", {
    attributes: { retentionMs: 60_000 },
    extra: {},
    tags: {},
  });
  await broker.send(call, "short", [text("purged")]);
  const [purged] = await idsOf(cluster, "short");
  await broker.purgeQueue(call, "short");
  await broker.send(call, "short", [text("one"), text("two")]);
  const [one] = await idsOf(cluster, "short");
  cluster.advance(63_000);
  const query = { search: "", queues: [], sort: "name", descending: false, offset: 0, limit: 10 };
  for (const node of [cluster.leader, cluster.follower]) {
    expect(await node.broker.listQueueStats(call, query)).toMatchObject({
      queues: [
        { queue: "q", expired: 0, lastExpiredAtMs: undefined },
        { queue: "short", available: 0, expired: 2, lastExpiredAtMs: expect.any(Number) },
      ],
      total: { expired: 2 },
    });
  }
  expect(await explain(cluster, "short", one)).toMatch(/^gone: it expired/);
  expect(await explain(cluster, "short", purged)).toMatch(
    /^gone: it was acknowledged, cancelled, replaced, purged/,
  );
  expect(await explain(cluster, "q", one)).toMatch(/or it was never in this queue$/);
});
