/** Tests the client's calls that manage topics and subscriptions. */
import { expect, test } from "vitest";
import { startJobCluster, textsIn } from "../../test/job-cluster.ts";
import { js } from "../../test/untyped.ts";

test("an invalid subscription says what is wrong and creates no topic", async () => {
  const { client } = await startJobCluster();
  await client.ensureQueue("q.fifo");
  const topic = client.topic("t");
  const cases = [
    ["biling", {}, "QUEUE_NOT_FOUND", "biling"],
    ["q", { deadLetterQueue: "ded" }, "QUEUE_NOT_FOUND", "ded"],
    ["q", { deadLetterQueue: "q.fifo" }, "INVALID_ARGUMENT", "both be FIFO queues"],
    ["q.fifo", {}, "INVALID_ARGUMENT", "only to a FIFO topic"],
    ["q", { filter: { kind: "paid" } }, "INVALID_ARGUMENT", "must be an object or an array"],
    ["q", { filter: () => true }, "INVALID_ARGUMENT", "filter is a function"],
    ["q", { kind: ["paid"] }, "INVALID_ARGUMENT", "subscribe has no option kind"],
    [client.topic("q"), {}, "INVALID_ARGUMENT", "not another topic"],
  ] as const;
  for (const [queue, options, code, text] of cases) {
    const error = { code, message: expect.stringContaining(text) };
    await expect(topic.subscribe(queue, js(options))).rejects.toMatchObject(error);
  }
  await expect(topic.publish("a")).rejects.toMatchObject({ code: "TOPIC_NOT_FOUND" });
  expect(() => client.topic("a b")).toThrow('the topic name "a b"');
});

test("subscribing again replaces the settings, and unsubscribing stops the copies", async () => {
  const { client } = await startJobCluster();
  const topic = client.topic("t");
  const settings = { filter: '{"kind":["paid"]}', deadLetterQueue: "other", envelope: true };
  expect(await topic.subscribe("q", settings)).toEqual({ outcome: "created" });
  expect(await topic.subscribe("q", settings)).toEqual({ outcome: "unchanged" });
  const { subscriptions } = await client.listSubscriptions();
  expect(subscriptions).toEqual([{ topic: "t", queue: "q", filterScope: "body", ...settings }]);
  expect(await topic.subscribe("q")).toEqual({ outcome: "updated" });
  await topic.publish("a");
  expect(await topic.unsubscribe("q")).toEqual({ changed: true });
  expect(await topic.unsubscribe("q")).toEqual({ changed: false });
  await topic.publish("b");
  expect(await textsIn(client, "q")).toEqual(["a"]);
});

test("processes that subscribe to a missing topic at the same time all succeed", async () => {
  const { kq, client } = await startJobCluster({}, { nodes: 3 });
  await Promise.all(["q", "q", "other"].map((queue) => kq.client().topic("t").subscribe(queue)));
  expect(await client.describeTopic("t")).toMatchObject({ subscriptionCount: 2 });
});

test("a description counts the delivered, filtered, waiting, discarded and dead-lettered copies", async () => {
  const { client } = await startJobCluster({ maxMessages: 1 });
  const topic = client.topic("t");
  await topic.subscribe("q", { filter: { n: [1] }, deadLetterQueue: client.queue("other") });
  await topic.publishBatch([0, 1, 1, 1].map((n) => ({ data: { n } })));
  expect(await client.describeTopic("t")).toMatchObject({
    counts: { published: 4, backlog: 2 },
    subscriptions: [{ state: "full", counts: { delivered: 1, filtered: 1, backlog: 2 } }],
  });
  expect(await topic.discardBacklog("q")).toEqual({ discarded: 2 });
  await client.deleteQueue("q");
  await topic.publish({ data: { n: 1 } });
  expect(await textsIn(client, "other")).toEqual(['{"n":1}']);
  expect((await client.describeTopic("t")).subscriptions).toMatchObject([
    { state: "missing", counts: { backlog: 0, deadLettered: 1, dropped: 2 } },
  ]);
});

test("a topic can be created, changed and deleted", async () => {
  const { client } = await startJobCluster();
  const name = `${"t".repeat(251)}.fifo`;
  expect(await client.createTopic(name, { tags: { a: "1", b: "2" } })).toEqual({ created: true });
  expect(await client.createTopic(name)).toEqual({ created: false });
  const attributes = {
    partitions: 2,
    deduplicationScope: "messageGroup",
    contentBasedDeduplication: true,
  } as const;
  await expect(client.createTopic(name, { attributes })).rejects.toMatchObject({
    code: "TOPIC_EXISTS",
  });
  await client.updateTopic(name, { attributes, tags: { a: null, c: "3" } });
  const description = await client.describeTopic(name);
  expect([description.attributes, description.tags]).toEqual([attributes, { b: "2", c: "3" }]);
  await client.deleteTopic(name);
  await expect(client.describeTopic(name)).rejects.toMatchObject({ code: "TOPIC_NOT_FOUND" });
});

test("topics and subscriptions are listed in pages", async () => {
  const { client } = await startJobCluster();
  for (const name of ["b", "a"]) await client.topic(name).subscribe("q");
  expect(await client.listTopics({ limit: 1 })).toMatchObject({
    topics: [{ name: "a" }],
    nextAfter: "a",
  });
  expect(await client.listTopics({ limit: 1, after: "a" })).toMatchObject({
    topics: [{ name: "b" }],
    nextAfter: undefined,
  });
  const { nextAfter: after } = await client.listSubscriptions({ queue: "q", limit: 1 });
  for (const options of [{ after }, { topic: "b" }, { topic: "b", queue: "q" }]) {
    const page = await client.listSubscriptions(options);
    expect(page).toMatchObject({ subscriptions: [{ topic: "b" }], nextAfter: undefined });
  }
  expect((await client.listSubscriptions({ topic: "b", queue: "other" })).subscriptions).toEqual(
    [],
  );
});
