/** Tests that messages which no handler started are released without increasing their receive counts. */
import { expect, test } from "vitest";
import type { Transport } from "../api/transport.ts";
import type { Message } from "../api/types.ts";
import { createClient } from "../client.ts";
import { createTestCluster, startTestCluster } from "../testing/index.ts";

test("workers that are restarted repeatedly dead-letter nothing, because releasing unstarted messages does not count as a receive", async () => {
  const kq = await startTestCluster({ nodes: 3 });
  const client = kq.client();
  await client.createQueue("dead");
  const deadLetter = { queue: "dead", maximumReceives: 2 };
  await client.createQueue("jobs", { attributes: { deadLetter } });
  const jobs = client.queue("jobs");
  await jobs.sendBatch(Array.from({ length: 20 }, (_, i) => `${i}`));
  for (let deployment = 0; deployment < 4; deployment++) {
    const started: Message[] = [];
    const handler = (message: Message): Promise<void> => {
      if (started.push(message) === 1) return Promise.resolve();
      return new Promise(() => undefined);
    };
    const worker = jobs.work(handler, { concurrency: 1, prefetch: 19, stopTimeoutMs: 0 });
    await kq.until(() => worker.stats().waiting === 18);
    const [, message] = started;
    expect(message?.attempt).toBe(1);
    await message?.ack();
    await jobs.sendBatch(["another", "another"]);
    const stopped = worker.stop();
    await kq.advance("2s");
    await stopped;
  }
  expect(await client.describeQueue("jobs")).toMatchObject({ available: 20, inFlight: 0 });
  const left = await jobs.receive({ maxMessages: 20 });
  expect(left.map(({ attempt }) => attempt)).toEqual(Array(20).fill(1));
  expect(await client.describeQueue("dead")).toMatchObject({ available: 0 });
  await kq.stop();
});

test("a worker that stops after a failover releases unprocessed messages without counting them", async () => {
  const kq = await startTestCluster({ nodes: 3 });
  const client = kq.client();
  await client.createQueue("jobs");
  const jobs = client.queue("jobs");
  await jobs.sendBatch(["fast", "a", "b", "c"]);
  const worker = jobs.work(({ text }) => text === "fast" || new Promise(() => undefined), {
    concurrency: 1,
    prefetch: 2,
    stopTimeoutMs: 0,
  });
  await kq.until(() => worker.stats().waiting === 2);
  // Make sure that the next leader's term starts later than the time at which the messages were leased.
  await kq.advance(100);
  await client.createQueue("later");
  await kq.killLeader();
  await client.createQueue("latest");
  const stopped = worker.stop();
  await kq.advance("2s");
  await stopped;
  const left = await jobs.receive({ maxMessages: 3 });
  expect(left.map(({ attempt }) => attempt)).toEqual([1, 1]);
  await kq.stop();
});

test("leaving a messages() loop releases prefetched messages without counting them", async () => {
  const kq = await startTestCluster();
  const jobs = kq.client().queue("jobs");
  await kq.client().createQueue("jobs");
  await jobs.sendBatch(["fast", "a", "b", "c"]);
  for await (const message of jobs.messages({ prefetch: 3 })) {
    await message.ack();
    if (message.text === "a") break;
  }
  const left = await jobs.receive({ maxMessages: 3 });
  expect(left.map(({ text, attempt }) => [text, attempt])).toEqual([
    ["b", 1],
    ["c", 1],
  ]);
  await kq.stop();
});

test("messages that a stopping worker's last poll receives are released before the client closes", async () => {
  const cluster = createTestCluster({ time: "manual" });
  const { endpoints, transport } = cluster;
  const far = withLatency(transport);
  const near = createClient({ endpoints, transport });
  await near.createQueue("jobs");
  const client = createClient({ endpoints, transport: far });
  const worker = client.queue("jobs").work(() => {});
  await cluster.advance(100);
  await near.queue("jobs").sendBatch(["a", "b", "c"]);
  const closed = worker.stop().then(() => client.close());
  await cluster.advance(50);
  await closed;
  expect(worker.stats().completed).toBe(0);
  const left = await near.queue("jobs").receive({ maxMessages: 3 });
  expect(left.map(({ attempt }) => attempt)).toEqual([1, 1, 1]);
});

test("messages that the last poll of a messages() loop receives are released before the client closes", async () => {
  const cluster = createTestCluster({ time: "manual" });
  const { endpoints, transport } = cluster;
  const near = createClient({ endpoints, transport });
  await near.createQueue("jobs");
  await near.queue("jobs").sendBatch(["fast", "a", "b", "c"]);
  const client = createClient({ endpoints, transport: withLatency(transport) });
  const loop = async (): Promise<void> => {
    for await (const { text } of client.queue("jobs").messages({ prefetch: 1 })) {
      if (text === "fast") continue;
      // Wait until the next poll is in flight.
      await new Promise<void>((resolve) => void transport.timers.schedule(1, resolve));
      break;
    }
    await client.close();
  };
  const closed = loop();
  await cluster.advance(100);
  await closed;
  expect(await near.describeQueue("jobs")).toMatchObject({ available: 2, inFlight: 2 });
});

test("no handler starts a message whose lease expired while the process was stalled", async () => {
  const cluster = createTestCluster({ time: "manual" });
  const { endpoints, transport } = cluster;
  const near = createClient({ endpoints, transport });
  await near.createQueue("jobs");
  const client = createClient({ endpoints, transport: withLatency(transport) });
  const counts: number[] = [];
  const errors: unknown[] = [];
  const worker = client.queue("jobs").work(({ attempt }) => void counts.push(attempt), {
    onError: (error) => errors.push(error),
  });
  await cluster.advance(5_000);
  await near.queue("jobs").send("x");
  // The node has leased the message, and the response is in transit.
  cluster.jump(40_000);
  await cluster.advance(5_000);
  expect(counts).toEqual([2]);
  expect(errors).toEqual([]);
  expect(worker.stats()).toMatchObject({ completed: 1, lost: 0 });
});

/** Wraps a transport so that responses take 5 ms. */
function withLatency(transport: Transport): Transport {
  const { timers } = transport;
  return {
    timers,
    random: () => transport.random(),
    connect: (url, events) =>
      transport.connect(url, {
        opened: () => events.opened(),
        ponged: () => events.ponged(),
        closed: (reason) => events.closed(reason),
        received: (bytes) => void timers.schedule(5, () => events.received(bytes)),
      }),
  };
}

test("a message that is redelivered while its timed-out handler still runs is released without using up attempts", async () => {
  const kq = await startTestCluster();
  const client = kq.client();
  await client.createQueue("dead");
  const deadLetter = { queue: "dead", maximumReceives: 3 };
  await client.createQueue("jobs", { attributes: { deadLetter, visibilityTimeoutMs: 1_000 } });
  await client.queue("jobs").send("x");
  const counts: number[] = [];
  let end: (() => void) | undefined;
  const handler = ({ attempt }: Message): Promise<void> => {
    counts.push(attempt);
    return new Promise((resolve) => {
      end = resolve;
    });
  };
  const options = { handlerTimeoutMs: 1_000, onError: () => undefined, stopTimeoutMs: 0 };
  const worker = client.queue("jobs").work(handler, options);
  await kq.advance("1m");
  expect(await client.describeQueue("dead")).toMatchObject({ available: 0 });
  const stopped = worker.stop();
  await kq.advance("10ms");
  // Stopping also releases the message that was held back.
  expect(await client.describeQueue("jobs")).toMatchObject({ available: 1, inFlight: 0 });
  await kq.advance("2s");
  await stopped;
  expect(counts).toEqual([1]);
  client.queue("jobs").work(handler, options);
  await kq.advance("10ms");
  expect(counts).toEqual([1, 2]);
  end?.();
  await kq.stop();
});

test("closing the client releases the prefetched messages of its loops without counting them", async () => {
  const kq = await startTestCluster();
  const client = kq.client();
  await client.createQueue("jobs");
  await client.queue("jobs").sendBatch(["fast", "a", "b", "c"]);
  const loop = async (): Promise<void> => {
    for await (const { text } of client.queue("jobs").messages({ prefetch: 3 }))
      if (text === "a") await client.close();
  };
  await expect(loop()).rejects.toMatchObject({ code: "CANCELLED" });
  const left = await kq.client().queue("jobs").receive({ maxMessages: 3 });
  expect(left.map(({ text, attempt }) => [text, attempt])).toEqual([
    ["b", 1],
    ["c", 1],
  ]);
  await kq.stop();
});
