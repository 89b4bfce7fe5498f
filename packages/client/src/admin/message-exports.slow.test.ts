/** Tests reading and removing messages without receives, in a cluster whose nodes forward calls to each other. */
import { expect, onTestFinished, test } from "vitest";
import { startTestCluster } from "../testing/index.ts";

async function setUp() {
  const cluster = await startTestCluster({ nodes: 3 });
  onTestFinished(() => cluster.stop());
  const client = cluster.client();
  await client.createQueue("q", { attributes: { historyMs: 60_000, attempts: 1 } });
  const exported = async (name = "q") => (await client.exportMessages(name)).messages;
  const handles = async () => (await exported()).map(({ handle }) => handle);
  return { client, queue: client.queue("q"), exported, handles };
}

test("a removed message ends as moved, and its key stays in use", async () => {
  const { client, queue, handles } = await setUp();
  await queue.send({ body: "a", key: "k" });
  await client.removeMessages("q", await handles());
  expect(await queue.send({ body: "a", key: "k" })).toMatchObject({ duplicate: true });
  const { messages } = await client.peekMessages("q", { state: "finished" });
  expect(messages.map(({ finished }) => finished?.outcome)).toEqual(["moved"]);
});

test("a removal spares a message in flight, a replacement and the messages of other queues", async () => {
  const { client, queue, exported, handles } = await setUp();
  await queue.sendBatch(["runs", { body: "old", slot: "s" }]);
  const earlier = await handles();
  await queue.receive();
  await queue.send({ body: "new", slot: "s" });
  await client.removeMessages("q", earlier);
  await client.createQueue("other");
  await client.removeMessages("other", await handles());
  expect((await exported()).map(({ obstacle }) => obstacle)).toEqual(["in_flight", undefined]);
});

test("a dead letter and a message that waits for its slot are exported with their options", async () => {
  const { queue, exported } = await setUp();
  const options = { slot: "s", ttlMs: 50_000, keepResultMs: 7_000 };
  await queue.send({ body: "first", ...options });
  const [first] = await queue.receive();
  await queue.send({ body: "second", ...options });
  expect((await exported())[1]).toMatchObject({ obstacle: "slot", message: options });
  await first?.release();
  expect(await exported("q.dead")).toMatchObject([{ obstacle: undefined, message: options }]);
});

test("malformed cursors and handles are rejected", async () => {
  const { client } = await setUp();
  for (const text of ["x", "1.2.3", "999999.0", `1.1.1.${2 ** 48}`]) {
    await expect(client.exportMessages("q", { after: text })).rejects.toThrow("is invalid");
    await expect(client.removeMessages("q", [text])).rejects.toThrow("is invalid");
  }
});
