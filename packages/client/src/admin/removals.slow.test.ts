/** Tests that the description of a destructive action counts what the action then removes. */
import { create } from "@bufbuild/protobuf";
import { DescribeQueueResponseSchema, KQueueyError } from "@kqueuey/contract";
import { expect, test } from "vitest";
import { deadLetter, startJobCluster, textsIn } from "../../test/job-cluster.ts";
import type { NewQueueAttributes } from "../index.ts";
import { readerOf } from "./admin-reader.ts";
import {
  describeRemoval,
  describeRetentionChange,
  mayDropBacklog,
  type Removal,
} from "./removals.ts";

const DELETE = { kind: "deleteQueue", queue: "q" } as const;
const PURGE = { kind: "purgeQueue", queue: "q" } as const;
const UNSUBSCRIBE = { kind: "unsubscribe", topic: "events", queue: "q" } as const;

async function start(attributes: NewQueueAttributes = {}) {
  const cluster = await startJobCluster(attributes);
  const reader = readerOf(cluster.client, new AbortController().signal);
  return { ...cluster, reader, describe: (removal: Removal) => describeRemoval(reader, removal) };
}

/** The queue `q` is full with one message, and five copies wait for it in the topic `events`. */
async function startWithBacklog() {
  const cluster = await start({ maxMessages: 1 });
  const topic = cluster.client.topic("events");
  await topic.subscribe("q");
  for (const body of "abcdef") await topic.publish(body);
  return { ...cluster, topic };
}

test.each([{}, { attempts: null }, { deadLetter: { queue: "other", maximumReceives: 1 } }])(
  "after the change %j, a deletion counts dead letters and schedules",
  async (change) => {
    const cluster = await start({ attempts: 1 });
    const { client, queue, describe } = cluster;
    await deadLetter(cluster, "q", ["a", "b"]);
    await queue.putSchedule("nightly", { cron: "0 3 1 1 *", message: "run" });
    await client.setQueueAttributes("q", change);
    expect(await describe(DELETE)).toBe("Deletes 0 messages, 2 dead letters and 1 schedule.");
    expect(await describe(PURGE)).toBe("Deletes 0 messages. Keeps 2 dead letters and 1 schedule.");
  },
);

test("a purge points out running jobs, the history and the dead letters of other queues", async () => {
  const cluster = await start({
    deadLetter: { queue: "other", maximumReceives: 1 },
    historyMs: 60_000,
  });
  const { queue, describe } = cluster;
  await cluster.client.queue("other").send("live");
  await deadLetter(cluster, "q", ["a"]);
  await queue.sendBatch(["b", "c"]);
  await queue.receive({ maxMessages: 1 });
  expect(await describe(PURGE)).toBe(
    "Deletes 2 messages (including 1 in flight) and the history. Keeps 1 dead letter in other.",
  );
  expect(await describe(DELETE)).toContain(
    "Keeps 1 dead letter in other, which can then be redriven only to a destination.",
  );
  expect(await describe({ ...PURGE, queue: "other" })).toBe(
    "Deletes 2 messages (including 1 dead letter of other queues).",
  );
});

test("waiting copies outlive their topic, and arrive as the description says", async () => {
  const { kq, client, queue, describe } = await startWithBacklog();
  const text = "Deletes 1 subscription. 5 waiting copies will still be delivered.";
  expect(await describe(UNSUBSCRIBE)).toBe(text);
  expect(await describe({ kind: "deleteTopic", topic: "events" })).toBe(text);
  expect(await describe({ ...UNSUBSCRIBE, kind: "discard" })).toBe("Deletes 5 waiting copies.");
  await client.deleteTopic("events");
  await client.setQueueAttributes(queue.name, { maxMessages: null });
  await kq.until(async () => (await textsIn(client, "q")).length === 6, "1m");
});

test("the copies for an unavailable queue may be dropped unless the subscription keeps them, but never those for a full one", () => {
  const states = ["ok", "full", "unavailable", "missing"];
  expect(states.map((state) => mayDropBacklog({ state }))).toEqual([false, false, true, true]);
  expect(states.map((state) => mayDropBacklog({ state, keepsCopies: true }))).toEqual([
    false,
    false,
    false,
    true,
  ]);
});

test("waiting copies outlive their queue, until its subscription ends", async () => {
  const { kq, client, describe } = await startWithBacklog();
  expect(await describe(DELETE)).toMatch(
    /^Deletes 1 message\. Breaks 1 subscription: .* Keeps 5 waiting copies\.$/,
  );
  await client.deleteQueue("q");
  await kq.advance("5s");
  expect(await describe(UNSUBSCRIBE)).toBe("Deletes 1 subscription and 5 waiting copies.");
});

test.each(["unsubscription", "deletion of the topic"])(
  "after the %s, deleting the queue deletes its waiting copies",
  async (ending) => {
    const { client, topic, describe } = await startWithBacklog();
    await (ending === "unsubscription" ? topic.unsubscribe("q") : client.deleteTopic("events"));
    expect(await describe(DELETE)).toBe("Deletes 1 message and 5 waiting copies.");
  },
);

test("the copies in an unavailable topic are an unknown number, and never none", async () => {
  const { reader } = await startWithBacklog();
  const describeTopic = () => reader.describeTopic({ topic: "events", omitCounts: true });
  expect(await describeRemoval({ ...reader, describeTopic }, DELETE)).toContain(
    "Deletes 1 message and an unknown number of waiting copies.",
  );
});

test("a shorter retention counts the messages that it then deletes", async () => {
  const { kq, client, queue, reader } = await start({ retentionMs: 4 * 86_400_000 });
  await queue.sendBatch(Array(120).fill("old"));
  await kq.advance("7m");
  await queue.send("new");
  const describe = (minutes: number) => describeRetentionChange(reader, "q", minutes * 60_000);
  for (const harmless of [0, 8, 10_000]) expect(await describe(harmless)).toBeUndefined();
  expect(await describe(4)).toBe(
    "A retention of 4m deletes up to 120 messages at once, out of 121 in q.",
  );
  const peekMessages = () => Promise.reject(new KQueueyError("ACCESS_DENIED", "no right"));
  expect(await describeRetentionChange({ ...reader, peekMessages }, "q", 240_000)).toContain(
    "up to 121 messages",
  );
  await client.setQueueAttributes("q", { retentionMs: 240_000 });
  await kq.advance("3s");
  expect(await textsIn(client, "q")).toEqual(["new"]);
});

test("a longer retention of a managed queue counts the dead letters that its inherited period has spared", async () => {
  const dayMs = 86_400_000;
  const cluster = await start({ attempts: 1 });
  const { kq, client, reader } = cluster;
  await deadLetter(cluster, "q", ["old"]);
  await client.setQueueAttributes("q", { retentionMs: 4 * dayMs });
  await deadLetter(cluster, "q", ["new"]);
  await kq.advance(21 * dayMs);
  expect(await textsIn(client, "q.dead")).toEqual(["old"]);
  const describe = (days: number) => describeRetentionChange(reader, "q.dead", days * dayMs);
  for (const harmless of [0, 14, 30]) expect(await describe(harmless)).toBeUndefined();
  expect(await describe(20)).toContain("deletes up to 1 dead letter at once");
  await client.setQueueAttributes("q.dead", { retentionMs: 20 * dayMs });
  await kq.advance("3s");
  expect(await textsIn(client, "q.dead")).toEqual([]);
});

test("a shorter retention of an owner counts and deletes no dead letter, which expires after its earlier period", async () => {
  const dayMs = 86_400_000;
  const cluster = await start({ attempts: 1, retentionMs: 30 * dayMs });
  const { kq, client, reader } = cluster;
  await deadLetter(cluster, "q", ["old"]);
  await kq.advance(21 * dayMs);
  expect(await describeRetentionChange(reader, "q", 7 * dayMs)).toBeUndefined();
  await client.setQueueAttributes("q", { retentionMs: 7 * dayMs });
  await kq.advance(8 * dayMs);
  expect(await describeRetentionChange(reader, "q.dead", 20 * dayMs)).toContain("1 dead letter");
  await kq.advance(2 * dayMs);
  expect(await textsIn(client, "q.dead")).toEqual([]);
});

test("a count that is refused or unavailable does not prevent the action, but a missing queue does", async () => {
  const { reader, describe } = await startWithBacklog();
  for (const code of ["ACCESS_DENIED", "UNAVAILABLE"] as const) {
    const describeTopic = () => Promise.reject(new KQueueyError(code, "not now"));
    expect(await describeRemoval({ ...reader, describeTopic }, UNSUBSCRIBE)).toContain(
      "could not be counted",
    );
  }
  await expect(describe({ ...DELETE, queue: "absent" })).rejects.toMatchObject({
    code: "QUEUE_NOT_FOUND",
  });
});

test("a deletion counts the messages in transit that may be its dead letters", async () => {
  const cluster = await start({ attempts: 1 });
  const { reader } = cluster;
  await deadLetter(cluster, "q", ["a"]);
  const { inTransit } = create(DescribeQueueResponseSchema, { inTransit: { count: 2 } });
  const describeQueue: typeof reader.describeQueue = async (request) => ({
    ...(await reader.describeQueue(request)),
    inTransit,
  });
  expect(await describeRemoval({ ...reader, describeQueue }, DELETE)).toBe(
    "Deletes 0 messages and up to 3 dead letters.",
  );
});
