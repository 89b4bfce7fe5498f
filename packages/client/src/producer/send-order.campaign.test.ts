/** Tests that a batch does not overtake a retried one with which it shares a slot or a key. */
import { KQueueyError } from "@kqueuey/contract";
import { describe, expect, onTestFinished, test } from "vitest";
import { createClient } from "../client.ts";
import { createTestCluster } from "../testing/index.ts";

/** Returns a queue whose batches have one message, and whose first request fails. */
async function start(code: "THROTTLED" | "QUEUE_FULL") {
  let sends = 0;
  const { endpoints, transport } = createTestCluster({
    intercept: ({ method }) =>
      method === "send" && sends++ === 0 ? new KQueueyError(code, "refused") : "answer",
  });
  const client = createClient({ endpoints, transport, batch: { maxMessages: 1 } });
  onTestFinished(() => client.close());
  await client.createQueue("q");
  return client.queue("q");
}

describe.for([
  { name: "slot", shared: { slot: "s" }, text: "new" },
  { name: "key", shared: { key: "k" }, text: "old" },
])("batches that share a $name", ({ shared, text }) => {
  const messages = ["old", "new"].map((body) => ({ body, ...shared }));

  test("concurrent sends keep their order when the first is retried", async () => {
    const queue = await start("THROTTLED");
    await Promise.all(messages.map((message) => queue.send(message)));
    expect(await queue.receive({ maxMessages: 10 })).toMatchObject([{ text }]);
  });

  test("the chunks of sendBatch keep their order when the first is retried", async () => {
    const queue = await start("THROTTLED");
    await queue.sendBatch(messages);
    expect(await queue.receive({ maxMessages: 10 })).toMatchObject([{ text }]);
  });

  test("sendBatch does not send a chunk whose predecessor has failed", async () => {
    const queue = await start("QUEUE_FULL");
    await expect(queue.sendBatch(messages)).rejects.toMatchObject({
      details: { sent: 0, firstFailed: 0 },
    });
  });
});
