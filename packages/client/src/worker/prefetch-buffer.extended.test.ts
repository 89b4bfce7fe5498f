/** Tests that whatever stops a waiting message also stops one that a consumer has prefetched. */
import { describe, expect, test } from "vitest";
import { type JobCluster, startJobCluster } from "../../test/job-cluster.ts";
import { QUEUE_KINDS, sleep, startKindOfQueue } from "../../test/queue-kinds.ts";
import type { Message } from "../index.ts";

type Consume = (cluster: JobCluster, handle: (message: Message) => Promise<void>) => void;
type Interference = (cluster: JobCluster, id: string) => Promise<unknown>;

const CONSUMERS: [string, Consume][] = [
  ["a worker", ({ queue }, handle) => void queue.work(handle, { concurrency: 1, prefetch: 5 })],
  [
    "a messages() loop",
    ({ queue }, handle) => {
      const loop = async (): Promise<void> => {
        for await (const message of queue.messages())
          await handle(message).then(() => message.ack());
      };
      // The loop fails when the test closes the client.
      loop().catch(() => undefined);
    },
  ],
];

const INTERFERENCES: [string, Interference, string[]][] = [
  ["nothing", () => Promise.resolve(), ["prefetched 1"]],
  ["its time to live", () => Promise.resolve(), []],
  ["a cancellation", ({ queue }, id) => queue.cancel(id), []],
  ["a new due time", ({ queue }, id) => queue.reschedule(id, { delayMs: 60_000 }), []],
  ["a replacement", ({ queue }) => queue.send({ body: "new", slot: "s" }), ["new 1"]],
  ["a pause", ({ client }) => client.pauseQueue("q"), []],
  ["a pause of its group", ({ client }) => client.pauseGroup("q", "g"), []],
  ["a purge", ({ client }) => client.purgeQueue("q"), []],
  [
    "a higher priority",
    ({ queue }) => queue.send({ body: "new", priority: "high" }),
    ["new 1", "prefetched 1"],
  ],
  [
    "a hold of its group",
    async ({ queue }) => {
      await queue.send({ body: "new", groupId: "g", priority: "high" });
      await queue.release(await queue.receive(), { holdGroupMs: 60_000 });
    },
    [],
  ],
  [
    "a new limit",
    async ({ client, queue }) => {
      await client.setQueueAttributes("q", {
        limit: { inFlight: 2, rate: { count: 1, perMs: 60_000 } },
      });
      await queue.send({ body: "new", priority: "high" });
    },
    ["new 1"],
  ],
];

describe.each(CONSUMERS)("%s with a slow handler", (_name, consume) => {
  test.each(INTERFERENCES)(
    "a prefetched message acts like a waiting one after %s",
    async (what, interfere, expected) => {
      const cluster = await startJobCluster();
      const { kq, client, queue } = cluster;
      const ttlMs = what === "its time to live" ? 1_500 : 60_000;
      // Groups take turns, so each message has its own, and they are delivered in this order.
      await queue.sendBatch(["fast", { body: "slow", groupId: "other" }]);
      const { messageId } = await queue.send({
        body: "prefetched",
        slot: "s",
        groupId: "g",
        ttlMs,
      });
      const started: string[] = [];
      consume(cluster, async ({ text, attempt }) => {
        if (text === "slow") await sleep(kq, 2_000);
        else if (text !== "fast") started.push(`${text} ${attempt}`);
      });
      await kq.advance(100);
      expect(await client.describeQueue("q")).toMatchObject({ inFlight: 2 });
      await kq.advance(1_000);
      await interfere(cluster, messageId);
      await kq.advance(1_500);
      expect(started).toEqual(expected);
    },
  );
});

test.each(QUEUE_KINDS)(
  "a worker whose handler becomes slow returns its prefetched messages to a %s queue",
  async (kind) => {
    const { kq, client, queue, send } = await startKindOfQueue(kind, 1);
    await Promise.all(Array.from({ length: 40 }, (_, at) => send(`${at}`)));
    let runs = 0;
    const worker = queue.work(() => (++runs === 12 ? sleep(kq, 2_500) : undefined), {
      concurrency: 1,
    });
    await kq.advance(500);
    expect(worker.stats().waiting).toBeGreaterThan(0);
    await kq.advance(1_000);
    expect(await client.describeQueue(queue.name)).toMatchObject({ inFlight: 1, available: 28 });
    await kq.advance(3_000);
    expect(runs).toBe(40);
  },
);

test("slow jobs start at once on as many workers as they need", async () => {
  const { kq, queue } = await startJobCluster();
  const workers = [1, 2].map(() =>
    kq
      .client()
      .queue("q")
      .work(() => sleep(kq, 1_000)),
  );
  await queue.sendBatch(Array.from({ length: 20 }, String));
  await kq.advance(100);
  expect(workers.map((worker) => worker.stats().running)).toEqual([10, 10]);
  await kq.advance(1_000);
});

test.each(CONSUMERS)("%s that is new wastes no token of a rate limit", async (_name, consume) => {
  const cluster = await startJobCluster({ groupLimit: { rate: { count: 1, perMs: 3_600_000 } } });
  await cluster.queue.sendBatch(["a", "b", "c"].map((groupId) => ({ body: "x", groupId })));
  let runs = 0;
  consume(cluster, () => sleep(cluster.kq, 1_000).then(() => void runs++));
  await cluster.kq.advance(3_500);
  expect(runs).toBe(3);
});
