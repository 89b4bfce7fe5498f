/** Tests lease renewal when handlers change their own leases or the queue's visibility timeout is very short. */
import { expect, test } from "vitest";
import type { QueueHandle } from "../api/queue-handle-types.ts";
import type { Message } from "../api/types.ts";
import { createClient } from "../client.ts";
import { DeliveredMessage } from "../consumer/delivered-message.ts";
import { LeaseBatch, type Leased } from "../consumer/lease-batch.ts";
import type { ReceiptEntry } from "../consumer/receipts.ts";
import { createTestCluster } from "../testing/index.ts";
import { LeaseManager } from "./lease-manager.ts";

test.each([{ others: [] }, { others: ["renewed"] }])(
  "a handler that extends its lease beyond the renewal length keeps its message (others: $others)",
  async ({ others }) => {
    const cluster = createTestCluster({ time: "manual" });
    const { endpoints, transport } = cluster;
    const client = createClient({ endpoints, transport });
    await client.createQueue("jobs");
    const jobs = client.queue("jobs");
    const texts = ["extended", ...others];
    await jobs.sendBatch(texts);
    const messages: Message[] = [];
    const finish: (() => void)[] = [];
    const errors: unknown[] = [];
    const worker = jobs.work(
      async (message) => {
        messages.push(message);
        if (message.text === "extended") {
          expect(await message.extend(120_000)).toBe(true);
          expect(message.remainingMs()).toBe(120_000);
        }
        await new Promise<void>((resolve) => finish.push(resolve));
      },
      { onError: (error) => errors.push(error) },
    );
    await cluster.advance(60_000);
    expect(messages[0]?.remainingMs()).toBe(60_000);
    await cluster.advance(600_000);
    expect(messages.map(({ text }) => text)).toEqual(texts);
    expect(await client.describeQueue("jobs")).toMatchObject({
      available: 0,
      inFlight: texts.length,
    });
    for (const end of finish) end();
    await cluster.advance(100);
    expect(worker.stats()).toMatchObject({ completed: texts.length, lost: 0 });
    expect(errors).toEqual([]);
    await worker.stop();
  },
);

test("shortening a batch never lengthens a lease that expires sooner", () => {
  const lease = (deadlineMs: number): Leased => ({
    id: "",
    queue: "jobs",
    receipt: "",
    receiptHandle: "",
    attempt: 1,
    deadlineMs,
    batch: undefined,
    batchIndex: 0,
    isStarted: true,
    startedMs: 0,
    handlerIndex: 0,
    settled: false,
  });
  const leases = [lease(32_000), lease(60_000)];
  const policy = {
    renewAfterFraction: 1 / 3,
    marginMs: 1_000,
    ended: () => {},
    extended: () => {},
    done: () => {},
  };
  const batch = new LeaseBatch(leases, 30_000, policy, 0);
  batch.shorten(10_000, 30_000);
  expect(leases.map(({ deadlineMs }) => deadlineMs)).toEqual([32_000, 40_000]);
  expect(batch).toMatchObject({ untilMs: 32_000, renewAtMs: 30_000 });
});

test.each<[string, (message: Message, queue: QueueHandle) => Promise<unknown>]>([
  ["message.extend", (message) => message.extend(2_000)],
  ["queue.extend", (message, queue) => queue.extend([message], 2_000)],
])("a handler that shortens its lease with %s keeps its message", async (_, shorten) => {
  const cluster = createTestCluster({ time: "manual" });
  const { endpoints, transport } = cluster;
  const client = createClient({ endpoints, transport });
  await client.createQueue("jobs");
  const jobs = client.queue("jobs");
  await jobs.send("x");
  const left: number[] = [];
  const errors: unknown[] = [];
  const worker = jobs.work(
    async (message) => {
      await shorten(message, jobs);
      left.push(message.remainingMs());
      await new Promise(() => undefined);
    },
    { onError: (error) => errors.push(error), stopTimeoutMs: 0 },
  );
  await cluster.advance(600_000);
  expect(left).toEqual([2_000]);
  expect(errors).toEqual([]);
  expect(worker.stats()).toMatchObject({ running: 1, lost: 0 });
});

test.each(["work", "messages"] as const)(
  "%s processes the messages of a queue whose visibility timeout is 0",
  async (how) => {
    const cluster = createTestCluster({ time: "manual" });
    const { endpoints, transport } = cluster;
    const client = createClient({ endpoints, transport });
    await client.createQueue("jobs", { attributes: { visibilityTimeoutMs: 0 } });
    const jobs = client.queue("jobs");
    await jobs.send("x");
    const counts: number[] = [];
    const handle = async (message: Message): Promise<void> => {
      counts.push(message.attempt);
      await new Promise<void>((resolve) => void transport.timers.schedule(5_000, resolve));
      await message.ack();
    };
    const loop = async (): Promise<void> => {
      for await (const message of jobs.messages()) await handle(message);
    };
    if (how === "work") jobs.work(handle);
    else void loop().catch(() => undefined);
    await cluster.advance(10_000);
    // The first receive of a loop is an ordinary one, whose lease ends at once.
    expect(counts).toEqual([how === "work" ? 1 : 2]);
    expect(await client.describeQueue("jobs")).toMatchObject({ available: 0, inFlight: 0 });
    await client.close();
  },
);

test("a lease that its handler shortened during a renewal is renewed again in time", async () => {
  const cluster = createTestCluster({ time: "manual" });
  const { timers } = cluster.transport;
  const client = createClient({ endpoints: cluster.endpoints, transport: cluster.transport });
  await client.createQueue("jobs");
  await client.queue("jobs").send("x");
  const [message] = await client.queue("jobs").receive();
  if (!(message instanceof DeliveredMessage)) throw new Error("no message was received");
  const renewals: ReceiptEntry[] = [];
  const receipts = { add: (_: string, entry: ReceiptEntry) => void renewals.push(entry) };
  const lost: Leased[] = [];
  const deps = { timers, receipts, renewalThread: undefined, random: () => 0, spreadMs: () => 0 };
  const manager = new LeaseManager(deps, (each) => void lost.push(each));
  manager.track([message], 30_000);
  await cluster.advance(15_000);
  expect(renewals).toHaveLength(1);
  // The node applied this extension after the renewal, but the renewal's response arrives later.
  const sentMs = timers.nowMs();
  message.extended(2_000, sentMs);
  renewals[0]?.settle({ outcome: "effective" }, sentMs);
  expect(message.remainingMs()).toBe(2_000);
  await cluster.advance(100);
  expect(renewals).toHaveLength(2);
  expect(lost).toEqual([]);
  manager.close();
});
