/** Tests counting, redriving and purging dead letters, by a name, by its explicit forms and by a selection. */
import { expect, test } from "vitest";
import { deadLetter, startJobCluster, textsIn } from "../../test/job-cluster.ts";

const SHARED = { attempts: 1, deadLetter: { queue: "other" } };
const NAMED = { deadLetter: { queue: "other", maximumReceives: 1 } };

test("one dead letter, or all of them, are redriven by the name of their queue", async () => {
  const cluster = await startJobCluster({ attempts: 1 });
  const { kq, client, queue } = cluster;
  const [id = ""] = await deadLetter(cluster, "q", ["a", "b", "c"]);
  expect(await queue.redrive(id)).toBe("redriven");
  expect(await queue.receive({ waitMs: 5_000 })).toMatchObject([{ id, attempt: 1 }]);
  const { taskId } = await client.redrive("q");
  await kq.until(async () => (await client.listRedrives("q"))[0]?.status === "completed");
  expect(await client.listRedrives("q")).toMatchObject([{ taskId, moved: 2 }]);
});

test("a redrive is cancelled by the name of its queue", async () => {
  const cluster = await startJobCluster({ attempts: 1 });
  const { client } = cluster;
  await deadLetter(cluster, "q", [..."abcdef"]);
  const { taskId } = await client.redrive("q", { messagesPerSecond: 1 });
  await client.cancelRedrive("q", taskId);
  expect(await client.listRedrives("q")).toMatchObject([{ taskId, status: "cancelled" }]);
});

test("a dead-letter queue can be redriven by its own name, but live messages cannot be sent elsewhere", async () => {
  const cluster = await startJobCluster({ attempts: 0 });
  const { kq, client } = cluster;
  await expect(client.redrive("q", { destination: "other" })).rejects.toThrow("no dead letters");
  await client.setQueueAttributes("q", SHARED);
  await deadLetter(cluster, "q", ["a"]);
  const { taskId } = await client.redrive("other");
  await kq.until(async () => (await textsIn(client, "q")).includes("a"));
  expect(await client.listRedrives("other")).toMatchObject([{ taskId }]);
});

test("a redrive of an empty dead-letter queue does not affect the next one", async () => {
  const cluster = await startJobCluster(NAMED);
  const { kq, client } = cluster;
  await client.redrive("other");
  await deadLetter(cluster, "q", ["a"]);
  const { taskId } = await client.redrive("other");
  await kq.advance("5s");
  expect(await textsIn(client, "q")).toEqual(["a"]);
  expect(await client.listRedrives("other")).toMatchObject([{ taskId, moved: 1 }, { moved: 0 }]);
});

test("the redrive of a dead-letter queue is cancelled by the name of that queue", async () => {
  const cluster = await startJobCluster(NAMED);
  const { client } = cluster;
  await deadLetter(cluster, "q", [..."abcdef"]);
  const { taskId } = await client.redrive("other", { messagesPerSecond: 1 });
  await client.cancelRedrive("other", taskId);
  expect(await client.listRedrives("other")).toMatchObject([{ taskId, status: "cancelled" }]);
});

test("the dead-letter queue of a subscription is redriven by its own name", async () => {
  const { kq, client } = await startJobCluster({ maximumMessageBytes: 1_024 });
  const body = "x".repeat(2_000);
  await client.createTopic("events");
  await client.topic("events").subscribe("q", { deadLetterQueue: "other" });
  await client.topic("events").publish(body);
  await kq.until(async () => (await textsIn(client, "other")).length === 1);
  await client.setQueueAttributes("q", { maximumMessageBytes: 4_096 });
  await client.redrive("other");
  await kq.advance("5s");
  expect(await client.listRedrives("other")).toMatchObject([{ status: "completed", moved: 1 }]);
});

test("a redrive of a queue that cannot have dead letters moves nothing", async () => {
  const { kq, client, queue } = await startJobCluster({ attempts: 0 });
  await queue.send("live");
  await client.redrive("q");
  await kq.advance("5s");
  expect(await textsIn(client, "q")).toEqual(["live"]);
});

test.each([24, 25])(
  "the name of a store with %i chosen attempts means its own dead letters",
  async (attempts) => {
    const cluster = await startJobCluster(NAMED);
    const { kq, client } = cluster;
    await client.setQueueAttributes("other", { attempts });
    await deadLetter(cluster, "q", ["a"]);
    await client.redrive("other");
    await kq.advance("5s");
    expect(await textsIn(client, "other")).toEqual(["a"]);
  },
);

test("a selection leaves out the letters that arrive after the count, and ignores a forged source", async () => {
  const cluster = await startJobCluster(NAMED);
  const { client } = cluster;
  const other = client.queue("other");
  await other.send({ body: "live", attributes: { DeadLetterSource: "q" } });
  await deadLetter(cluster, "q", ["counted"]);
  const { selection = "", ...counts } = await client.describeDeadLetters("q");
  expect(counts).toEqual({
    count: 1,
    sources: [{ store: "other", kind: "queue", source: "q", count: 1 }],
    otherMessages: 1,
    elsewhere: [],
  });
  await deadLetter(cluster, "q", ["late"]);
  const { messages } = await client.peekMessages(selection);
  expect(messages).toMatchObject([{ text: "counted", isDeadLetter: true }]);
  expect(await client.purgeDeadLetters(selection)).toEqual({ deleted: 1 });
  expect(await other.receive({ maxMessages: 10 })).toMatchObject([
    { text: "live", deadLetterSource: undefined },
    { text: "late", deadLetterSource: "q" },
  ]);
});

test("a store is purged only by its explicit form, and the purge reports a letter in flight", async () => {
  const cluster = await startJobCluster(NAMED);
  const { client } = cluster;
  await deadLetter(cluster, "q", ["a", "b"]);
  await client.queue("other").receive({ maxMessages: 1 });
  await expect(client.purgeDeadLetters("other")).rejects.toMatchObject({
    details: { reason: "ambiguous-name" },
  });
  expect(await client.purgeDeadLetters({ store: "other" })).toEqual({
    deleted: 1,
    left: [{ reason: "in_flight", count: 1 }],
  });
});

test("a redrive is still listed after it has emptied a queue that nothing uses as a store any more", async () => {
  const cluster = await startJobCluster(NAMED);
  const { kq, client } = cluster;
  await deadLetter(cluster, "q", ["a"]);
  await client.deleteQueue("q");
  await client.createQueue("rescue");
  const { taskId } = await client.redrive("other", { destination: "rescue" });
  await kq.advance("5s");
  expect(await client.listRedrives("other")).toMatchObject([{ taskId, moved: 1 }]);
});

test.each([
  [{}],
  [{ queue: "q" }],
  [{ source: "q", stroe: "other" }],
  [{ source: "q", token: "t" }],
])("the target %j is refused", async (target) => {
  const { client } = await startJobCluster();
  const purged = Reflect.apply(client.purgeDeadLetters, client, [target]);
  await expect(purged).rejects.toMatchObject({ code: "INVALID_ARGUMENT" });
});

test("purging dead letters keeps the queue's live messages", async () => {
  const cluster = await startJobCluster({ attempts: 1 });
  const { client, queue } = cluster;
  await deadLetter(cluster, "q", ["a", "b"]);
  await queue.send("live");
  expect(await client.purgeDeadLetters("q")).toEqual({ deleted: 2 });
  expect(await client.purgeDeadLetters("q")).toEqual({ deleted: 0 });
  expect(await textsIn(client, "q")).toEqual(["live"]);
  await client.createQueue("endless", { attributes: { attempts: 0 } });
  await expect(client.purgeDeadLetters("endless")).rejects.toThrow("no dead letters");
});

test("the dead letters that remain after attempts is turned off can be redriven and purged", async () => {
  const cluster = await startJobCluster({ attempts: 1 });
  const { kq, client } = cluster;
  await deadLetter(cluster, "q", ["a"]);
  await client.setQueueAttributes("q", { attempts: null });
  expect(await client.purgeDeadLetters("q")).toEqual({ deleted: 1 });
  await client.setQueueAttributes("q", { attempts: 1 });
  await deadLetter(cluster, "q", ["b"]);
  await client.setQueueAttributes("q", { attempts: null });
  await client.redrive("q");
  await kq.until(async () => (await textsIn(client, "q")).includes("b"), "1m");
});

test("purging more than a page of dead letters keeps the other messages of a shared dead-letter queue", async () => {
  const cluster = await startJobCluster();
  const { client } = cluster;
  await client.setQueueAttributes("q", SHARED);
  await client.createQueue("second", { attributes: SHARED });
  await client.queue("other").send("live");
  await deadLetter(cluster, "second", ["of second"]);
  for (const count of [1_000, 1]) await deadLetter(cluster, "q", Array(count).fill("of q"));
  expect(await client.purgeDeadLetters("q")).toEqual({ deleted: 1_001 });
  expect(await textsIn(client, "other")).toEqual(["live", "of second"]);
});

test("ensureQueue is idempotent for attempts with a named dead-letter queue", async () => {
  const { client } = await startJobCluster({ attempts: 3 });
  for (const attempts of [3, 4]) {
    const attributes = { ...SHARED, attempts };
    await client.ensureQueue("q", { attributes });
    expect((await client.ensureQueue("q", { attributes })).changed).toEqual([]);
    const { deadLetter: policy } = (await client.describeQueue("q")).attributes;
    expect(policy).toEqual({ queue: "other", maximumReceives: attempts });
  }
});
