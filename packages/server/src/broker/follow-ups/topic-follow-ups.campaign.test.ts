/** Tests publishing as a follow-up of an acknowledgement. */
import { must } from "@kqueuey/base";
import { METADATA_GROUP } from "@kqueuey/replica";
import { afterEach, expect, test, vi } from "vitest";
import { bodiesOf, context, FIFO, message, numbered } from "../../../test/partition-bench.ts";
import { A, B, envelopeOf, ONLY_A, PublishBench } from "../../../test/publish-bench.ts";
import type { NewMessage } from "../broker.ts";
import type { Completed } from "../job-api.ts";
import type { TopicChanges } from "../topic-api.ts";

afterEach(() => vi.restoreAllMocks());

/** A cluster with one leased job, and a topic to which the queue "q" is subscribed. */
async function open(topic = "t", nodes = 3, changes: TopicChanges = {}, dropsCopies = false) {
  const bench = new PublishBench({ nodes });
  await bench.create("jobs");
  await bench.createTopic(topic, changes);
  await bench.create("q");
  await bench.subscribe(topic, "q", { dropsCopies });
  await bench.send("jobs", [message("job")]);
  const { receiptHandle } = must((await bench.receive("jobs"))[0], "the job");
  const complete = (
    batch: readonly NewMessage[],
    requestId = "call",
    queue = topic,
  ): Promise<Completed> => {
    const messages = batch.map((each) => ({ queue, isTopic: true, message: each }));
    return bench.run((broker) =>
      broker.complete(context(requestId), "jobs", { receiptHandle, messages }),
    );
  };
  const replicaAt = (leaderOf: string, group = bench.groupOf(leaderOf)) =>
    must(bench.cluster.leaderOf(bench.groupOf(leaderOf)).engine.replica(group), "a replica")
      .machine;
  return { bench, complete, replicaAt };
}

test.each([1, 3])(
  "on %i nodes, a follow-up is published once, with the id that was returned",
  async (nodes) => {
    const { bench, complete } = await open("t", nodes);
    await bench.create("wrapped");
    await bench.subscribe("t", "wrapped", { isRaw: false, ...ONLY_A });
    const batch = [message(B), message(A)];
    const completed = await complete(batch);
    expect((await bench.receive("wrapped")).map(envelopeOf)).toMatchObject([
      { Message: A, MessageId: completed.messageIds[1] },
    ]);
    expect(await complete(batch)).toEqual(completed);
    expect(await complete(batch, "another call")).toMatchObject({ outcome: "gone" });
    expect(bodiesOf(await bench.drain("q"))).toEqual([B, A]);
  },
);

test("a missing topic or an invalid message leaves the job unacknowledged", async () => {
  const { bench, complete } = await open("t", 1);
  await expect(complete([message(A)], "call", "q")).rejects.toMatchObject({
    code: "TOPIC_NOT_FOUND",
  });
  await expect(complete([message(A), message(A, { job: { slot: "s" } })])).rejects.toThrow("slot");
  expect((await bench.describe("jobs")).inFlight).toBe(1);
  expect(await bench.drain("q")).toEqual([]);
});

test.each([1, 3])(
  "a FIFO topic with %i partitions orders and deduplicates follow-ups with publishes",
  async (partitions) => {
    const { bench, complete } = await open("t.fifo", 3, {
      partitions,
      deduplicationScope: "messageGroup",
    });
    await bench.create("q.fifo", FIFO);
    await bench.subscribe("t.fifo", "q.fifo");
    const keyed = (body: string) => message(body, { groupId: "g", deduplicationId: body });
    const [before] = await bench.publish("t.fifo", [keyed("m0")]);
    const { messageIds } = await complete([
      keyed("m0"),
      keyed("m1"),
      message("m2", { groupId: "g" }),
    ]);
    const [repeat] = await bench.publish("t.fifo", [keyed("m1"), keyed("m3")]);
    expect([before?.messageId, repeat?.messageId]).toEqual(messageIds.slice(0, 2));
    expect(bodiesOf(await bench.drain("q.fifo"))).toEqual(numbered("m", 4));
  },
);

test.each([1, 3])(
  "a standard topic with %i partitions shares its keys between follow-ups and publishes",
  async (partitions) => {
    const { bench, complete } = await open("t", 3, { partitions });
    await bench.create("wrapped");
    await bench.subscribe("t", "wrapped", { isRaw: false, ...ONLY_A });
    const keyed = (body: string) => message(body, { deduplicationId: body });
    const [before] = await bench.publish("t", [keyed(B)]);
    const { messageIds } = await complete([keyed(B), message("plain"), keyed(A), keyed(A)]);
    expect((await bench.receive("wrapped")).map(envelopeOf)).toMatchObject([
      { MessageId: messageIds[2] },
    ]);
    const [repeat] = await bench.publish("t", [keyed(A)]);
    expect(messageIds).toEqual([
      before?.messageId,
      expect.any(String),
      repeat?.messageId,
      repeat?.messageId,
    ]);
    expect(bodiesOf(await bench.drain("q")).toSorted()).toEqual(["plain", A, B]);
  },
);

const KEYS = [{}, { deduplicationId: "key" }];

test.each(KEYS)(
  "a follow-up with %j waits while the courier has not applied a confirmed subscription",
  async (key) => {
    const { bench, complete, replicaAt } = await open();
    const view = replicaAt("jobs", METADATA_GROUP).subscriptions;
    const stale = view.topic("t");
    await bench.create("late");
    await bench.subscribe("t", "late");
    const spy = vi.spyOn(view, "topicById").mockReturnValue(stale);
    await complete([message(A, key)]);
    expect((await bench.describe("jobs")).inTransit).toMatchObject({ count: 1 });
    spy.mockRestore();
    bench.awaitTransfers();
    expect(bodiesOf([...(await bench.drain("q")), ...(await bench.drain("late"))])).toEqual([A, A]);
  },
);

test.each(KEYS)(
  "a follow-up with %j whose topic is deleted on the way counts as undeliverable",
  async (key) => {
    const { bench, complete, replicaAt } = await open();
    const spy = vi
      .spyOn(replicaAt("jobs", METADATA_GROUP).transfers, "locate")
      .mockReturnValue("unknown");
    await complete([message(A, key)]);
    await bench.deleteTopic("t");
    spy.mockRestore();
    bench.awaitTransfers();
    const { queueId } = must(bench.metadata.findQueue("jobs"), "the queue");
    expect(replicaAt("jobs").jobs.events(queueId)).toMatchObject({ undeliverable: 1 });
  },
);

test.each(KEYS)(
  "the acknowledgement returns only after slow copies with %j have arrived",
  async (key) => {
    const { bench, complete, replicaAt } = await open();
    const spy = vi.spyOn(replicaAt("#t").transfers, "isIdle", "get").mockReturnValue(true);
    bench.cluster.time.after(500, () => spy.mockRestore());
    await complete([message(A, key)]);
    expect(bodiesOf(await bench.receive("q"))).toEqual([A]);
  },
);

test("an acknowledgement that is repeated at a new leader still waits for the copies", async () => {
  const { bench, complete, replicaAt } = await open();
  const { cluster } = bench;
  const leader = cluster.leaderOf(bench.groupOf("jobs"));
  expect(leader).not.toBe(cluster.leaderOf(bench.groupOf("#t")));
  const spy = vi.spyOn(replicaAt("#t").transfers, "isIdle", "get").mockReturnValue(true);
  // The first attempt returns without waiting, as a caller does whose connection breaks.
  const hurried = vi.spyOn(replicaAt("jobs").transfers, "shippedFollowUps").mockReturnValue([]);
  await complete([message(A)]);
  hurried.mockRestore();
  cluster.crash(leader);
  cluster.time.after(1_000, () => spy.mockRestore());
  await complete([message(A)]);
  expect(bodiesOf(await bench.drain("q"))).toEqual([A]);
});

test("follow-ups exceed the backlog limit of SNS subscriptions and the copies of one delivery", async () => {
  const { bench, complete } = await open(
    "t",
    1,
    { extra: { "kqueuey.backlogLimits": "2,2" } },
    true,
  );
  await Promise.all(
    numbered("other", 100).map((queue) => bench.subscribe("t", queue, { dropsCopies: true })),
  );
  const bodies = numbered("m", 100);
  await complete(bodies.map((body) => message(body)));
  expect(bodiesOf(await bench.receive("q", { maxMessages: 200 }))).toEqual(bodies);
});

test.each([
  ["t", false],
  ["t", true],
  ["t.fifo", true],
])(
  "follow-ups for %s wait in their source while a native backlog is full (keys: %s)",
  async (topic, hasKeys) => {
    const { bench, complete } = await open(topic, 3, { extra: { "kqueuey.backlogLimits": "1,2" } });
    await bench.set("q", { jobs: { maxMessages: 1 } });
    const bodies = numbered("m", 6);
    await complete(
      bodies.map((body) =>
        message(body, { groupId: "g", ...(hasKeys && { deduplicationId: body }) }),
      ),
    );
    bench.cluster.advance(5_000);
    expect((await bench.describe("jobs")).inTransit?.count).toBeGreaterThan(0);
    await bench.set("q", { jobs: { maxMessages: 0 } });
    bench.awaitTransfers();
    expect(bodiesOf(await bench.drain("q")).sort()).toEqual(bodies);
  },
);

test("a full backlog of SNS refuses a keyed publish without using up its key, and takes keyed follow-ups", async () => {
  const { bench, complete, replicaAt } = await open(
    "t",
    3,
    {
      extra: { "kqueuey.backlogLimits": "1,1" },
    },
    true,
  );
  const keyed = (body: string) => message(body, { deduplicationId: body });
  const spy = vi.spyOn(replicaAt("#t").transfers, "inFlight", "get").mockReturnValue(new Set());
  const lanes = vi.spyOn(replicaAt("#t").transfers, "isIdle", "get").mockReturnValue(true);
  await expect(bench.publish("t", [keyed("m0"), keyed("m2")])).rejects.toMatchObject({
    code: "UNAVAILABLE",
  });
  await expect(bench.publish("t", [keyed("m2")])).rejects.toMatchObject({ code: "THROTTLED" });
  await complete([keyed("m1")]);
  expect((await bench.describe("jobs")).inTransit).toBeUndefined();
  spy.mockRestore();
  lanes.mockRestore();
  bench.awaitTransfers();
  await bench.publish("t", [keyed("m0"), keyed("m2")]);
  expect(bodiesOf(await bench.drain("q"))).toEqual(numbered("m", 3));
});

test.each(KEYS)(
  "the delay and the time to live of a follow-up with %j count from the acknowledgement",
  async (key) => {
    const { bench, complete, replicaAt } = await open("t", 1);
    const startMs = bench.cluster.nowMs();
    const at = (ms: number) => {
      bench.cluster.advance(startMs + ms - bench.cluster.nowMs());
      return bench.describe("q");
    };
    const spy = vi
      .spyOn(replicaAt("jobs", METADATA_GROUP).transfers, "locate")
      .mockReturnValue("unknown");
    await complete([message(A, { delayMs: 8_000, job: { ttlMs: 2_000 }, ...key })]);
    expect(await at(5_000)).toMatchObject({ delayed: 0 });
    spy.mockRestore();
    expect(await at(7_000)).toMatchObject({ delayed: 1 });
    expect(await at(9_000)).toMatchObject({ available: 1 });
    expect(await at(11_000)).toMatchObject({ available: 0 });
  },
);
