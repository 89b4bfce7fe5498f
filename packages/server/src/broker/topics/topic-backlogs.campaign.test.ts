/** Follows waiting and undeliverable copies through descriptions, metrics, the log output, draining and a restore. */
import { monotonic } from "@kqueuey/base";
import { COMMAND } from "@kqueuey/queue";
import type { EngineRequest } from "@kqueuey/replica";
import { expect, test, vi } from "vitest";
import { bodiesOf, context, intercept, message, numbered } from "../../../test/partition-bench.ts";
import { TopicBench } from "../../../test/topic-bench.ts";
import { backUp, restoreCluster, salvageOf } from "../../backup/testing/group-backups.ts";
import type { Logger } from "../../observe/log.ts";
import { Exposition } from "../../observe/metrics/exposition.ts";
import { addLedQueueMetrics } from "../../observe/metrics/queue-metrics.ts";
import {
  addTopicMetrics,
  type CopyFacts,
  readCopyFacts,
} from "../../observe/metrics/topic-metrics.ts";
import { UndeliverableLog } from "../../observe/undeliverable-log.ts";
import { QueueCalls } from "../calls/queue-calls.ts";
import { createTopicOperations } from "./topic-operations.ts";

class Bench extends TopicBench {
  /** Starts a cluster in which the queue `q` is subscribed to the topic `t`. */
  static async start(nodes: number, partitions = 1): Promise<Bench> {
    const bench = new Bench({ nodes });
    await bench.create("q");
    await bench.createTopic("t", { partitions });
    await bench.subscribe("t", "q");
    return bench;
  }

  /** Makes the selected requests fail, by default all deliveries, and returns the function that ends the outage. */
  fail(selects: (request: EngineRequest) => boolean = isDelivery): () => void {
    const failure = { kind: "failed", code: "UNAVAILABLE", message: "no quorum" } as const;
    const spies = this.cluster.nodes.map((node) =>
      intercept(node, (_, request) => (selects(request) ? failure : undefined)),
    );
    return () => {
      for (const spy of spies) spy.end();
    };
  }

  async scrape(queuesMax = 500): Promise<string> {
    const exposition = new Exposition();
    for (const { engine } of this.cluster.nodes) {
      const sources = { engine, monotonicMs: () => monotonic(this.cluster.time.nowMs) };
      for (const add of [addLedQueueMetrics, addTopicMetrics])
        await add(exposition, sources, { queuesMax, names: new Set() });
    }
    return exposition
      .bytes()
      .toString()
      .replaceAll(/^#.*\n/gm, "");
  }

  readCopies(): Promise<CopyFacts[]> {
    const monotonicMs = () => monotonic(this.cluster.time.nowMs);
    return Promise.all(
      this.cluster.nodes.map(({ engine }) => readCopyFacts({ engine, monotonicMs })),
    );
  }

  async discard(queue: string): Promise<number> {
    return (await this.run((api) => api.discardBacklog(context("discard"), "t", { queue })))
      .discarded;
  }
}

function isDelivery(request: EngineRequest): boolean {
  return request.kind === "command" && request.command[0] === COMMAND.deliver;
}

test("a cluster without topics has no metrics about them, and a topic adds none about queues", async () => {
  const bench = new Bench({ nodes: 1 });
  const before = await bench.scrape();
  expect(before).not.toMatch(/topic|subscription|copies/);
  await bench.createTopic("t", { partitions: 2 });
  expect((await bench.scrape()).replaceAll(/^kqueuey_(topic|copies).*\n/gm, "")).toBe(before);
});

test("counters and rates cover all partitions, and the counters survive the removal of a partition", async () => {
  const bench = await Bench.start(3, 3);
  await bench.subscribe("t", "q", { filter: '{"n":[1]}', filterScope: "body" });
  await bench.subscribe("t", "absent", { dropsCopies: true });
  bench.cluster.advance(100);
  await bench.publishEach("t", ['{"n":1}', '{"n":2}', '{"n":1}', "text", '{"n":1}']);
  const counted = {
    stats: { published: 5, delivered: 3, dropped: 5 },
    subscriptions: [
      { queue: "absent", stats: { target: "missing", dropped: 5 } },
      { queue: "q", stats: { target: "ok", delivered: 3, filtered: 2, lastDropAtMs: undefined } },
    ],
  };
  expect((await bench.describeTopic("t")).stats?.publishedPerSecond).toBeGreaterThan(0);
  await bench.setTopic("t", { partitions: 1 });
  bench.cluster.changeLeader();
  for (let turn = 0; turn < 100 && bench.stagesOf("#t").length > 1; turn++) {
    expect(await bench.describeTopic("t")).toMatchObject(counted);
    bench.cluster.advance(500);
  }
  expect(await bench.describeTopic("t")).toMatchObject({ isRepartitioning: false, ...counted });
});

test("drops stay counted, logged and alerted after their subscription and their topic are removed", async () => {
  const bench = await Bench.start(1);
  await bench.create("dead");
  await bench.subscribe("t", "absent", { dropsCopies: true });
  await bench.subscribe("t", "saved", { deadLetterQueue: "dead" });
  await bench.publishEach("t", ["a", "b"]);
  await bench.unsubscribe("t", "absent");
  bench.awaitRemovals();
  expect((await bench.describeTopic("t")).stats).toMatchObject({ dropped: 2, deadLettered: 2 });
  expect(await bench.scrape()).toContain('kqueuey_queue_dead_letters{queue="dead"} 2');
  expect(await bench.scrape(1)).not.toContain('queue="saved"');

  const warn = vi.fn<Logger["warn"]>();
  const log = new UndeliverableLog({ warn });
  for (const { machine } of bench.cluster.node.engine.replicas())
    log.add(machine.topics.undeliverable.take(), bench.metadata);
  log.flush();
  expect(Object.fromEntries(warn.mock.calls)).toMatchObject({
    "copies.dropped": { topic: "t", reason: "missing", count: 2 },
    "copies.dead-lettered": { topic: "t", queue: "saved", reason: "missing", count: 2 },
  });

  await bench.deleteTopic("t");
  bench.awaitRemovals();
  const text = await bench.scrape(0);
  expect(text).toContain('kqueuey_copies_dropped_total{group="1",reason="missing"} 2');
  expect(text).toContain('kqueuey_topic_last_drop_timestamp_seconds{topic="t"}');
  expect((await bench.readCopies())[0]?.lastDrops).toEqual([["t", expect.any(Number)]]);
});

test("the copies of a removed subscription and of a deleted topic stay visible, and arrive after a failover", async () => {
  const bench = await Bench.start(3);
  const end = bench.fail();
  await bench.publishEach("t", ["a"]);
  await bench.unsubscribe("t", "q");
  const { subscriptions } = await bench.describeTopic("t");
  expect(subscriptions).toMatchObject([{ isDraining: true, stats: { backlog: { count: 1 } } }]);
  await bench.subscribe("t", "q");
  await bench.publishEach("t", ["b"]);
  await bench.deleteTopic("t");
  await bench.createTopic("t");
  bench.cluster.changeLeader();
  bench.cluster.advance(3_000);
  expect((await bench.describe("q")).topics).toMatchObject({
    subscriptions: 0,
    waiting: { count: 2 },
  });
  expect(await bench.scrape(0)).toContain(
    'kqueuey_subscription_backlog_copies{topic="t",queue="q"} 2',
  );
  expect((await bench.readCopies()).flatMap(({ backlogs }) => backlogs)).toMatchObject([
    { labels: { topic: "t", queue: "q" } },
  ]);
  end();
  bench.awaitRemovals();
  expect(bodiesOf(await bench.drain("q"))).toEqual(["a", "b"]);
  expect(await bench.describe("q")).not.toHaveProperty("topics");
});

test("a queue reports its waiting copies directly after a new leader has inherited their shipment", async () => {
  const bench = await Bench.start(3);
  const { cluster } = bench;
  bench.fail();
  await bench.publishEach("t", ["a"]);
  cluster.crash(cluster.leaderOf(bench.groupOf("#t")));
  cluster.advanceUntil("every group has a leader", () => cluster.isServing);
  expect((await bench.describe("q")).topics).toMatchObject({ waiting: { count: 1 } });
});

test("while a topic does not report, its queues are still described and its subscriptions are not forgotten", async () => {
  const bench = await Bench.start(1);
  bench.fail((request) => request.kind === "inspect" && request.query.kind === "topics");
  expect((await bench.describe("q")).topics).toMatchObject({ subscriptions: 1 });
  await bench.unsubscribe("t", "q");
  bench.cluster.advance(3_000);
  expect(bench.metadata.subscriptions.ofQueue("q")).toHaveLength(1);
});

test("a subscription is described as unavailable while its queue has no leader", async () => {
  const bench = await Bench.start(3);
  const { node } = bench.cluster;
  const leaderOf = node.engine.leaderOf.bind(node.engine);
  const group = bench.groupOf("q");
  vi.spyOn(node.engine, "leaderOf").mockImplementation((of) => (of === group ? 0 : leaderOf(of)));
  const described = bench.run(
    (api) => api.describeTopic(context(), "t", { withStats: true }),
    node,
  );
  expect((await described).subscriptions).toMatchObject([{ stats: { target: "unavailable" } }]);
});

test("a subscription is described as forbidden if its queue accepts no copies", async () => {
  const bench = await Bench.start(1);
  await bench.create("untrusted");
  await bench.subscribe("t", "untrusted", {
    rights: { maySendTo: () => false, checkChange: () => undefined },
  });
  const api = createTopicOperations(new QueueCalls(bench.cluster.node.engine, bench.cluster.host), {
    host: bench.cluster.host,
    acceptsCopies: ({ isTrusted }) => isTrusted,
  });
  const { subscriptions } = await bench.finish(
    api.describeTopic(context(), "t", { withStats: true }),
  );
  expect(subscriptions.map(({ stats }) => stats?.target)).toEqual(["ok", "forbidden"]);
});

test("a discard drops a large backlog in steps, and its late retry leaves newer copies alone", async () => {
  const bench = await Bench.start(1);
  await bench.set("q", { jobs: { maxMessages: 1 } });
  const batch = numbered("m", 1_000).map((body) => message(body));
  for (let call = 0; call < 5; call++) await bench.run((api) => api.publish(context(), "t", batch));
  expect((await bench.describeTopic("t")).subscriptions).toMatchObject([
    { stats: { target: "full" } },
  ]);
  expect(await bench.discard("q")).toBe(4_999);
  await bench.publishEach("t", ["later"]);
  await bench.discard("q");
  expect((await bench.describeTopic("t")).stats).toMatchObject({
    dropped: 4_999,
    backlog: { count: 1 },
  });
  await expect(bench.discard("other")).rejects.toMatchObject({ code: "SUBSCRIPTION_NOT_FOUND" });
});

test("a discard causes no warning, and does not renew the warning of an earlier drop", async () => {
  const bench = await Bench.start(1);
  await bench.set("q", { jobs: { maxMessages: 1 } });
  await bench.publishEach("t", numbered("m", 15));
  expect(await bench.discard("q")).toBe(14);
  const stats = async () => (await bench.describeTopic("t")).stats;
  expect(await stats()).toMatchObject({ dropped: 14, lastDropAtMs: undefined });
  expect(await bench.scrape()).not.toContain("kqueuey_topic_last_drop_timestamp_seconds{");

  await bench.subscribe("t", "absent", { dropsCopies: true });
  await bench.publishEach("t", ["dropped for one queue, and waiting for the other"]);
  const lastDropAtMs = (await stats())?.lastDropAtMs;
  expect(lastDropAtMs).toBeDefined();
  await bench.run((api) => api.discardBacklog(context(), "t", { queue: "q" }));
  expect(await stats()).toMatchObject({ dropped: 16, lastDropAtMs });
});

test("a restored cluster delivers the waiting copies, keeps its subscriptions and finishes the draining", async () => {
  const bench = await Bench.start(3, 2);
  await bench.create("left");
  const { subscription } = await bench.subscribe("t", "left");
  bench.fail();
  await bench.publishEach("t", ["before"]);
  await bench.unsubscribe("t", "left");
  const file = await backUp(bench.cluster);
  const { queues } = await salvageOf(bench.cluster, bench.cluster.node);
  expect(queues).toContainEqual({ name: "t (topic)", messages: 2, damaged: 0, isTopic: true });

  const copy = new Bench(await restoreCluster(file, { nodes: 1, startMs: bench.cluster.nowMs() }));
  copy.awaitRemovals();
  await copy.publishEach("t", ["after"]);
  expect(bodiesOf(await copy.drain("q"))).toEqual(["before", "after"]);
  expect(bodiesOf(await copy.drain("left"))).toEqual(["before"]);
  // The original cluster may have assigned further ids after the backup.
  expect((await copy.subscribe("t", "left")).subscription.id).toBeGreaterThan(
    subscription.id + 1_000,
  );
});
