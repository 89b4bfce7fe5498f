/** Tests that a queue with several partitions behaves like one queue. */
import { groupId, must } from "@kqueuey/base";
import { routeOfRequestId } from "@kqueuey/contract";
import { describe, expect, test } from "vitest";
import {
  bodiesOf,
  context,
  FIFO,
  message,
  numbered,
  PartitionBench,
} from "../../../test/partition-bench.ts";
import type { PeekQuery } from "../inspect-api.ts";

const BODIES = numbered("m", 24);

async function withQueue(partitions = 4, nodes = 3): Promise<PartitionBench> {
  const bench = new PartitionBench({ nodes, requestTimeoutMs: 5_000 });
  await bench.create("q", { partitions });
  return bench;
}

describe("a partitioned queue", () => {
  test("spreads its messages over all groups, counts them exactly and delivers each once", async () => {
    const bench = await withQueue();
    const ids = await bench.sendEach("q", BODIES);
    const { available, attributes, partitions = [] } = await bench.describe("q");
    expect([available, attributes.partitions]).toEqual([BODIES.length, 4]);
    expect(partitions.every((each) => each.available > 0)).toBe(true);
    expect(new Set(partitions.map(({ raftGroup }) => raftGroup)).size).toBe(3);
    const received = await bench.drain("q", { keeps: true });
    expect(received.map(({ messageId }) => messageId).sort()).toEqual(ids.toSorted());
    expect(await bench.describe("q")).toMatchObject({ available: 0, inFlight: BODIES.length });
    expect(new Set(await bench.acknowledge("q", received))).toEqual(new Set(["effective"]));
    expect(await bench.describe("q")).toMatchObject({ inFlight: 0 });
  });

  test("stores a retried send and a repeated deduplication key once, at whichever node they arrive", async () => {
    const bench = await withQueue();
    expect(await bench.sendEach("q", BODIES)).toEqual(await bench.sendEach("q", BODIES));
    const keyed = numbered("k", 8).map((key) => message(key, { deduplicationId: key }));
    const first = await bench.send("q", keyed, "one");
    const second = await bench.send("q", keyed, "two");
    expect(second).toEqual(first.map((result) => ({ ...result, duplicate: true })));
    expect(await bench.send("q", keyed, "one")).toEqual(first);
    expect((await bench.describe("q")).available).toBe(BODIES.length + keyed.length);
  });

  test("gives a retried receive the messages of its first attempt", async () => {
    const bench = await withQueue();
    for (const body of BODIES) {
      await bench.sendEach("q", [body]);
      const first = await bench.receive("q", {}, `receive ${body}`);
      await bench.sendEach("q", [`after ${body}`]);
      const retry = await bench.receive("q", {}, `receive ${body}`);
      expect(retry.map((each) => each.receiptHandle)).toEqual(
        first.map((each) => each.receiptHandle),
      );
      await bench.drain("q");
    }
  });

  test("wakes a long poll for a message in any partition, and for an expired lease", async () => {
    const bench = await withQueue();
    for (const body of BODIES.slice(0, 8)) {
      const options = { maxMessages: 1, waitMs: 20_000, visibilityTimeoutMs: 1_000 };
      const waiting = bench.cluster.node.broker.receive(context(), "q", options);
      bench.cluster.advance(200);
      const sinceMs = bench.cluster.nowMs();
      await bench.sendEach("q", [body]);
      expect(bodiesOf((await bench.finish(waiting)).messages)).toEqual([body]);
      const again = await bench.receive("q", { waitMs: 20_000 });
      expect(again).toMatchObject([{ receiveCount: 2 }]);
      expect(bench.cluster.nowMs() - sinceMs).toBeLessThan(1_500);
      await bench.acknowledge("q", again);
    }
  });

  test.each([0, 20_000])(
    "starves no partition while one has a backlog, with a wait of %i ms",
    async (waitMs) => {
      const bench = await withQueue();
      await bench.send(
        "q",
        numbered("backlog", 500).map((body) => message(body)),
        "backlog",
      );
      await bench.sendEach("q", BODIES);
      const before = (await bench.describe("q")).partitions ?? [];
      for (let turn = 0; turn < 24; turn++) await bench.receive("q", { maxMessages: 1, waitMs });
      const after = (await bench.describe("q")).partitions ?? [];
      expect(before).toHaveLength(4);
      expect(after.filter(({ inFlight }) => inFlight === 0)).toEqual([]);
    },
  );

  test("serves a long poll from the partition on its route if the node that took it leads that partition", async () => {
    const bench = await withQueue(3);
    await bench.sendEach("q", numbered("backlog", 90));
    const { partitions = [] } = await bench.describe("q");
    const options = { maxMessages: 1_000, waitMs: 20_000 };
    // The second turn finds its partition refilled, after the node has learnt that the others have messages.
    const requestIds = numbered("r", 40).filter((id) => routeOfRequestId(id) % 3 === 0);
    const group = groupId(must(partitions[0], "a partition").raftGroup);
    const leader = bench.cluster.node.engine.leaderOf(group);
    const node = must(
      bench.cluster.nodes.find(({ id }) => id === leader),
      "the leader",
    );
    for (const id of requestIds.slice(0, 2)) {
      await bench.sendEach("q", [id]);
      const call = { isFirstReceive: true, ...context(id) };
      const delivery = await bench.run((broker) => broker.receive(call, "q", options), node);
      expect(bodiesOf(delivery.messages)).toContain(id);
      delivery.written();
    }
  });

  test("is paused, resumed, purged and deleted as a whole", async () => {
    const bench = await withQueue();
    await bench.sendEach("q", BODIES);
    await bench.run((broker) => broker.pauseQueue(context(), "q", true));
    expect(await bench.receive("q", { waitMs: 1_500 })).toEqual([]);
    const waiting = bench.cluster.node.broker.receive(context(), "q", {
      maxMessages: 1,
      waitMs: 20_000,
    });
    await bench.run((broker) => broker.pauseQueue(context(), "q", false));
    expect((await bench.finish(waiting)).count).toBe(1);
    await bench.run((broker) => broker.purgeQueue(context(), "q"));
    expect(await bench.describe("q")).toMatchObject({ available: 0, inFlight: 0 });
    const last = bench.cluster.node.broker.receive(context(), "q", {
      maxMessages: 1,
      waitMs: 20_000,
    });
    const ended = expect(last).rejects.toMatchObject({ code: "QUEUE_NOT_FOUND" });
    bench.cluster.advance(200);
    await bench.run((broker) => broker.deleteQueue(context(), "q"));
    await bench.finish(ended);
    const replicas = bench.cluster.nodes.flatMap(({ engine }) => [...engine.replicas()]);
    bench.cluster.advance(200);
    expect(replicas.flatMap(({ machine }) => machine.stats())).toEqual([]);
  });

  test("rejects the receipt of another queue", async () => {
    const bench = await withQueue();
    await bench.create("other", { partitions: 2 });
    await bench.sendEach("other", ["a"]);
    expect(await bench.acknowledge("q", await bench.receive("other"))).toEqual(["RECEIPT_INVALID"]);
  });

  test("can be peeked page by page, explains each message, and is listed as one queue", async () => {
    const bench = await withQueue();
    await bench.create("plain");
    const ids = await bench.sendEach("q", BODIES);
    const peeked: string[] = [];
    for (let after: number | undefined = 0; after !== undefined;) {
      const query: PeekQuery = { state: "all", after, limit: 5, bodyBytes: 100 };
      const page = await bench.run((broker) => broker.peekMessages(context(), "q", query));
      expect(page.messages.length).toBeLessThanOrEqual(5);
      peeked.push(...bodiesOf(page.messages));
      after = page.nextAfter;
    }
    expect(peeked.sort()).toEqual(BODIES.toSorted());
    for (const id of ids.slice(0, 8)) {
      const explained = await bench.run((broker) => broker.explainMessage(context(), "q", id));
      expect(explained.sequence).toBeDefined();
    }
    const query = {
      search: "",
      queues: [],
      sort: "available",
      descending: true,
      offset: 0,
      limit: 10,
    };
    expect(await bench.run((broker) => broker.listQueueStats(context(), query))).toMatchObject({
      queues: [{ queue: "q", available: BODIES.length }, { queue: "plain" }],
      total: { available: BODIES.length },
      found: 2,
      queueCount: 2,
    });
  });

  test("keeps delivering while one partition has no quorum, and fails the calls that need it", async () => {
    const bench = await withQueue(5, 5);
    await bench.finish(
      new Promise((done) => bench.cluster.leader.engine.configurePlanner({ replicas: 3 }, done)),
    );
    const { cluster } = bench;
    const placements = () => cluster.leader.engine.layout?.groups ?? [];
    cluster.advanceUntil("the groups have shrunk", () =>
      placements().every(({ nodes, leaving }) => nodes.length === 3 && leaving.length === 0),
    );
    await bench.sendEach("q", BODIES);
    const { partitions = [] } = await bench.describe("q");
    const down = must(placements()[0], "a group").nodes.slice(0, 2);
    const lost = placements().filter(({ nodes }) => down.every((node) => nodes.includes(node)));
    for (const node of cluster.nodes) if (down.some((id) => id === node.id)) cluster.crash(node);
    const reachable = partitions.filter(
      ({ raftGroup }) => !lost.some(({ id }) => id === raftGroup),
    );
    const expected = reachable.reduce((sum, { available }) => sum + available, 0);
    expect(expected).toBeGreaterThan(0);
    for (let count = 0; count < expected;) {
      const some = await bench.receive("q", { waitMs: 20_000 });
      expect(some).not.toEqual([]);
      count += some.length;
    }
    await expect(bench.describe("q")).rejects.toMatchObject({
      code: "UNAVAILABLE",
      message: expect.stringMatching(/^partition 1-\d, in group \d, is unavailable/),
      details: { reason: "partition-unavailable" },
    });
    await expect(bench.set("q", { delayMs: 0 })).rejects.toMatchObject({
      code: "UNAVAILABLE",
      message: expect.stringMatching(/^partition 1-\d, in group \d, is unavailable/),
      details: { reason: "partition-unavailable" },
    });
    await expect(bench.sendEach("q", BODIES)).rejects.toMatchObject({ retryable: true });
    await bench.send("q", [message("without a request id")]);
  });

  test.each([
    [{ partitions: 0 }, /from 1 to 64/],
    [{ partitions: 65 }, /from 1 to 64/],
    [
      { partitions: 2, fifo: { ...FIFO.fifo, deduplicationScope: "queue" } },
      /scope to messageGroup/,
    ],
  ] as const)("cannot be created with %j", async (attributes, text) => {
    const bench = new PartitionBench({ nodes: 1 });
    const created = bench.create("fifo" in attributes ? "q.fifo" : "q", attributes);
    await expect(created).rejects.toMatchObject({
      code: "INVALID_ATTRIBUTE",
      message: expect.stringMatching(text),
    });
  });

  test("can be created again only with the same number of partitions", async () => {
    const bench = await withQueue(4, 1);
    await bench.create("q", { partitions: 4 });
    await bench.create("q");
    await expect(bench.create("q", { partitions: 3 })).rejects.toMatchObject({
      code: "QUEUE_EXISTS",
    });
  });
});

describe("dead letters and move tasks", () => {
  test.each([false, true])(
    "go between partitioned queues exactly once and in order (FIFO: %s)",
    async (isFifo) => {
      const bench = new PartitionBench();
      const [jobs, dead] = isFifo ? ["jobs.fifo", "dead.fifo"] : ["jobs", "dead"];
      await bench.create(dead, { partitions: 3, ...(isFifo && FIFO) });
      const deadLetter = { queue: dead, maximumReceives: 1 };
      await bench.create(jobs, { partitions: 4, deadLetter, ...(isFifo && FIFO) });
      for (const [at, body] of BODIES.entries())
        await bench.send(jobs, [message(body, { groupId: `g${at % 6}` })], body);
      while ((await bench.describe(jobs)).available > 0)
        await bench.receive(jobs, { visibilityTimeoutMs: 0 });
      bench.awaitTransfers();
      expect((await bench.describe(dead)).available).toBe(BODIES.length);
      const query = { state: "dead_letters", after: 0, limit: 100, bodyBytes: 0 } as const;
      const { messages } = await bench.run((broker) => broker.peekMessages(context(), jobs, query));
      expect(new Set(messages.map(({ deadLetterSource }) => deadLetterSource))).toEqual(
        new Set([jobs]),
      );
      await bench.set(jobs, { partitions: 2 });
      await bench.run((broker) => broker.startMoveTask(context(), dead, {}));
      bench.awaitTransfers();
      expect(await bench.run((broker) => broker.listMoveTasks(context(), dead))).toMatchObject([
        { status: "completed", moved: BODIES.length, toMove: BODIES.length },
      ]);
      const returned = bodiesOf(await bench.drain(jobs));
      expect(returned.toSorted()).toEqual(BODIES.toSorted());
      const groupOf = (body: string): number => BODIES.indexOf(body) % 6;
      const byGroup = (bodies: readonly string[]) =>
        bodies.toSorted((a, b) => groupOf(a) - groupOf(b));
      if (isFifo) expect(byGroup(returned)).toEqual(byGroup(BODIES));
    },
  );

  test("the partitions share the rate of a task, which excludes another task and can be cancelled", async () => {
    const bench = await withQueue();
    await bench.create("target");
    await bench.sendEach("q", BODIES);
    const options = { destination: "target", messagesPerSecond: 2 };
    const { taskId } = await bench.run((broker) => broker.startMoveTask(context(), "q", options));
    const second = bench.run((broker) => broker.startMoveTask(context(), "q", options));
    await expect(second).rejects.toMatchObject({ code: "TASK_RUNNING" });
    bench.cluster.advance(5_000);
    const { moved } = await bench.run((broker) => broker.cancelMoveTask(context(), "q", taskId));
    expect(moved).toBeGreaterThanOrEqual(4);
    expect(moved).toBeLessThanOrEqual(10);
    expect(await bench.run((broker) => broker.listMoveTasks(context(), "q"))).toMatchObject([
      { taskId, status: "cancelled", messagesPerSecond: 2 },
    ]);
  });
});
