/** Tests partitioned queues through the client, on the in-process cluster. */
import { setImmediate } from "node:timers/promises";
import { MemoryCluster } from "@kqueuey/server/testing";
import { assert, expect, onTestFinished, test, vi } from "vitest";
import { DeadLetter } from "../worker/dead-letters.ts";
import { type StartTestClusterOptions, startTestCluster } from "./index.ts";

const PER_GROUP = { deduplicationScope: "messageGroup", contentBasedDeduplication: true } as const;

async function start(options: StartTestClusterOptions = {}) {
  const kq = await startTestCluster(options);
  onTestFinished(() => kq.stop());
  return { kq, client: kq.client() };
}

test("ensureQueue changes the partitions, and a description lists them only for a partitioned queue", async () => {
  const { client } = await start();
  const ensure = (partitions: number) => client.ensureQueue("q", { attributes: { partitions } });
  expect(await ensure(1)).toEqual({ created: true, changed: [] });
  const plain = await client.describeQueue("q");
  expect(["partitions" in plain, "partitions" in plain.attributes]).toEqual([false, false]);
  await client.queue("q").send("early");
  expect(await ensure(2)).toEqual({ created: false, changed: ["partitions"] });
  expect(await ensure(2)).toEqual({ created: false, changed: [] });
  expect(await client.describeQueue("q")).toMatchObject({
    attributes: { partitions: 2 },
    partitions: [
      { generation: 0, index: 0, isDraining: true, available: 1 },
      { generation: 1, index: 0, isDraining: false, available: 0 },
      { generation: 1, index: 1, isDraining: false, available: 0 },
    ],
  });
  await expect(ensure(65)).rejects.toMatchObject({ code: "INVALID_ATTRIBUTE" });
});

test("the deduplication scope of a FIFO queue changes only together with its partitions", async () => {
  const { client } = await start();
  const advice = 'fifo: { deduplicationScope: "messageGroup"';
  const attributes = { partitions: 2 };
  await expect(client.createQueue("q.fifo", { attributes })).rejects.toThrow(advice);
  await client.createQueue("q.fifo");
  await expect(client.ensureQueue("q.fifo", { attributes })).rejects.toThrow(advice);
  await expect(
    client.ensureQueue("q.fifo", { attributes: { fifo: PER_GROUP, partitions: 1 } }),
  ).rejects.toMatchObject({ code: "QUEUE_EXISTS" });
  await client.ensureQueue("q.fifo", { attributes: { fifo: PER_GROUP, partitions: 2 } });
  expect((await client.describeQueue("q.fifo")).attributes).toMatchObject({
    fifo: PER_GROUP,
    partitions: 2,
  });
});

test("sequence numbers and fencing tokens above 2^32 reach the caller intact", async () => {
  const { client } = await start();
  await client.createQueue("q", { attributes: { partitions: 2 } });
  const queue = client.queue("q");
  // The second batch has an attribute, so it does not use the packed encoding.
  for (const extra of [{}, { attributes: { a: "b" } }]) {
    const batch = ["1", "2", "3"].map((body) => ({ body, ...extra }));
    const { ids = [] } = await queue.sendBatch(batch, { ids: true });
    const first = ids[0]?.sequence ?? 0;
    expect(first).toBeGreaterThan(2 ** 40);
    const { messages } = await client.peekMessages("q", { state: "all", after: first });
    expect(messages.map(({ sequence }) => sequence)).toEqual([first + 1, first + 2]);
    const received = await queue.receive({ maxMessages: 3 });
    expect(received.map(({ fencingToken }) => fencingToken)).toEqual([first, first + 1, first + 2]);
    expect(await queue.tombstone(received)).toEqual(batch.map(() => ({ outcome: "effective" })));
  }
});

test("a FIFO worker keeps every group in order while the partitions change and faults occur", async () => {
  const { kq, client } = await start({ nodes: 3, faults: { seed: 37 } });
  await client.createQueue("q.fifo", { attributes: { fifo: PER_GROUP } });
  const queue = client.queue("q.fifo");
  const groups = ["a", "b", "c", "d", "e", "f"];
  const seen = new Map(groups.map((group) => [group, new Set<string>()]));
  queue.work(({ groupId = "", text }) => void seen.get(groupId)?.add(text));
  const bodies = Array.from({ length: 12 }, (_, at) => String(at));
  for (const body of bodies) {
    if (body === "4") await client.setQueueAttributes("q.fifo", { partitions: 4 });
    if (body === "8") await client.setQueueAttributes("q.fifo", { partitions: 2 });
    await Promise.all(groups.map((groupId) => queue.send({ body, groupId })));
  }
  await kq.until(() => [...seen.values()].every(({ size }) => size === bodies.length));
  expect([...seen.values()].map((each) => [...each])).toEqual(groups.map(() => bodies));
});

test.each([1, 3])(
  "the clock of a cluster of %i stands still while a worker waits on a partitioned queue",
  async (nodes) => {
    const { kq, client } = await start({ nodes });
    await client.createQueue("q", { attributes: { partitions: 2 } });
    const handled = new Promise((resolve) => client.queue("q").work(resolve));
    await kq.advance("1s");
    const before = kq.now();
    // A clock that advances by itself takes a step in every few iterations of the event loop.
    for (let turn = 0; turn < 50; turn++) await setImmediate();
    expect(kq.now()).toEqual(before);
    await client.queue("q").send("wakes the worker");
    await handled;
  },
);

test("ensureQueue and DeadLetter work while the partitions cannot be counted", async () => {
  const step = vi.spyOn(MemoryCluster.prototype, "step");
  const { kq, client } = await start();
  const [cluster] = step.mock.contexts;
  step.mockRestore();
  assert(cluster instanceof MemoryCluster);
  const { engine } = cluster.node;
  await client.createQueue("dead");
  const attributes = { partitions: 2, deadLetter: { queue: "dead", maximumReceives: 5 } };
  await client.createQueue("q", { attributes });
  const call = engine.call.bind(engine);
  vi.spyOn(engine, "call").mockImplementation((group, request, done) => {
    if (group === 0 || request.kind !== "describe") return call(group, request, done);
    done({ kind: "failed", code: "UNAVAILABLE", message: "the group has no quorum" });
    return 0;
  });
  expect(await client.ensureQueue("q", { attributes })).toEqual({ created: false, changed: [] });
  await client.queue("q").send("invalid");
  client
    .queue("q")
    .work(() => Promise.reject(new DeadLetter("invalid")), { onError: () => undefined });
  await kq.advance("1s");
  expect(await client.queue("dead").receive()).toMatchObject([{ text: "invalid" }]);
});

test.each(["a send", "a batch", "a follow-up message", "a schedule"] as const)(
  "the result of a slot survives changes of partitions, until %s brings the slot's next job",
  async (way) => {
    const { kq, client } = await start();
    await client.ensureQueue("q");
    const queue = client.queue("q");
    const next = { body: "next", slot: "s" };
    const finish = async (completion = {}) => {
      const [job] = await queue.receive({ waitMs: 5_000 });
      assert(job !== undefined);
      await queue.complete(job, { result: job.text, ...completion });
    };
    const repartition = async (partitions: number) => {
      await client.setQueueAttributes("q", { partitions });
      await kq.advance("10m");
    };
    await queue.send({ body: "first", slot: "s", keepResultMs: 3_600_000 });
    await repartition(3);
    await finish();
    await repartition(1);
    expect(await queue.result({ slot: "s" })).toMatchObject({ status: "done", data: "first" });

    if (way === "a send") await queue.send(next);
    else if (way === "a batch")
      await queue.sendBatch([next, { body: "other", slot: "t", delayMs: 9e6 }]);
    else if (way === "a schedule") {
      await queue.putSchedule("daily", { everyMs: 86_400_000, message: next });
      await queue.runSchedule("daily");
    } else {
      await queue.send("source");
      await finish({ send: [{ queue: "q", message: next }] });
    }
    await finish();
    expect((await queue.result({ slot: "s" })).status).toBe("unknown");
  },
);
