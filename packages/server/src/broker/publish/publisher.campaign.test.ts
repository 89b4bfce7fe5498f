/** Tests the broker's publish call on three nodes, which take turns serving the calls. */
import { encodeUtf8, must } from "@kqueuey/base";
import { METADATA_GROUP } from "@kqueuey/replica";
import { afterEach, expect, test, vi } from "vitest";
import { EngineSpy } from "../../../test/engine-spy.ts";
import { bodiesOf, context, FIFO, message, numbered } from "../../../test/partition-bench.ts";
import { A, B, ONLY_A, PublishBench } from "../../../test/publish-bench.ts";

afterEach(() => vi.restoreAllMocks());

async function open(topic = "t", nodes = 3): Promise<PublishBench> {
  const bench = new PublishBench({ nodes });
  await bench.createTopic(topic);
  await bench.create("q");
  await bench.subscribe(topic, "q");
  return bench;
}

test("each queue gets the messages that match its filter, and a retry after a change stores nothing", async () => {
  const bench = await open();
  await bench.create("body");
  await bench.create("attribute");
  await bench.subscribe("t", "body", ONLY_A);
  await bench.subscribe("t", "attribute", { filter: '{"n":[{"numeric":[">",1]}]}' });
  const batch = [
    message(A),
    message(B, { attributes: [{ name: "n", type: "Number", value: encodeUtf8("2") }] }),
  ];
  const first = await bench.publish("t", batch, "call");
  await bench.subscribe("t", "body", { filter: "" });
  // The number of matches is not stored, so a retry reports that of the current subscriptions.
  expect(await bench.publish("t", batch, "call")).toEqual([first[0], { ...first[1], matched: 3 }]);
  expect(bodiesOf(await bench.drain("q"))).toEqual([A, B]);
  expect(bodiesOf(await bench.drain("body"))).toEqual([A]);
  expect(bodiesOf(await bench.drain("attribute"))).toEqual([B]);
});

test("a node that has not applied a topic, a subscription or a setting catches up", async () => {
  const bench = new PublishBench();
  await bench.createTopic("t.fifo");
  await bench.create("q");
  const node = bench.cluster.follower;
  const view = must(node.engine.replica(METADATA_GROUP), "group 0").machine.subscriptions;
  const needsKey = view.topic("t.fifo");
  await bench.run(
    (broker) => broker.setTopicAttributes(context(), "t.fifo", { contentBasedDeduplication: true }),
    node,
  );
  const unsubscribed = view.topic("t.fifo");
  await bench.subscribe("t.fifo", "q");
  for (const [at, stale] of [undefined, needsKey, unsubscribed].entries()) {
    vi.spyOn(view, "topic").mockReturnValueOnce(stale).mockReturnValueOnce(stale);
    await bench.run(
      (broker) => broker.publish(context(), "t.fifo", [message(`m${at}`, { groupId: "g" })]),
      node,
    );
  }
  expect(bodiesOf(await bench.drain("q"))).toEqual(numbered("m", 3));
});

test("a node with a stale MaximumMessageSize applies the current one, and only to SNS calls", async () => {
  const bench = await open();
  const node = bench.cluster.follower;
  const view = must(node.engine.replica(METADATA_GROUP), "group 0").machine.subscriptions;
  const batch = [message("x".repeat(2_000))];
  const publishAfterSetting = async (MaximumMessageSize: string) => {
    const stale = view.topic("t");
    await bench.setTopic("t", { extra: { MaximumMessageSize } });
    vi.spyOn(view, "topic").mockReturnValueOnce(stale).mockReturnValueOnce(stale);
    return bench.run((broker) => broker.publish(context(), "t", batch, { snsBytes: 2_000 }), node);
  };
  await expect(publishAfterSetting("1999")).rejects.toMatchObject({ code: "MESSAGE_TOO_LARGE" });
  await bench.publish("t", batch);
  await publishAfterSetting("2000");
  expect(await bench.drain("q")).toHaveLength(2);
});

test("a publish reaches neither a deleted topic nor a queue of that name", async () => {
  const bench = await open();
  await bench.run((broker) => broker.deleteTopic(context(), "t"));
  for (const topic of ["t", "q"])
    await expect(bench.publish(topic, [message(A)])).rejects.toMatchObject({
      code: "TOPIC_NOT_FOUND",
    });
});

test("an invalid message fails alone, or fails an all-or-nothing batch before any request", async () => {
  const bench = await open("t", 1);
  const batch = [
    message(A, { delayMs: 2 ** 40 }),
    message(A, { job: { keepResultMs: 1_000 } }),
    message(A, { job: { slot: "s" } }),
    message("x".repeat(1_048_577)),
    message(B),
  ];
  const spy = new EngineSpy(bench.cluster.node.engine);
  const invalid = { code: "INVALID_ARGUMENT" };
  const strict = bench.run((broker) =>
    broker.publish(context(), "t", batch, { isAllOrNothing: true }),
  );
  await expect(strict).rejects.toMatchObject(invalid);
  await expect(
    bench.publish(
      "t",
      numbered("m", 1_001).map((body) => message(body)),
    ),
  ).rejects.toMatchObject(invalid);
  expect(spy.takeKinds()).toBe("");
  expect(await bench.run((broker) => broker.publish(context(), "t", batch))).toMatchObject([
    { error: invalid },
    { error: invalid },
    { error: invalid },
    { error: { code: "MESSAGE_TOO_LARGE" } },
    { ok: true },
  ]);
  expect(bodiesOf(await bench.drain("q"))).toEqual([B]);
});

test.each(["t", "t.fifo"])(
  "a large batch for %s is stored once when its retry sees another fan-out",
  async (topic) => {
    const bench = await open(topic, 1);
    for (const queue of numbered("other", 10)) await bench.subscribe(topic, queue);
    const bodies = numbered("m", 1_000);
    const batch = bodies.map((body) => message(body, { groupId: "g", isKeyOptional: true }));
    const spy = new EngineSpy(bench.cluster.node.engine);
    let parts = 0;
    spy.stub = (request) =>
      request.kind === "command" && "isFirstTry" in request && ++parts === 2
        ? { kind: "outcome", outcome: { kind: "rejected", reason: "queue-full" } }
        : undefined;
    await expect(bench.publish(topic, batch, "call")).rejects.toMatchObject({
      code: "UNAVAILABLE",
    });
    await bench.run((broker) => broker.unsubscribe(context(), topic, { queue: "other0" }));
    const results = await bench.publish(topic, batch, "call");
    expect(new Set(results.map(({ messageId }) => messageId)).size).toBe(1_000);
    expect((await bench.describe("q")).available).toBe(1_000);
    expect(bodiesOf(await bench.receive("q", { maxMessages: 1_000 }))).toEqual(bodies);
  },
);

test("a full backlog throttles a publish", async () => {
  const bench = await open("t", 1);
  new EngineSpy(bench.cluster.node.engine).stub = () => ({
    kind: "outcome",
    outcome: { kind: "rejected", reason: "queue-full" },
  });
  await expect(bench.publish("t", [message(A)])).rejects.toMatchObject({
    code: "THROTTLED",
    details: { reason: "backlog-full" },
  });
});

test.each([1, 3])(
  "a FIFO topic with %i partitions gives a duplicate the original's result",
  async (partitions) => {
    const bench = new PublishBench();
    await bench.createTopic("t.fifo", { partitions, deduplicationScope: "messageGroup" });
    await bench.create("q.fifo", FIFO);
    await bench.subscribe("t.fifo", "q.fifo");
    await expect(bench.publish("t.fifo", [message(A)])).rejects.toThrow("must have a group id");
    await expect(bench.publish("t.fifo", [message(A, { groupId: "g" })])).rejects.toThrow(
      "ContentBasedDeduplication",
    );
    const keyed = (body: string, deduplicationId: string) =>
      message(body, { groupId: "g", deduplicationId });
    const [first] = await bench.publish("t.fifo", [keyed(A, "1")]);
    const [again, second, repeat] = await bench.publish("t.fifo", [
      keyed(B, "1"),
      keyed(B, "2"),
      keyed(A, "2"),
    ]);
    expect([first?.duplicate, second?.duplicate]).toEqual([undefined, undefined]);
    expect([again, repeat]).toEqual([first, second].map((each) => ({ duplicate: true, ...each })));
    expect(first?.sequenceNumber).toMatch(/^\d{20}$/);
    expect(await bench.drain("q.fifo")).toMatchObject([keyed(A, "1"), keyed(B, "2")]);
  },
);
