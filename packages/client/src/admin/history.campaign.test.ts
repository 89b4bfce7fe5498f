/** Tests the history of finished messages through the client. */
import { hostname } from "node:os";
import { expect, test } from "vitest";
import { startJobCluster } from "../../test/job-cluster.ts";
import { QUEUE_KINDS, sleep, startKindOfQueue } from "../../test/queue-kinds.ts";
import type { ClusterClient, PeekedPage, QueueHandle } from "../index.ts";

const HISTORY = { historyMs: 3_600_000 };

async function outcomesIn(client: ClusterClient, queue: string): Promise<string[]> {
  const outcomes: string[] = [];
  for (let after: number | undefined = 0; after !== undefined;) {
    const page: PeekedPage = await client.peekMessages(queue, {
      state: "finished",
      limit: 2,
      after,
    });
    outcomes.push(...page.messages.map(({ text, finished }) => `${text} ${finished?.outcome}`));
    after = page.nextAfter;
  }
  return outcomes;
}

async function acknowledgeOne(queue: QueueHandle): Promise<void> {
  await queue.tombstone(await queue.receive());
}

test.for(QUEUE_KINDS)(
  "a %s queue records a job that was sent before its history began",
  async (kind) => {
    const { kq, client, queue } = await startKindOfQueue(kind, 3);
    const body = "x".repeat(300);
    const { messageId } = await queue.send({ body, key: "k", groupId: "g" });
    await client.setQueueAttributes(queue.name, HISTORY);
    await kq.advance(2_000);
    async function deliverMail({ attempt }: { attempt: number }): Promise<void> {
      if (attempt === 1) throw new Error("refused with password=hunter2");
      await sleep(kq, 3_000);
    }
    const worker = queue.work(deliverMail, { onError: () => undefined });
    await kq.advance(20_000);
    await worker.stop();

    const { record, text } = await client.explainMessage(queue.name, messageId);
    expect(text).toMatch(/^finished: it was acknowledged .* after 2 attempts$/);
    expect(record).toMatchObject({
      id: messageId,
      groupId: "g",
      text: body.slice(0, 256),
      bodyLength: 300,
      finished: {
        outcome: "done",
        waitMs: expect.closeTo(2_000, -3),
        runMs: expect.closeTo(3_000, -3),
        worker: `${hostname()}:${process.pid}`,
      },
      job: { attempts: [{ number: 1, stack: expect.stringContaining("deliverMail") }] },
    });
    expect(JSON.stringify(record)).not.toContain("hunter2");
    await kq.advance(1_000);
    expect((await client.peekMessages(queue.name, { state: "finished" })).messages).toEqual([
      record,
    ]);
  },
);

test.for([1, 3])(
  "every way to leave a queue has an outcome on %i nodes, until a purge",
  async (nodes) => {
    const deadLetter = { queue: "other", maximumReceives: 1 };
    const { kq, client, queue } = await startJobCluster(
      { deadLetter, retentionMs: 60_000, ...HISTORY },
      { nodes },
    );
    await client.setQueueAttributes("other", HISTORY);
    const { messageId } = await queue.send("retried");
    await queue.receive({ visibilityTimeoutMs: 1_000 });
    await kq.advance(2_000);
    expect(await client.explainMessage("q", messageId)).toMatchObject({
      reason: "dead_letter",
      record: { finished: { runMs: 1_000 }, job: { attempts: [{ error: "lease expired" }] } },
    });
    await queue.redrive(messageId);
    await acknowledgeOne(queue);
    await queue.send({ body: "replaced", slot: "s" });
    await queue.cancel((await queue.send({ body: "unwanted", slot: "s" })).messageId);
    await queue.sendBatch([{ body: "late", ttlMs: 1_000 }, "old"]);
    await kq.advance(63_000);
    expect(await outcomesIn(client, "q")).toEqual([
      "old expired",
      "late expired",
      "unwanted cancelled",
      "replaced cancelled",
      "retried done",
      "retried dead",
    ]);
    expect(await outcomesIn(client, "other")).toEqual(["retried moved"]);
    await client.purgeQueue("q");
    expect(await outcomesIn(client, "q")).toEqual([]);
    expect((await client.explainMessage("q", messageId)).text).toContain("has no record of it");
  },
);

test("records outlast a change of partitions, and expire with their period", async () => {
  const { kq, client, queue } = await startJobCluster({ historyMs: 600_000 }, { nodes: 3 });
  for (const partitions of [3, 2, 2]) {
    await queue.send(`before ${partitions}`);
    await acknowledgeOne(queue);
    await client.setQueueAttributes("q", { partitions });
    await kq.advance(1_000);
  }
  await kq.advance(590_000);
  expect(await outcomesIn(client, "q")).toEqual([
    "before 2 done",
    "before 2 done",
    "before 3 done",
  ]);
  await kq.advance(10_000);
  expect(await outcomesIn(client, "q")).toEqual([]);
});

test("a queue without history says how to turn it on", async () => {
  const { client } = await startJobCluster();
  await expect(outcomesIn(client, "q")).rejects.toThrow("kqueuey queue set q --history 24h");
});
