/** Manages topics and subscriptions through all nodes of an in-memory cluster in turn. */
import { describe, expect, test } from "vitest";
import { context, intercept, numbered } from "../../../test/partition-bench.ts";
import { TopicBench } from "../../../test/topic-bench.ts";
import { ITEMS_PER_BATCH } from "../batches.ts";
import type { SubscribeOptions, TopicChanges } from "../topic-api.ts";

const bench = new TopicBench();
const ALL = { prefix: "", after: "", limit: 100, withStats: false };

describe("topics", () => {
  test("a topic and a queue may have the same name, and neither appears among the other kind", async () => {
    const longest = "x".repeat(256);
    await bench.create("shared");
    await bench.createTopic("shared", { partitions: 2 });
    await bench.createTopic(longest);
    const topics = await bench.run((api) => api.listTopics(context(), ALL));
    expect(topics.map(({ name }) => name)).toEqual(["shared", longest]);
    expect(await bench.run((api) => api.listQueues(context(), ALL))).toEqual(["shared"]);
    const hidden = { ...ALL, prefix: "#" };
    expect(await bench.run((api) => api.listQueues(context(), hidden))).toEqual([]);
    await bench.deleteTopic(longest);
    await bench.deleteTopic("shared");
    expect(await bench.describe("shared")).not.toHaveProperty("topics");
    bench.awaitRemovals();
    expect(bench.metadata.remoteQueues.entriesOf(bench.groupOf("shared"))).toHaveLength(1);
  });

  test("an operation on queues does not find a topic, even by its stored name", async () => {
    await bench.createTopic("hidden");
    await bench.create("source");
    for (const queue of ["hidden", "#hidden"]) {
      await expect(bench.describe(queue)).rejects.toThrow("does not exist");
      await expect(bench.set(queue, { delayMs: 1 })).rejects.toThrow("does not exist");
      const deadLetter = { queue, maximumReceives: 1 };
      await expect(bench.set("source", { deadLetter })).rejects.toThrow("does not exist");
    }
  });

  test("of concurrent creates one succeeds as the creator, and those that differ from it fail", async () => {
    const creates = ["a", "a", "b", "b", "a", "b"].map((team) =>
      bench.createTopic("raced", { tags: { team } }).then(
        ({ created }) => `${team} ${created}`,
        (error: unknown) => String(error),
      ),
    );
    const results = await Promise.all(creates);
    const { team } = (await bench.describeTopic("raced")).tags;
    expect(results.filter((each) => each === `${team} true`)).toHaveLength(1);
    expect(results.filter((each) => each === `${team} false`)).toHaveLength(2);
    expect(results.filter((each) => each.includes("different value of tags"))).toHaveLength(3);
  });

  test("repeating a create, an update or a subscribe proposes no command", async () => {
    const changes = { tags: { team: "a" }, extra: { DisplayName: "Orders" } };
    await bench.createTopic("repeated", changes);
    await bench.subscribe("repeated", "q", { filter: '{"a":[1],"b":[2]}' });
    const kinds = new Set<string>();
    const spies = bench.cluster.nodes.map((node) =>
      intercept(node, (_, { kind }) => void kinds.add(kind)),
    );
    expect(await bench.createTopic("repeated")).toEqual({ created: false });
    await bench.setTopic("repeated", changes);
    const again = await bench.subscribe("repeated", "q", { filter: '{ "b": [2], "a": [1] }' });
    for (const spy of spies) spy.end();
    expect(again).toMatchObject({ created: false, changed: false });
    expect(kinds).not.toContain("command");
  });

  test("late retries report their first results, and leave a recreated topic alone", async () => {
    const options = { queue: "q", ifDifferent: "update" } as const;
    const create = () => bench.run((api) => api.createTopic(context("1"), "retried", {}));
    const subscribe = () => bench.run((api) => api.subscribe(context("2"), "retried", options));
    const remove = () => bench.run((api) => api.unsubscribe(context("3"), "retried", options));
    const drop = () => bench.run((api) => api.deleteTopic(context("4"), "retried"));
    for (const call of [create, subscribe, remove, drop])
      expect(await call()).toEqual(await call());
    await bench.createTopic("retried");
    await bench.subscribe("retried", "q");
    await remove();
    await drop();
    expect(await bench.describeTopic("retried")).toMatchObject({ subscriptionCount: 1 });
  });

  test("a FIFO topic can narrow its deduplication scope on its own, but cannot widen it", async () => {
    await bench.createTopic("scope.fifo");
    await expect(bench.setTopic("scope.fifo", { partitions: 2 })).rejects.toThrow("messageGroup");
    const fifo = { deduplicationScope: "messageGroup", contentBasedDeduplication: true } as const;
    await bench.setTopic("scope.fifo", fifo);
    expect((await bench.describeTopic("scope.fifo")).attributes).toEqual({ fifo, partitions: 1 });
    const widened = bench.setTopic("scope.fifo", { deduplicationScope: "topic" });
    await expect(widened).rejects.toThrow("cannot be changed back");
  });

  test("a stored attribute is replaced only if it has the expected value", async () => {
    await bench.createTopic("texts");
    const replace = (from: string, to: string) =>
      bench.run((api) => api.replaceTopicText(context(), "texts", { name: "Policy", from, to }));
    expect([await replace("", "a"), await replace("", "b"), await replace("a", "")]).toEqual([
      true,
      false,
      true,
    ]);
    expect((await bench.describeTopic("texts")).extra).toEqual({});
  });

  test.each<[string, TopicChanges, string]>([
    ["a#b", {}, "INVALID_ARGUMENT"],
    ["standard", { contentBasedDeduplication: true }, "INVALID_ATTRIBUTE"],
    ["wide.fifo", { partitions: 2 }, "INVALID_ATTRIBUTE"],
    ["large", { extra: { Policy: "x".repeat(25_000) } }, "INVALID_ATTRIBUTE"],
    [
      "tagged",
      { tags: Object.fromEntries(numbered("t", 51).map((key) => [key, ""])) },
      "LIMIT_REACHED",
    ],
  ])("the invalid topic %s is refused and not stored", async (name, changes, code) => {
    await expect(bench.createTopic(name, changes)).rejects.toMatchObject({ code });
    await expect(bench.describeTopic(name)).rejects.toMatchObject({ code: "TOPIC_NOT_FOUND" });
  });
});

describe("subscriptions", () => {
  test("concurrent subscribes of one queue get the same subscription", async () => {
    await bench.createTopic("concurrent");
    const results = await Promise.all(
      numbered("", 6).map(() => bench.subscribe("concurrent", "q")),
    );
    expect(new Set(results.map(({ subscription }) => subscription.id)).size).toBe(1);
    expect(results.filter(({ created }) => created)).toHaveLength(1);
  });

  test("concurrent changes of different settings all take effect", async () => {
    await bench.createTopic("merged");
    const changes = [{ isRaw: false }, { filter: '{"a":[1]}' }, { deadLetterQueue: "dead" }];
    await Promise.all(changes.map((each) => bench.subscribe("merged", "q", each)));
    const [subscription] = (await bench.describeTopic("merged")).subscriptions;
    for (const each of changes) expect(subscription).toMatchObject(each);
  });

  test.each<[Partial<SubscribeOptions>, string, string]>([
    [{ ifDifferent: "fail", isRaw: false }, "SUBSCRIPTION_EXISTS", "isRaw"],
    [{ filterScope: "attributes" }, "INVALID_ARGUMENT", "filter"],
    [{ filter: "{" }, "INVALID_ARGUMENT", "filter"],
    [{ queue: "q.fifo" }, "INVALID_ARGUMENT", "queue"],
    [{ queue: "#checked" }, "INVALID_QUEUE_NAME", "queue"],
    [{ deadLetterQueue: "dead.fifo" }, "INVALID_ARGUMENT", "deadLetterQueue"],
  ])("subscribing with %j fails with %s", async (options, code, attribute) => {
    await bench.createTopic("checked");
    await bench.subscribe("checked", "q", { filter: '{"a":{"b":[1]}}', filterScope: "body" });
    const refused = bench.subscribe("checked", "q", options);
    await expect(refused).rejects.toMatchObject({ code, details: { attribute } });
  });

  test("a queue is trusted only if a key that named it could send to it", async () => {
    await bench.createTopic("trust");
    const stored = async (allowed: string, deadLetterQueue: string) => {
      const rights = {
        maySendTo: (queue: string) => queue === allowed,
        checkChange: () => undefined,
      };
      await bench.subscribe("trust", "q", { rights, deadLetterQueue });
      const found = bench.metadata.subscriptions.topic("trust")?.subscriptions[0];
      return [found?.isQueueTrusted, found?.isDeadLetterTrusted];
    };
    expect(await stored("dead", "dead")).toEqual([false, true]);
    expect(await stored("q", "dead")).toEqual([true, true]);
    expect(await stored("dead", "other")).toEqual([true, false]);
  });

  test("lists continue after a topic and a queue, and omit hidden topics", async () => {
    for (const topic of ["p2", "p1", "p3"]) {
      await bench.createTopic(topic);
      for (const queue of ["z", "y"]) await bench.subscribe(topic, queue);
    }
    const list = async (queue?: string) => {
      const isVisible = (topic: string) => topic !== "p2";
      const page = { queue, after: { topic: "p1", queue: "y" }, limit: 2, isVisible };
      const found = await bench.run((api) => api.listSubscriptions(context(), page));
      return found.map((each) => `${each.topic} ${each.queue}`);
    };
    expect(await list()).toEqual(["p1 z", "p3 y"]);
    expect(await list("y")).toEqual(["p3 y"]);
  });
});

test("lists and descriptions cover every topic once if the topics need several batches", async () => {
  const names = Array.from({ length: ITEMS_PER_BATCH + 2 }, (_, at) => `many-${1_000 + at}`);
  await bench.create("of-many");
  await Promise.all(names.map((name) => bench.createTopic(name)));
  await Promise.all(names.map((name) => bench.subscribe(name, "of-many")));
  const query = { prefix: "many-", after: "", limit: 1_000, withStats: true };
  const topics = await bench.run((api) => api.listTopics(context(), query));
  expect(topics.map(({ name, stats }) => stats && name)).toEqual(names);
  expect((await bench.describe("of-many")).topics?.subscriptions).toBe(names.length);
});
