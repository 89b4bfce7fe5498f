/**
 * Tests how a worker treats unusual handlers and callbacks: promises from another realm, aborted handlers, callbacks
 * that return invalid values, and handlers that acknowledge or release their own message.
 */
import { runInNewContext } from "node:vm";
import { KQueueyError } from "@kqueuey/contract";
import { expect, test } from "vitest";
import type { QueueHandle } from "../api/queue-handle-types.ts";
import type { Message } from "../api/types.ts";
import { createClient } from "../client.ts";
import { createTestCluster, startTestCluster } from "../testing/index.ts";

/** A Promise from another realm, as test runners with per-file globals and some libraries have. */
const ForeignPromise: PromiseConstructor = runInNewContext("Promise");

test("a message stays leased until the handler's promise is fulfilled, even one from another realm", async () => {
  const kq = await startTestCluster();
  const client = kq.client();
  await client.createQueue("jobs");
  await client.queue("jobs").send("x");
  let finish: (() => void) | undefined;
  const worker = client.queue("jobs").work(
    () =>
      new ForeignPromise<void>((resolve) => {
        finish = resolve;
      }),
  );
  await kq.until(() => finish !== undefined);
  await kq.advance("1m");
  expect(worker.stats()).toMatchObject({ running: 1, completed: 0 });
  expect(await client.describeQueue("jobs")).toMatchObject({ inFlight: 1 });
  finish?.();
  await kq.until(() => worker.stats().completed === 1);
  await worker.stop();
  expect(await client.describeQueue("jobs")).toMatchObject({ available: 0, inFlight: 0 });
  await kq.stop();
});

test("a handler interrupted by a shutdown has not failed, and its message is available at once", async () => {
  const kq = await startTestCluster();
  const client = kq.client();
  await client.createQueue("jobs");
  const jobs = client.queue("jobs");
  await jobs.sendBatch(["aborted by the program", "aborted by the worker"]);
  const errors: unknown[] = [];
  const shutdown = new AbortController();
  let started = 0;
  const worker = jobs.work(
    ({ text }, { signal: own }) => {
      started += 1;
      const signal = text === "aborted by the worker" ? own : shutdown.signal;
      return new Promise((_, reject) => {
        signal.addEventListener("abort", () => reject(signal.reason), { once: true });
      });
    },
    { signal: shutdown.signal, stopTimeoutMs: 5_000, onError: (error) => errors.push(error) },
  );
  await kq.until(() => started === 2);
  shutdown.abort();
  await kq.until(async () => (await client.describeQueue("jobs")).available === 1);
  expect(worker.stats()).toMatchObject({ running: 1, failed: 0 });
  await kq.until(async () => (await client.describeQueue("jobs")).available === 2, "5s");
  await worker.stop();
  expect(errors).toEqual([]);
  expect(worker.stats()).toMatchObject({ completed: 0, failed: 0 });
  const left = await jobs.receive({ maxMessages: 2 });
  const next = [1, undefined];
  expect(left.map(({ attempt, lastError }) => [attempt, lastError])).toEqual([next, next]);
  await kq.stop();
});

test("a retryDelayMs that returns no number is reported, and the default delay applies", async () => {
  const kq = await startTestCluster();
  const client = kq.client();
  await client.createQueue("jobs");
  await client.queue("jobs").send("x");
  const errors: string[] = [];
  const options: object = {
    retryDelayMs: async () => 5_000,
    onError: (error: unknown) => errors.push(String(error)),
  };
  const counts: number[] = [];
  const worker = client.queue("jobs").work(({ attempt }) => {
    counts.push(attempt);
    if (attempt < 3) throw new Error("not yet");
  }, options);
  await kq.until(() => errors.length === 2);
  expect(errors[1]).toContain("the result of retryDelayMs is a promise (await it); it must be");
  await kq.advance("900ms");
  expect(counts).toEqual([1]);
  await kq.until(() => worker.stats().completed === 1);
  await kq.stop();
});

test("an errorText that returns no string is reported, and the message is retried", async () => {
  const kq = await startTestCluster();
  const client = kq.client();
  await client.createQueue("jobs");
  await client.queue("jobs").send("x");
  const errors: string[] = [];
  const options: object = {
    errorText: () => null,
    onError: (error: unknown) => errors.push(String(error)),
  };
  const worker = client.queue("jobs").work(({ attempt }) => {
    if (attempt < 2) throw new Error("not yet");
  }, options);
  await kq.until(() => worker.stats().completed === 1);
  expect(errors[1]).toContain("the result of errorText is null; it must be a string");
  await kq.stop();
});

test.each<[string, (message: Message, queue: QueueHandle) => Promise<unknown>, number]>([
  ["acknowledges its message", (message) => message.ack(), 1],
  ["acknowledges its message through the queue", (message, queue) => queue.tombstone([message]), 1],
  ["releases its message", (message) => message.release({ delayMs: 40_000 }), 2],
  ["releases its message through the queue", (message, queue) => queue.release([message]), 2],
  ["extends its lease by 0 ms", (message) => message.extend(0), 2],
])("a handler that %s and keeps running is not aborted", async (_, settle, deliveries) => {
  const cluster = createTestCluster({ time: "manual" });
  const { endpoints, transport } = cluster;
  const client = createClient({ endpoints, transport });
  await client.createQueue("jobs");
  const jobs = client.queue("jobs");
  await jobs.send("x");
  const errors: unknown[] = [];
  const signals: AbortSignal[] = [];
  const worker = jobs.work(
    async (message, { signal }) => {
      signals.push(signal);
      if (message.attempt > 1) return;
      await settle(message, jobs);
      await new Promise<void>((resolve) => void transport.timers.schedule(60_000, resolve));
    },
    { onError: (error) => errors.push(error) },
  );
  await cluster.advance(120_000);
  expect(errors).toEqual([]);
  expect(signals.map(({ aborted }) => aborted)).toEqual(Array(deliveries).fill(false));
  expect(worker.stats()).toMatchObject({ completed: deliveries, lost: 0 });
  await worker.stop();
});

test.each([
  ["and that returns has its message deleted", true, []],
  ["and that throws has its message retried soon", false, [2]],
])("a handler whose ack failed %s", async (_, isCaught, counts) => {
  let failures = 1;
  const cluster = createTestCluster({
    time: "manual",
    intercept: ({ method }) =>
      method === "tombstone" && failures-- > 0 ? new KQueueyError("INTERNAL", "a fault") : "answer",
  });
  const { endpoints, transport } = cluster;
  const client = createClient({ endpoints, transport });
  await client.createQueue("jobs", { attributes: { visibilityTimeoutMs: 3_600_000 } });
  const jobs = client.queue("jobs");
  await jobs.send("x");
  const again: number[] = [];
  const worker = jobs.work(
    async (message) => {
      if (message.attempt > 1) again.push(message.attempt);
      const acked = message.ack();
      await (isCaught ? acked.catch(() => false) : acked);
    },
    { onError: () => undefined },
  );
  await cluster.advance(5_000);
  expect(again).toEqual(counts);
  expect(await client.describeQueue("jobs")).toMatchObject({ available: 0, inFlight: 0 });
  await worker.stop();
});
