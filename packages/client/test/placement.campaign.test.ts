/** Regression tests for answers that must not depend on the Raft groups of two queues. */

import { describe, expect, test } from "vitest";
import { moveTasksOf } from "../src/admin/move-tasks.ts";
import { startJobCluster } from "./job-cluster.ts";

const deadLetter = { queue: "other", maximumReceives: 1 };

describe.each([1, 3])("on %i nodes", (nodes) => {
  test("a FIFO follow-up message keeps its deduplication id and has a status", async () => {
    const { client, queue } = await startJobCluster({}, { nodes });
    await client.ensureQueue("next.fifo");
    await queue.send("first");
    const send = [{ queue: "next.fifo", message: { body: "second", groupId: "a", key: "k" } }];
    for (const message of await queue.receive()) await queue.complete(message, { send });
    const [followUp] = await client.queue("next.fifo").receive();
    expect(followUp?.deduplicationId).toBe("k");
    expect((await client.queue("next.fifo").result(followUp?.id ?? "")).status).toBe("running");
  });

  test("a redrive to several sources waits at the first message for a full one", async () => {
    const { kq, client, queue } = await startJobCluster({ deadLetter, maxMessages: 1 }, { nodes });
    await client.ensureQueue("free");
    await client.setQueueAttributes("free", { deadLetter });
    for (const [position, name] of ["free", "q", "free", "q", "free"].entries()) {
      const source = client.queue(name);
      await source.send(`${position}`);
      for (const message of await source.receive()) await message.release();
      await source.receive();
    }
    const { taskId } = await moveTasksOf(client).startMoveTask("other");
    await kq.advance("2s");
    const { messages } = await client.peekMessages("other", { state: "next" });
    expect(messages.map(({ text }) => text)).toEqual(["3", "4"]);
    for (const message of await queue.receive()) await message.ack();
    await kq.advance("1s");
    const tasks = await moveTasksOf(client).listMoveTasks("other");
    expect(tasks).toMatchObject([{ taskId, status: "completed", moved: 5 }]);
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
  const { kq, client, queue } = await startJobCluster({ deadLetter, retentionMs: 60_000 });
  await queue.send("old");
  await queue.receive({ visibilityTimeoutMs: 10_000 });
  await kq.advance("9s");
  await client.queue("other").send("new");
  await kq.advance("2s");
  await queue.receive();
  const { queues } = await client.listQueueStats({ queues: ["other"] });
  expect(queues[0]?.oldestMs).toBeGreaterThanOrEqual(11_000);
});

test("a move task stays listed with its counts after its partitions have been removed", async () => {
  const { kq, client, queue } = await startJobCluster({ partitions: 3 });
  for (let count = 0; count < 6; count++) await queue.send("message");
  await moveTasksOf(client).startMoveTask("q", { destination: "other" });
  await kq.advance("1s");
  const before = await moveTasksOf(client).listMoveTasks("q");
  expect(before).toMatchObject([{ status: "completed", moved: 6, toMove: 6 }]);
  await client.setQueueAttributes("q", { partitions: 1 });
  await kq.advance("320s");
  expect((await client.describeQueue("q")).partitions).toHaveLength(1);
  expect(await moveTasksOf(client).listMoveTasks("q")).toEqual(before);
});

test("the statistics of a partitioned queue name the limit that holds messages back", async () => {
  const { client, queue } = await startJobCluster({ partitions: 2, groupLimit: { inFlight: 1 } });
  await queue.sendBatch(["first", "second"].map((body) => ({ body, groupId: "a" })));
  await queue.receive({ maxMessages: 2 });
  const { queues } = await client.listQueueStats({ queues: ["q"] });
  expect(queues[0]?.limitedBy).toBe("group");
});
