/**
 * Tests a job that crashes the application of `--post`, with the client's worker in virtual time. The endpoint's
 * methods are replaced, so the tests open no connection.
 */
import { IncomingMessage } from "node:http";
import { Socket } from "node:net";
import { batchHandler, type MessageHandler, type NewQueueAttributes } from "@kqueuey/client";
import { startTestCluster } from "@kqueuey/client/testing";
import { afterEach, describe, expect, onTestFinished, test, vi } from "vitest";
import { Unavailable } from "./application.ts";
import { APPLICATION_CRASHES } from "./broken-connections.ts";
import { HttpApplication } from "./http-application.ts";
import { BrokenConnection, HttpEndpoint } from "./http-endpoint.ts";
import { JobHandlers } from "./job-handlers.ts";
import { OutageMonitor } from "./outage-monitor.ts";

/** Without jitter, the jobs that have crashed together always return together. */
const RETRY = { initialMs: 1_000, maxMs: 1_000, jitterPercent: 0 };
const LONG_RETRY = { attempts: 5, retry: { initialMs: 600_000, maxMs: 600_000 } };
const CRASH_MS = 1_000;
const ignore = (): void => undefined;

afterEach(() => void vi.restoreAllMocks());

test("a connection that breaks during a shutdown uses no attempt, even with large attributes", async () => {
  const kq = await startTestCluster();
  onTestFinished(() => kq.stop());
  const client = kq.client();
  await client.createQueue("q");
  await client.queue("q").send({ body: "job", attributes: { large: "x".repeat(5_000) } });
  const messages = await client.queue("q").receive();
  vi.spyOn(HttpEndpoint.prototype, "post").mockRejectedValue(new BrokenConnection("reset"));
  const options = { headers: {}, jobTimeoutMs: 1_000, stopping: AbortSignal.abort(), log: ignore };
  const application = new HttpApplication(new URL("http://127.0.0.1:1/"), options);
  const runs = messages.map((message) => application.run(message, new AbortController().signal));
  await expect(Promise.all(runs)).rejects.toThrow(Unavailable);
});

/** Starts a worker. Its application needs `jobMs` for a request, and a body with "poison" crashes it after a second. */
async function start(
  attributes: NewQueueAttributes,
  jobMs: number,
  maxMessages?: number,
  concurrency = 4,
) {
  const kq = await startTestCluster();
  onTestFinished(() => kq.stop());
  const client = kq.client();
  await client.createQueue("q", { attributes: { retry: RETRY, ...attributes } });
  const requests = new Set<(error: Error) => void>();
  const crash = (): void => {
    for (const reject of requests) reject(new BrokenConnection("reset"));
    requests.clear();
  };
  const head = Object.assign(new IncomingMessage(new Socket()), { statusCode: 200 });
  vi.spyOn(HttpEndpoint.prototype, "probe").mockResolvedValue(undefined);
  vi.spyOn(HttpEndpoint.prototype, "post").mockImplementation(
    ({ body }) =>
      new Promise((resolve, reject) => {
        const isPoison = Buffer.from(body).includes("poison");
        requests.add(reject);
        kq.transport.timers.schedule(isPoison ? CRASH_MS : jobMs, () => {
          if (isPoison && requests.has(reject)) crash();
          else if (requests.delete(reject)) resolve({ head, body: Buffer.alloc(0) });
        });
      }),
  );
  const stopping = new AbortController();
  const { signal } = stopping;
  const common = { stopping: signal, log: ignore, nowMs: () => 0 };
  const options = { headers: {}, jobTimeoutMs: undefined, ...common };
  const application = new HttpApplication(new URL("http://application.invalid"), options);
  const controls = { pause: ignore, resume: ignore };
  const monitor = new OutageMonitor({ application, worker: controls, ...common });
  const handlers = new JobHandlers({ client, queue: "q", monitor, forced: signal, ...common });
  const handle: MessageHandler =
    maxMessages === undefined
      ? (message, job) => handlers.runJob(application, message, job)
      : batchHandler((all, batch) => handlers.runBatch(application, all, batch), { maxMessages });
  const queue = client.queue("q");
  const worker = queue.work(handle, {
    concurrency,
    signal,
    stopTimeoutMs: 0,
    onError: ignore,
    ...{ [APPLICATION_CRASHES]: application.crashes },
  });
  const deadLetters = async (): Promise<unknown[]> =>
    (await client.peekMessages("q.dead")).messages.map(({ text }) => text);
  const drained = async (): Promise<void> => {
    for (let step = 0; step < 60; step++) {
      await kq.advance("5s");
      const { available, inFlight, delayed } = await client.describeQueue("q");
      if (available + inFlight + delayed === 0) return;
    }
  };
  return { kq, client, queue, worker, requests, crash, drained, deadLetters, stopping };
}

describe.each([
  ["single jobs", undefined],
  ["batches", 2],
])("with %s", (_, maxMessages) => {
  test("short neighbours of a crashing job do not wait for the queue's retry delay", async () => {
    const { kq, queue, worker } = await start(LONG_RETRY, 2_000, maxMessages);
    await queue.sendBatch(["a", "b", "poison", "c"]);
    await kq.advance("20s");
    expect(worker.stats()).toMatchObject({ completed: 3, failed: 1 });
  });

  test.each([1, 2, 3].flatMap((attempts) => [2_000, 20_000].map((jobMs) => [attempts, jobMs])))(
    "a job that crashes the application dies alone (attempts: %d, neighbours of %d ms)",
    async (attempts, jobMs) => {
      const { queue, worker, drained, deadLetters } = await start({ attempts }, jobMs, maxMessages);
      await queue.sendBatch(["a", "b", "poison", "c"]);
      await drained();
      expect([await deadLetters(), worker.stats().completed]).toEqual([["poison"], 3]);
    },
  );
});

test("the neighbours of a crashing job finish in a queue without attempts", async () => {
  const { kq, client, queue, worker } = await start({}, 2_000);
  await queue.sendBatch(["a", "b", "poison", "c"]);
  await kq.until(() => worker.stats().completed === 3, "3m");
  expect((await client.peekMessages("q", { state: "all" })).messages).toContainEqual(
    expect.objectContaining({ text: "poison" }),
  );
});

test("a suspect does not run beside a crashing job that has further attempts", async () => {
  const { queue, worker, drained, deadLetters } = await start({ attempts: 2 }, 20_000);
  worker.pause();
  await queue.send("a");
  for (const message of await queue.receive()) await message.release();
  await queue.send("poison");
  worker.resume();
  await drained();
  expect([await deadLetters(), worker.stats().completed]).toEqual([["poison"], 1]);
});

test("a repeat does not wait for a long job for which a suspect is waiting", async () => {
  const { kq, queue, worker, requests, crash } = await start({ attempts: 3 }, 60_000);
  worker.pause();
  // Both jobs are redelivered in this order, and only the second is on its last attempt.
  await queue.sendBatch(["long", "suspect"]);
  const [long, suspect] = await queue.receive({ maxMessages: 2 });
  await suspect?.release();
  for (const message of [long, ...(await queue.receive())]) await message?.release();
  await queue.send("other");
  worker.resume();
  await kq.until(() => requests.size === 3);
  crash();
  await kq.advance("1s");
  expect(requests.size).toBe(2);
});

test.each([undefined, 2])(
  "a connection that breaks during a shutdown is an interruption, of which ten are free (batches of %s)",
  async (maxMessages) => {
    const { kq, queue, worker, requests, crash, stopping, drained, deadLetters } = await start(
      { attempts: 1 },
      60_000,
      maxMessages,
    );
    worker.pause();
    await queue.send("job");
    for (let count = 0; count < 10; count++) {
      const earlier = queue.work(() => new Promise(ignore), { stopTimeoutMs: 0 });
      await kq.until(() => earlier.stats().running === 1, "1m");
      void earlier.stop();
    }
    worker.resume();
    await kq.until(() => requests.size === 1, "1m");
    stopping.abort("SIGTERM");
    crash();
    await drained();
    expect(await deadLetters()).toEqual(["job"]);
  },
);

test("a waiting suspect occupies no handler", async () => {
  const { kq, queue, requests, crash } = await start({ attempts: 1 }, 20_000);
  await queue.sendBatch(["a", "b", "c", "d"]);
  await kq.until(() => requests.size === 4);
  crash();
  await kq.advance("1s");
  expect(requests.size).toBe(1);
  await queue.sendBatch(["e", "f", "g"]);
  await kq.advance("1s");
  expect(requests.size).toBe(4);
});

test.each([
  ["jobs with further attempts", 2, undefined],
  ["batches on their only attempt", 1, 2],
])("after one restart of the application, %s run together", async (_, attempts, maxMessages) => {
  const { kq, queue, worker, requests, crash } = await start({ attempts }, 20_000, maxMessages);
  await queue.sendBatch(["a", "b", "c", "d"]);
  await kq.advance("1s");
  expect(requests.size).toBeGreaterThan(1);
  crash();
  await kq.advance("21s");
  expect(worker.stats().completed).toBe(4);
});

test.each([
  ["a queue without limits", {}],
  ["a queue with limits", { limit: { inFlight: 30 } }],
])("after two restarts, all long jobs of %s run again within a minute", async (_, limits) => {
  const attributes = { ...LONG_RETRY, ...limits };
  const { kq, queue, worker, requests, crash } = await start(attributes, 600_000, undefined, 30);
  await queue.sendBatch(Array.from({ length: 30 }, (_job, index) => `job ${index}`));
  for (let restart = 0; restart < 2; restart++) {
    await kq.until(() => requests.size === 30);
    crash();
  }
  await kq.advance("8s");
  expect(requests.size).toBeLessThanOrEqual(2);
  await kq.advance("55s");
  expect([requests.size, worker.stats().failed]).toEqual([30, 0]);
});

test("the breaks after the first are reported as crashes, so another worker learns of them", async () => {
  const { kq, queue, worker } = await start({ attempts: 3 }, 0);
  await queue.send("poison");
  await kq.until(() => worker.stats().failed === 2);
  worker.pause();
  await kq.advance("2s");
  const received: unknown[] = [];
  queue.work((message) => void received.push(message));
  await kq.until(() => received.length > 0);
  expect(received).toMatchObject([{ turn: "exclusive" }]);
});
