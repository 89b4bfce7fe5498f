/** Tests that native subscriptions drop no copy, and that those of SNS do. */
import { must } from "@kqueuey/base";
import { KQueueyError } from "@kqueuey/contract";
import { DELIVERY, encodePutSubscription, NO_REQUEST_ID } from "@kqueuey/queue";
import { expect, test, vi } from "vitest";
import { bodiesOf, context, FIFO, message, numbered } from "../../../test/partition-bench.ts";
import { PublishBench } from "../../../test/publish-bench.ts";
import { creationWaves } from "../../declared/creation-steps.ts";
import { readDeclarations } from "../../declared/declarations.ts";
import type { QueueAttributeChanges } from "../broker.ts";
import { QueueCalls } from "../calls/queue-calls.ts";
import type { SubscribeOptions } from "../topic-api.ts";
import { TopicCatalogue } from "./topic-catalogue.ts";

/** A full lane overflows at 2 copies, and any lane refuses publishes at 4. */
const LIMITS = { extra: { "kqueuey.backlogLimits": "2,4" } };
const SHORT = { jobs: { maxMessages: 1 } };
const SHORT_WITH_ATTEMPTS = { jobs: { maxMessages: 1, attempts: 5 } };
const LARGE = "x".repeat(2_000);

async function open(attributes: QueueAttributeChanges, options: Partial<SubscribeOptions> = {}) {
  const bench = new PublishBench();
  await bench.create("q", attributes);
  await bench.createTopic("t", LIMITS);
  await bench.subscribe("t", "q", options);
  const stats = async () => (await bench.describeTopic("t")).stats;
  /** Gives the courier time after each publish. */
  const publish = async (bodies: readonly string[]): Promise<void> => {
    for (const body of bodies) {
      await bench.publishEach("t", [body]);
      bench.cluster.advance(200);
    }
  };
  return { bench, stats, publish };
}

/** Stores the subscription of `q` as a cluster below level 10 does. */
async function removeCopyPolicy(bench: PublishBench): Promise<void> {
  const stored = must(bench.metadata.subscriptions.ofQueue("q")[0], "the subscription");
  const command = {
    requestId: NO_REQUEST_ID,
    queueId: stored.topicId,
    expectedVersion: stored.version,
    settings: { ...stored, copyPolicy: undefined },
  };
  const { node, host } = bench.cluster;
  const catalogue = new TopicCatalogue(new QueueCalls(node.engine, host));
  await bench.finish(catalogue.propose(context(), (to) => encodePutSubscription(to, command)));
}

async function drainWithoutLimit(bench: PublishBench, queue = "q"): Promise<string[]> {
  await bench.set(queue, { jobs: { maxMessages: 0 } });
  bench.awaitTransfers();
  return bodiesOf(await bench.drain(queue));
}

test("the excess of a full queue becomes its dead letters, which can be redriven after unsubscribing", async () => {
  const { bench, stats, publish } = await open(SHORT_WITH_ATTEMPTS);
  await publish(numbered("m", 8));
  expect(await stats()).toMatchObject({ deadLettered: 5, dropped: 0, backlog: { count: 2 } });
  expect((await bench.describeTopic("t")).subscriptions[0]?.deadLetterQueue).toBeUndefined();
  await bench.unsubscribe("t", "q");
  const first = await drainWithoutLimit(bench);
  bench.awaitRemovals();
  await bench.run((api) => api.startMoveTask(context(), "q.dead", { source: "q" }));
  bench.cluster.advance(2_000);
  expect([...first, ...bodiesOf(await bench.drain("q"))].sort()).toEqual(numbered("m", 8));
});

test("a full queue without a dead-letter queue refuses publishes until it gets one", async () => {
  const { bench, stats, publish } = await open(SHORT);
  await publish(numbered("m", 5));
  await expect(publish(["late"])).rejects.toMatchObject({ code: "THROTTLED" });
  await bench.set("q", { jobs: { attempts: 5 } });
  bench.cluster.advance(1_000);
  await publish(["late"]);
  expect(await stats()).toMatchObject({ published: 6, deadLettered: 3, dropped: 0 });
});

test("a full FIFO queue keeps its order instead of using its managed queue", async () => {
  const bench = new PublishBench();
  await bench.create("q.fifo", { ...FIFO, ...SHORT_WITH_ATTEMPTS });
  await bench.createTopic("t.fifo", { ...LIMITS, contentBasedDeduplication: true });
  await bench.subscribe("t.fifo", "q.fifo");
  const publish = (body: string) => bench.publish("t.fifo", [message(body, { groupId: "g" })]);
  for (const body of numbered("m", 5)) await publish(body);
  bench.cluster.advance(5_000);
  await expect(publish("late")).rejects.toMatchObject({ code: "THROTTLED" });
  expect(await drainWithoutLimit(bench, "q.fifo")).toEqual(numbered("m", 5));
});

test("a full FIFO queue that subscribes again delays no publish, and gets its earlier copies first", async () => {
  const bench = new PublishBench();
  await bench.create("q.fifo", { ...FIFO, ...SHORT });
  await bench.createTopic("t.fifo", { contentBasedDeduplication: true });
  const publish = (body: string) => bench.publish("t.fifo", [message(body, { groupId: "g" })]);
  await bench.subscribe("t.fifo", "q.fifo");
  for (const body of ["a", "b"]) await publish(body);
  await bench.unsubscribe("t.fifo", "q.fifo");
  await bench.subscribe("t.fifo", "q.fifo");
  const startMs = bench.cluster.nowMs();
  await publish("c");
  expect(bench.cluster.nowMs() - startMs).toBeLessThan(400);
  expect(await drainWithoutLimit(bench, "q.fifo")).toEqual(["a", "b", "c"]);
});

test("a FIFO queue cannot subscribe to a recreated topic until it has the copies of the deleted one", async () => {
  const bench = new PublishBench();
  await bench.create("q.fifo", { ...FIFO, ...SHORT });
  const create = () => bench.createTopic("t.fifo", { contentBasedDeduplication: true });
  await create();
  await bench.subscribe("t.fifo", "q.fifo");
  for (const body of ["a", "b"]) await bench.publish("t.fifo", [message(body, { groupId: "g" })]);
  await bench.deleteTopic("t.fifo");
  await create();
  await expect(bench.subscribe("t.fifo", "q.fifo")).rejects.toMatchObject({ code: "UNSAFE" });
  expect(await drainWithoutLimit(bench, "q.fifo")).toEqual(["a", "b"]);
  await bench.subscribe("t.fifo", "q.fifo");
});

test("a copy above the size limit waits until there is a dead-letter queue, and delays no other", async () => {
  const { bench, stats, publish } = await open({ maximumMessageBytes: 1_024 });
  await publish([LARGE, "small"]);
  expect(bodiesOf(await bench.drain("q"))).toEqual(["small"]);
  expect(await stats()).toMatchObject({ dropped: 0, backlog: { count: 1 } });
  await bench.set("q", { jobs: { attempts: 5 } });
  bench.awaitTransfers();
  expect(await bench.receive("q.dead")).toMatchObject([{ deadLetterSource: "q" }]);
});

test("a large dead letter is offered again to a Raft group that has not reached the feature level yet", async () => {
  const bench = new PublishBench({ nodes: 3 });
  await bench.create("q", { maximumMessageBytes: 1_024, jobs: { attempts: 5 } });
  await bench.createTopic("t");
  await bench.subscribe("t", "q");
  const { engine } = bench.cluster.leaderOf(bench.groupOf("#t"));
  const call = engine.call.bind(engine);
  let isRefused = false;
  vi.spyOn(engine, "call").mockImplementation((group, request, done) =>
    call(group, request, (reply) => {
      const outcome = reply.kind === "outcome" ? reply.outcome : undefined;
      if (!isRefused && outcome?.kind === "delivered" && outcome.results[0] === DELIVERY.stored) {
        isRefused = true;
        outcome.results[0] = DELIVERY.unsuitable;
      }
      done(reply);
    }),
  );
  await bench.publishEach("t", [LARGE]);
  bench.awaitTransfers();
  expect(isRefused).toBe(true);
  expect((await bench.describeTopic("t")).stats).toMatchObject({ deadLettered: 1, dropped: 0 });
});

test("copies wait for a deleted queue without delaying the publisher, until the subscription ends too", async () => {
  const { bench, publish } = await open({});
  await bench.run((api) => api.deleteQueue(context(), "q"));
  const startMs = bench.cluster.nowMs();
  await bench.publishEach("t", ["a"]);
  expect(bench.cluster.nowMs() - startMs).toBeLessThan(400);
  await bench.create("q");
  bench.awaitTransfers();
  expect(bodiesOf(await bench.drain("q"))).toEqual(["a"]);

  await bench.run((api) => api.deleteQueue(context(), "q"));
  await publish(["b"]);
  await bench.unsubscribe("t", "q");
  bench.awaitRemovals();
  expect((await bench.describeTopic("t")).stats).toMatchObject({ dropped: 1 });
});

test.each([false, true])(
  "deleting a topic keeps the copies for a full queue (SNS: %s)",
  async (dropsCopies) => {
    const { bench, publish } = await open(SHORT, { dropsCopies });
    await publish(numbered("m", 3));
    await bench.deleteTopic("t");
    bench.cluster.advance(20_000);
    expect(await drainWithoutLimit(bench)).toEqual(numbered("m", 3));
    bench.awaitRemovals();
  },
);

test("an SNS subscription drops its overflow and uses no managed queue, until a native call renews it", async () => {
  const { bench, stats, publish } = await open(SHORT_WITH_ATTEMPTS, { dropsCopies: true });
  await publish(numbered("m", 5));
  expect(await stats()).toMatchObject({ deadLettered: 0, dropped: 2 });
  expect(await bench.subscribe("t", "q")).toMatchObject({ subscription: { keepsCopies: true } });
  expect(await bench.subscribe("t", "q", { dropsCopies: true })).toMatchObject({ changed: false });
  await publish(["renewed"]);
  expect(await stats()).toMatchObject({ deadLettered: 1, dropped: 2 });
});

test.each([
  ["uses the managed queue", SHORT_WITH_ATTEMPTS, { deadLettered: 3, dropped: 0 }],
  ["never refuses a publish for a full queue", SHORT, { deadLettered: 0, dropped: 3 }],
])("a subscription from before level 10 %s", async (_what, attributes, counts) => {
  const { bench, stats, publish } = await open(attributes);
  await removeCopyPolicy(bench);
  await publish(numbered("m", 6));
  expect(await stats()).toMatchObject(counts);
});

/** Does what a starting node does with a file that declares the subscription without options. */
async function declareSubscription(bench: PublishBench): Promise<void> {
  const file = "queues: { q: }\ntopics: { t: { subscriptions: { q: } } }";
  const declarations = readDeclarations("q.yaml", () => Buffer.from(file));
  const deps = { broker: bench.cluster.broker, context: context() };
  for (const step of creationWaves(declarations, deps).flat()) await bench.finish(step.run());
}

test("a starting node renews a declared subscription from before level 10, but not its settings or rights", async () => {
  const rights = { hasQuota: false, maySendTo: () => false, checkChange: () => undefined };
  const { bench } = await open(SHORT, { filter: '{"kind":["a"]}', rights });
  await removeCopyPolicy(bench);
  const [before] = bench.metadata.subscriptions.ofQueue("q");
  await declareSubscription(bench);
  bench.cluster.advance(200);
  expect(bench.metadata.subscriptions.ofQueue("q")).toEqual([
    { ...before, isQueueTrusted: false, copyPolicy: "keep", version: expect.any(Number) },
  ]);
});

test("a starting node does not renew a subscription that the SNS API has made at level 10", async () => {
  const { bench } = await open(SHORT, { dropsCopies: true });
  await declareSubscription(bench);
  expect((await bench.describeTopic("t")).subscriptions).toMatchObject([{ keepsCopies: false }]);
});

test("a caller that may not change a subscription from before level 10 can still repeat it", async () => {
  const { bench } = await open(SHORT);
  await removeCopyPolicy(bench);
  const rights = {
    hasQuota: false,
    maySendTo: () => false,
    checkChange(): void {
      throw new KQueueyError("ACCESS_DENIED", "another key has created the subscription");
    },
  };
  expect(await bench.subscribe("t", "q", { rights })).toMatchObject({
    changed: false,
    subscription: { keepsCopies: false },
  });
  expect(await bench.subscribe("t", "q")).toMatchObject({ subscription: { keepsCopies: true } });
});

test.each([{}, { source: "q" }])(
  "a dead letter of a subscription from before level 10 is listed under its queue, and redriven with %j",
  async (options) => {
    const bench = new PublishBench();
    await bench.create("q", SHORT_WITH_ATTEMPTS);
    await bench.createTopic("t", LIMITS);
    await bench.subscribe("t", "q");
    await removeCopyPolicy(bench);
    for (const body of numbered("m", 5)) {
      await bench.publishEach("t", [body]);
      bench.cluster.advance(200);
    }
    const query = { state: "ready", after: 0, limit: 10, bodyBytes: 0 } as const;
    const page = await bench.run((api) => api.peekMessages(context(), "q.dead", query));
    expect(page.messages).toMatchObject([{ deadLetterSource: "q" }, { deadLetterSource: "q" }]);
    const first = await drainWithoutLimit(bench);
    await bench.run((api) => api.startMoveTask(context(), "q.dead", options));
    bench.cluster.advance(2_000);
    expect([...first, ...bodiesOf(await bench.drain("q"))].sort()).toEqual(numbered("m", 5));
  },
);
