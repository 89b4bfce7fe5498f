/** Tests batch keys through the client and a cluster in virtual time. */
import { expect, onTestFinished, test } from "vitest";
import type { NewMessage } from "../api/new-message.ts";
import { startTestCluster } from "../testing/start-test-cluster.ts";

const messagesOf = (count: number, options: (at: number) => object = () => ({})) =>
  Array.from({ length: count }, (_, at) => ({
    body: `m${at}`,
    groupId: `g${at % 7}`,
    ...options(at),
  }));

async function setUp(kind: string, name: string, partitions = 1, nodes = 1) {
  const kq = await startTestCluster({ nodes });
  onTestFinished(() => kq.stop());
  const client = kq.client();
  const scope =
    name.endsWith(".fifo") &&
    ({ deduplicationScope: "messageGroup", contentBasedDeduplication: false } as const);
  const partition = (count: number) =>
    kind === "topic"
      ? client.updateTopic(name, { attributes: { partitions: count } })
      : client.ensureQueue(name, { attributes: { partitions: count } });
  await client.ensureQueue(name, { attributes: { partitions, ...(scope && { fifo: scope }) } });
  if (kind === "topic") {
    await client.createTopic(name, { attributes: { partitions, ...scope } });
    await client.topic(name).subscribe(name);
  }
  const createdAt = kq.now();
  const send = (messages: readonly NewMessage[], id = "first") => {
    const options = { batchKey: { id, createdAt }, ids: true, failures: "return" } as const;
    return kind === "topic"
      ? client.topic(name).publishBatch(messages, options)
      : client.queue(name).sendBatch(messages, options);
  };
  const drain = async (): Promise<number> => {
    const received = await client.queue(name).receive({ maxMessages: 1_000 });
    await Promise.all(received.map((message) => message.ack()));
    return received.length === 0 ? 0 : received.length + (await drain());
  };
  return { kq, client, send, drain, partition };
}

const TARGETS = [
  ["queue", "q", 1],
  ["queue", "q", 2],
  ["queue", "q.fifo", 1],
  ["queue", "q.fifo", 2],
  ["topic", "t", 2],
  ["topic", "t.fifo", 1],
  ["topic", "t.fifo", 2],
] as const;

test.each(TARGETS)(
  "%s %s with %i partitions recognises a batch after repartitioning and 22 hours, and refuses it after 23",
  async (kind, name, partitions) => {
    const { kq, send, drain, partition } = await setUp(kind, name, partitions);
    const early = await send(messagesOf(3));
    await partition(3);
    // A sealed FIFO partition keeps three of the groups, so its record lists every message.
    const late = await send(messagesOf(300), "second");
    expect(await drain()).toBe(303);
    await kq.advance("22h");
    expect(await send(messagesOf(3))).toEqual(early);
    expect(await send(messagesOf(300), "second")).toEqual(late);
    await kq.advance("61m");
    await expect(send(messagesOf(3))).rejects.toMatchObject({
      details: { reason: "batch-expired" },
    });
    expect(await drain()).toBe(0);
  },
);

test.each([
  ["bare bodies", "q", ["a", "b"], 2],
  ["slots", "q", messagesOf(300, (at) => ({ slot: `s${at % 100}` })), 100],
  ["some keys", "q", messagesOf(20, (at) => (at < 10 ? { key: `k${at % 5}` } : {})), 15],
  ["FIFO duplicates", "q.fifo", messagesOf(1_000, (at) => ({ key: `k${at % 70}` })), 70],
])("a new leader recognises a batch with %s after an hour", async (_, name, messages, count) => {
  const { kq, send, drain } = await setUp("queue", name, 2, 3);
  await send(messages);
  expect(await drain()).toBe(count);
  await kq.advance("1h");
  await kq.killLeader();
  expect(await send(messages)).toMatchObject({ sent: messages.length });
  expect(await drain()).toBe(0);
});

test.each(TARGETS)(
  "%s %s with %i partitions stores no part of an invalid batch, and refuses a shorter form of a stored one",
  async (kind, name, partitions) => {
    const { client, send, drain } = await setUp(kind, name, partitions);
    await client.ensureQueue(name, { attributes: { maximumMessageBytes: 1_024 } });
    const ofBroker = kind === "topic" ? { keepResultMs: 60_000 } : { body: "x".repeat(2_000) };
    for (const invalid of [{ body: "" }, { attributes: { "a b": "c" } }, ofBroker]) {
      const { failures } = await send(messagesOf(3, (at) => (at === 1 ? invalid : {})));
      expect(failures.map(({ error }) => error.code === "CANCELLED")).toEqual([true, false, true]);
    }
    await send(messagesOf(20));
    await expect(send(messagesOf(10))).rejects.toMatchObject({
      details: { reason: "batch-changed" },
    });
    expect(await drain()).toBe(20);
  },
);

test("a stored batch is confirmed again after its queue has lowered the size limit", async () => {
  const { kq, client, send, drain } = await setUp("queue", "q.fifo", 2);
  const messages = messagesOf(9, (at) => ({ body: "x".repeat(1 + 200 * at) }));
  await send(messages);
  await client.ensureQueue("q.fifo", { attributes: { maximumMessageBytes: 1_024 } });
  await kq.advance("1h");
  expect(await send(messages)).toMatchObject({ sent: 9 });
  expect(await drain()).toBe(9);
});

test("a FIFO topic calls a batch with over 10,000 copies too large only if it has not stored it", async () => {
  const { client, send } = await setUp("topic", "t.fifo", 2);
  await send(messagesOf(1_000));
  for (let at = 0; at < 10; at++) {
    await client.ensureQueue(`q${at}.fifo`);
    await client.topic("t.fifo").subscribe(`q${at}.fifo`);
  }
  await expect(send(messagesOf(1_000))).rejects.toMatchObject({
    details: { reason: "batch-changed" },
  });
  await expect(send(messagesOf(1_000), "new")).rejects.toMatchObject({ code: "BATCH_TOO_LARGE" });
});

test("the client refuses a malformed batch key and a batch that needs two requests", async () => {
  const { send } = await setUp("queue", "q");
  await expect(send(["a"], "a b")).rejects.toMatchObject({ code: "INVALID_ARGUMENT" });
  await expect(send(messagesOf(1_001))).rejects.toMatchObject({ code: "BATCH_TOO_LARGE" });
});
