/** Regression tests for answers that must not depend on the Raft groups of two queues. */
import { describe, expect, test } from "vitest";
import { startJobCluster } from "./job-cluster.ts";

const deadLetter = { queue: "other", maximumReceives: 1 };

describe.each([1, 3])("on %i nodes", (nodes) => {
  test("a FIFO follow-up message keeps its deduplication id", async () => {
    const { client, queue } = await startJobCluster({}, { nodes });
    await client.ensureQueue("next.fifo");
    await queue.send("first");
    const send = [{ queue: "next.fifo", message: { body: "second", groupId: "a", key: "k" } }];
    for (const message of await queue.receive()) await queue.complete(message, { send });
    const [followUp] = await client.queue("next.fifo").receive();
    expect(followUp?.deduplicationId).toBe("k");
  });

  test("an explanation tells an acknowledgement from an expiry in the dead-letter queue", async () => {
    const { kq, client, queue } = await startJobCluster({ deadLetter }, { nodes });
    await client.setQueueAttributes("other", { retentionMs: 60_000 });
    await queue.sendBatch(["done", "failed"]);
    const [done, failed] = await queue.receive({ maxMessages: 2 });
    await done?.ack();
    await failed?.release();
    await queue.receive();
    const explain = (id = "") => client.explainMessage("q", id);
    expect((await explain(failed?.id)).reason).toBe("dead_letter");
    await kq.advance("65s");
    expect((await explain(done?.id)).text).toMatch(/^gone: it was acknowledged/);
    expect((await explain(failed?.id)).text).toMatch(/^gone: it expired/);
  });
});

test("the age of a queue includes an old dead letter that arrived after a newer message", async () => {
  const { kq, client, queue } = await startJobCluster({ deadLetter });
  await queue.send("old");
  await queue.receive({ visibilityTimeoutMs: 10_000 });
  await kq.advance("9s");
  await client.queue("other").send("new");
  await kq.advance("2s");
  await queue.receive();
  const { queues } = await client.listQueueStats({ queues: ["other"] });
  expect(queues[0]?.oldestMs).toBeGreaterThanOrEqual(11_000);
});
