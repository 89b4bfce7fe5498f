/** Tests how consumers receive from queues with limits or priorities. */

import { expect, test } from "vitest";
import { startJobCluster } from "../../test/job-cluster.ts";
import { sleep } from "../../test/queue-kinds.ts";

const ignore = (): void => {};

test("messages that the first poll received in excess from a limited queue lose no attempt", async () => {
  const { kq, queue } = await startJobCluster({ limit: { inFlight: 1_000 } });
  await queue.sendBatch(["a", "b", "c", "d"]);
  const counts: number[] = [];
  queue.work(({ attempt }) => void counts.push(attempt), {
    concurrency: 1,
    prefetch: 9,
  });
  await kq.until(() => counts.length === 4, "1m");
  expect(counts).toEqual([1, 1, 1, 1]);
});

test("a worker fills its handlers from a limited queue at once, and never prefetches", async () => {
  const { kq, client, queue } = await startJobCluster({ limit: { inFlight: 1_000 } });
  await queue.sendBatch(Array.from({ length: 100 }, () => "x"));
  let waitingMax = 0;
  const worker = queue.work(
    async () => {
      await sleep(kq, 1_000);
      waitingMax = Math.max(waitingMax, worker.stats().waiting);
    },
    { concurrency: 20, prefetch: 50 },
  );
  await kq.advance(1);
  expect(await client.describeQueue("q")).toMatchObject({ inFlight: 20 });
  await kq.advance("5100ms");
  expect([worker.stats().completed, waitingMax]).toEqual([100, 0]);
});

test("handlers start at the queue's rate on the virtual clock", async () => {
  const { kq, queue } = await startJobCluster({ limit: { rate: { count: 1, perMs: 10_000 } } });
  await queue.sendBatch(Array.from({ length: 10 }, () => "x"));
  const worker = queue.work(ignore);
  await kq.advance("35s");
  expect(worker.stats().completed).toBe(4);
});

test("a FIFO worker holds no message behind its group's head on a limited queue", async () => {
  const { kq, client } = await startJobCluster();
  await client.createQueue("f.fifo", { attributes: { limit: { inFlight: 1_000 } } });
  const fifo = client.queue("f.fifo");
  await fifo.sendBatch(
    Array.from({ length: 60 }, (_, at) => ({ body: "x", groupId: `g${at % 2}`, key: `k${at}` })),
  );
  let waitingMax = 0;
  const worker = fifo.work(
    async () => {
      await sleep(kq, 10);
      waitingMax = Math.max(waitingMax, worker.stats().waiting);
    },
    { concurrency: 50 },
  );
  await kq.until(() => worker.stats().completed === 60, "1m");
  expect(waitingMax).toBe(0);
});

test.each([{ prefetch: 50 }, {}])(
  "a worker with slow handlers and %j prefetches at most its concurrency from a queue with priorities",
  async (options) => {
    const { kq, queue } = await startJobCluster();
    await queue.sendBatch(
      Array.from({ length: 100 }, () => ({ body: "x", priority: "low" as const })),
    );
    // Without the option, a worker prefetches only after a fast handler.
    let fastRuns = "prefetch" in options ? 0 : 1;
    const worker = queue.work(() => sleep(kq, fastRuns-- > 0 ? 1 : 1_000), {
      concurrency: 3,
      ...options,
    });
    await kq.advance(100);
    expect(worker.stats()).toMatchObject({ running: 3, waiting: 3 });
  },
);

test("an urgent message waits for about 50 ms of prefetched work if the handlers are fast", async () => {
  const { kq, queue } = await startJobCluster();
  await queue.sendBatch(
    Array.from({ length: 1_000 }, () => ({ body: "x", priority: "low" as const })),
  );
  const started: string[] = [];
  const handle = ({ text }: { text: string }): Promise<void> => {
    started.push(text);
    return sleep(kq, 1);
  };
  queue.work(handle, { concurrency: 1 });
  await kq.advance(300);
  await queue.send({ body: "urgent", priority: "high" });
  const before = started.length;
  await kq.advance(300);
  expect(started.slice(before, before + 55)).toContain("urgent");
});

test("messages() does not receive ahead of its loop from a limited queue", async () => {
  const { kq, client, queue } = await startJobCluster({ limit: { inFlight: 1_000 } });
  await queue.sendBatch(["a", "b", "c"]);
  for await (const message of queue.messages()) {
    await kq.advance(100);
    expect(await client.describeQueue("q")).toMatchObject({ inFlight: 1 });
    await message.ack();
    if (message.text === "b") break;
  }
});
