/**
 * Tests the broker in a cluster with data groups. With four nodes and three replicas, each group has a node without a
 * replica, through which most calls are made.
 */
import { encodeUtf8, groupId, must } from "@kqueuey/base";
import { METADATA_GROUP } from "@kqueuey/replica";
import { expect, test, vi } from "vitest";
import { BEFORE_GROUPS, migrate, receiveOld, restartAll } from "../../../test/old-data.ts";
import { PartitionBench } from "../../../test/partition-bench.ts";
import { QueuePolicies } from "../../auth/policy/queue-policies.ts";
import { MemoryCluster } from "../../testing/memory-cluster.ts";
import type { MemoryNode } from "../../testing/memory-node.ts";
import type { Broker, NewMessage } from "../broker.ts";
import { CallAborter } from "../call-signal.ts";
import { runningMoveSources } from "../inspect/queue-stats.ts";

const call = { principal: "tester", signal: new CallAborter() };
const PLAIN = { attributes: {}, extra: {}, tags: {} };
const STATS = { search: "", queues: [], sort: "name", descending: false, offset: 0, limit: 100 };
const RECEIVE = { maxMessages: 10, waitMs: 0 };

function messages(count: number): NewMessage[] {
  return Array.from({ length: count }, () => ({ body: encodeUtf8("job"), attributes: [] }));
}

class Bench {
  readonly cluster: MemoryCluster;

  constructor(cluster = new MemoryCluster({ nodes: 4, requestTimeoutMs: 5_000 })) {
    this.cluster = cluster;
  }

  /** Advances time until a call has ended. */
  async finish<T>(pending: Promise<T>): Promise<T> {
    const ended = pending.then(
      () => true,
      () => true,
    );
    const turn = (): Promise<boolean> => new Promise((resolve) => setImmediate(resolve, false));
    while (!(await Promise.race([ended, turn()]))) this.cluster.advance(100);
    return pending;
  }

  /** Creates a queue, and lets every node learn of it. */
  async create(name: string, options: Parameters<Broker["createQueue"]>[2] = PLAIN): Promise<void> {
    await this.finish(this.cluster.leader.broker.createQueue(call, name, options));
    this.cluster.advance(200);
  }

  groupOf(queue: string): number {
    const entry = this.cluster.leader.engine.replica(METADATA_GROUP)?.machine.findQueue(queue);
    return must(entry, `queue ${queue}`).group;
  }

  /** Returns a node that has no replica of the queue's group. */
  outsider(queue: string): MemoryNode {
    const group = groupId(this.groupOf(queue));
    const node = this.cluster.nodes.find(({ engine }) => engine.replica(group) === undefined);
    return must(node, `a node without a replica of group ${group}`);
  }
}

test("concurrent creates spread over the data groups, and settings stay in group 0", async () => {
  const bench = new Bench();
  const names = ["a", "b", "c", "d", "e", "f", "g", "h"];
  const { nodes, leader } = bench.cluster;
  await Promise.all(names.map((name, at) => nodes[at % 4]?.broker.createQueue(call, name, PLAIN)));
  expect(names.map((name) => bench.groupOf(name)).sort()).toEqual([1, 1, 2, 2, 3, 3, 4, 4]);
  await leader.settings.put("color", "red");
  expect(bench.groupOf("/color")).toBe(0);
});

test("a node without a replica sets, purges, deletes and recreates a queue, and knows its policy", async () => {
  const bench = new Bench();
  await bench.create("q");
  const { broker, engine } = bench.outsider("q");
  const Policy = JSON.stringify({ Statement: [] });
  const changes = { attributes: { maximumMessageBytes: 2 }, extra: { Policy } };
  await broker.send(call, "q", messages(3));
  const purge = { ...call, requestId: "purge-1" };
  await broker.purgeQueue(purge, "q");
  await broker.send(call, "q", messages(1));
  await broker.purgeQueue(purge, "q");
  await broker.setQueueAttributes(call, "q", changes);
  expect(await broker.send(call, "q", messages(1))).toMatchObject([{ ok: false }]);
  expect(await broker.describeQueue(call, "q")).toMatchObject({ available: 1, ...changes });
  bench.cluster.advance(200);
  const policies = new QueuePolicies({ sqsAccount: "1", sqsRegion: "r" });
  expect(policies.of(engine.replica(METADATA_GROUP)?.machine, "q", "queue")).toBeDefined();
  await broker.deleteQueue(call, "q");
  expect(await broker.createQueue(call, "q", PLAIN)).toEqual({ created: true });
  expect(await broker.describeQueue(call, "q")).toMatchObject({ available: 0, extra: {} });
});

test("a pause holds at once, survives an election in the queue's group, and its end wakes a poll", async () => {
  const bench = new Bench();
  const { cluster } = bench;
  await bench.create("q");
  const { broker } = bench.outsider("q");
  await broker.send(call, "q", messages(1));
  expect(await bench.finish(broker.pauseQueue(call, "q", true))).toBe(true);
  expect(await bench.finish(broker.pauseQueue(call, "q", true))).toBe(false);
  expect((await broker.receive(call, "q", RECEIVE)).count).toBe(0);
  expect((await broker.clusterStatus(call)).pausedQueues).toEqual(["q"]);
  cluster.crash(cluster.leaderOf(bench.groupOf("q")));
  expect((await bench.finish(broker.receive(call, "q", RECEIVE))).count).toBe(0);
  const poll = broker.receive(call, "q", { ...RECEIVE, waitMs: 60_000 });
  await bench.finish(broker.pauseQueue(call, "q", false));
  expect((await poll).count).toBe(1);
});

test("resuming a queue in group 0 wakes its poll while a data group of the same node is busy", async () => {
  const bench = new PartitionBench({ ...BEFORE_GROUPS, nodes: 1 });
  const { cluster } = bench;
  await bench.create("old");
  await bench.sendEach("old", ["job"]);
  migrate(cluster);
  await bench.create("busy");
  const { broker } = cluster;
  await bench.finish(broker.pauseQueue(call, "old", true));
  const poll = broker.receive(call, "old", { ...RECEIVE, waitMs: 20_000 });
  const resumed = broker.pauseQueue(call, "old", false);
  for (let sends = 0; sends < 10; sends++) await broker.send(call, "busy", messages(1));
  await bench.finish(resumed);
  expect((await bench.finish(poll)).count).toBe(1);
});

test("statistics are sorted, paged and totalled across groups, with their expiry counts", async () => {
  const bench = new Bench();
  const depths = { a: 2, b: 5, c: 1, d: 4, e: 3, f: 2 };
  for (const [name, depth] of Object.entries(depths)) {
    await bench.create(name);
    await bench.cluster.broker.send(call, name, messages(depth));
  }
  await bench.create("short", { ...PLAIN, attributes: { retentionMs: 1_000 } });
  const { broker } = bench.outsider("short");
  await broker.send(call, "short", messages(7));
  bench.cluster.advance(3_000);
  const page = async (changes: object): Promise<string> =>
    (await broker.listQueueStats(call, { ...STATS, ...changes })).queues
      .map(({ queue }) => queue)
      .join(" ");
  expect(await page({ sort: "available", descending: true, offset: 2, limit: 3 })).toBe("e a f");
  expect(await page({ descending: true, limit: 3 })).toBe("short f e");
  expect(await broker.listQueueStats(call, { ...STATS, search: "SH" })).toMatchObject({
    queues: [{ queue: "short", expired: 7, oldestMs: 0 }],
    total: { available: 17, expired: 7, oldestMs: expect.toSatisfy((ms) => ms >= 3_000) },
    found: 1,
    queueCount: 7,
  });
});

test("a group without a quorum fails statistics and delays its own changes, but no others", async () => {
  const bench = new Bench(new MemoryCluster({ nodes: 3, requestTimeoutMs: 2_000 }));
  const { cluster } = bench;
  for (const name of ["stuck", "fine"]) await bench.create(name);
  const { broker } = cluster.leader;
  await broker.send(call, "stuck", messages(2));
  const group = groupId(bench.groupOf("stuck"));
  // The replicas of this group ignore each other, while the nodes stay connected.
  const spies = cluster.nodes.map(({ engine }) =>
    vi.spyOn(must(engine.replica(group), "a replica"), "onMessage").mockReturnValue(),
  );
  const purge = { ...call, requestId: "purge-1" };
  const purged = broker.purgeQueue(purge, "stuck");
  await broker.purgeQueue(call, "fine");
  await expect(bench.finish(purged)).rejects.toMatchObject({ code: "UNAVAILABLE" });
  const retried = bench.finish(broker.purgeQueue(purge, "stuck"));
  await expect(retried).rejects.toMatchObject({ code: "UNAVAILABLE" });
  await expect(bench.finish(broker.listQueueStats(call, STATS))).rejects.toThrow(
    `the statistics of the queues in group ${group} are unavailable`,
  );
  for (const spy of spies) spy.mockRestore();
  cluster.advance(4_000);
  await bench.finish(broker.purgeQueue(purge, "stuck"));
  expect(await broker.describeQueue(call, "stuck")).toMatchObject({ available: 0 });
});

test("peek, explain and the list of running move tasks reach a dead-letter queue in another group", async () => {
  const bench = new Bench();
  await bench.create("failed");
  const deadLetter = { queue: "failed", maximumReceives: 1 };
  await bench.create("q", { ...PLAIN, attributes: { visibilityTimeoutMs: 100, deadLetter } });
  expect(bench.groupOf("q")).not.toBe(bench.groupOf("failed"));
  const { broker, engine } = bench.outsider("failed");
  await broker.send(call, "q", messages(3));
  const [received] = (await broker.receive(call, "q", RECEIVE)).messages;
  const { messageId } = must(received, "a message");
  bench.cluster.advance(1_000);
  expect(await broker.explainMessage(call, "q", messageId)).toMatchObject({
    reason: "dead_letter",
    deadLetterQueue: "failed",
  });
  const peek = { state: "dead_letters", after: 0, limit: 1, bodyBytes: 10 } as const;
  expect(await broker.peekMessages(call, "q", peek)).toMatchObject({
    queue: "failed",
    messages: [{ messageId, deadLetterSource: "q" }],
  });
  await broker.startMoveTask(call, "failed", { messagesPerSecond: 1 });
  expect(await runningMoveSources(engine, "failed", call.signal)).toEqual([["failed"]]);
});

test("a migrated cluster keeps the ids and receipts of its old queues, and puts new ones in data groups", async () => {
  const bench = new Bench(new MemoryCluster({ nodes: 3, ...BEFORE_GROUPS }));
  const { cluster } = bench;
  await bench.create("old", { ...PLAIN, attributes: { visibilityTimeoutMs: 600_000 } });
  const [, second] = await cluster.broker.send(call, "old", messages(2));
  const held = await receiveOld(new PartitionBench(cluster), "old");
  restartAll(cluster);
  cluster.advanceUntil("group 0 has a leader", () => cluster.hasLeader);
  const { broker } = cluster.leader;
  // The data groups do not exist yet, so the creation waits for them.
  await bench.create("new");
  expect(bench.groupOf("new")).toBeGreaterThan(0);
  expect(bench.groupOf("old")).toBe(0);
  await broker.send(call, "new", messages(5));
  const receipts = [held.receiptHandle];
  expect(await broker.tombstone(call, "old", receipts)).toEqual([{ ok: true, effective: true }]);
  expect((await broker.listQueueStats(call, { ...STATS, offset: 1 })).queues).toMatchObject([
    { queue: "old", available: 1 },
  ]);
  const [next] = (await broker.receive(call, "old", RECEIVE)).messages;
  expect(second).toMatchObject({ messageId: next?.messageId });
});
