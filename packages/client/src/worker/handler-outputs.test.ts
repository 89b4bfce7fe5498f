/** Tests a worker's follow-up messages, results, progress, retries and pacing. */
import { describe, expect, onTestFinished, test } from "vitest";
import { POSITIVE, startJobCluster, textsIn } from "../../test/job-cluster.ts";
import { js } from "../../test/untyped.ts";
import {
  createClient,
  type JobContext,
  type JobHandler,
  KQueueyError,
  RetryLater,
  type WorkOptions,
} from "../index.ts";
import { createTestCluster, type LocalCluster } from "../testing/index.ts";

const ignore = (): void => {};

function sleep(kq: LocalCluster, ms: number): Promise<void> {
  return new Promise((resolve) => kq.transport.timers.schedule(ms, resolve));
}

describe("follow-up messages and results", () => {
  test("only messages with outputs use Complete, and the others are acknowledged in a batch", async () => {
    const methods: string[] = [];
    const cluster = createTestCluster({
      time: "manual",
      intercept: ({ method, queue }) => {
        if (method === "complete" || method === "tombstone") methods.push(`${method} ${queue}`);
        return "answer";
      },
    });
    const client = createClient(cluster);
    onTestFinished(() => client.close());
    await client.createQueue("q");
    await client.queue("q").sendBatch(["a", "b", { body: "c", keepResultMs: 5_000 }]);
    client.queue("q").work(() => "a value");
    await cluster.advance(100);
    expect(methods.sort()).toEqual(["complete q", "tombstone q"]);
  });

  test("under faults and failed attempts, each follow-up message is stored exactly once", async () => {
    const { kq, client, queue } = await startJobCluster(
      {},
      { nodes: 3, faults: { seed: 4, lostResponses: 5 } },
    );
    const bodies = Array.from({ length: 30 }, (_, at) => `m${at}`);
    await queue.sendBatch(bodies);
    queue.work(
      ({ text, receiveCount }, { send }) => {
        send("other", text);
        if (receiveCount === 1) throw new Error("the first attempt fails");
      },
      { onError: ignore },
    );
    while ((await textsIn(client, "q")).length > 0) await kq.advance("2s");
    await kq.advance("5s");
    expect((await textsIn(client, "other")).toSorted()).toEqual(bodies.toSorted());
  });

  test("a job does not run again while too many follow-up messages are in transit", async () => {
    let hasRoom = false;
    const cluster = createTestCluster({
      time: "manual",
      intercept: ({ method }) =>
        method === "complete" && !hasRoom ? new KQueueyError("LIMIT_REACHED", "no room") : "answer",
    });
    const client = createClient(cluster);
    onTestFinished(() => client.close());
    await client.createQueue("q", { attributes: { visibilityTimeoutMs: 2_000 } });
    await client.createQueue("other");
    await client.queue("q").send("a");
    const errors: unknown[] = [];
    const worker = client
      .queue("q")
      .work(({ receiveCount }, { send }) => send("other", `run ${receiveCount}`), {
        onError: (error) => void errors.push(error),
      });
    await cluster.advance(15_000);
    expect(errors).toMatchObject([{ code: "LIMIT_REACHED" }]);
    hasRoom = true;
    await cluster.advance(2_000);
    expect(await textsIn(client, "other")).toEqual(["run 1"]);
    expect(worker.stats()).toMatchObject({ completed: 1, failed: 0 });
  });

  const tooMany: JobHandler = (_, { send }) => {
    for (let count = 0; count <= 100; count++) send("other", "x");
  };
  const tooLarge: JobHandler = (_, { send }) => {
    for (let count = 0; count < 5; count++) send("other", new Uint8Array(1_000_000));
  };
  test.for<[string, JobHandler, string]>([
    ["a missing queue", (_, { send }) => send("missing", "x"), "QUEUE_NOT_FOUND"],
    ["an empty key", (_, { send }) => send("other", { data: 1, key: "" }), "INVALID_ARGUMENT"],
    ["too many messages", tooMany, "INVALID_ARGUMENT"],
    ["too many bytes", tooLarge, "MESSAGE_TOO_LARGE"],
    ["a result that is too large", () => "x".repeat(65_535), "MESSAGE_TOO_LARGE"],
    ["a result that is not JSON", () => 1n, "INVALID_MESSAGE"],
  ])("%s fails the attempt, and nothing is sent", async ([, handler, code]) => {
    const { kq, client, queue } = await startJobCluster();
    await queue.send({ body: "a", keepResultMs: 5_000 });
    const errors: unknown[] = [];
    const worker = queue.work(handler, { onError: (error) => void errors.push(error) });
    await kq.until(async () => (await client.describeQueue("q")).delayed === 1, "1m");
    expect(errors).toMatchObject([{ code }]);
    expect(worker.stats()).toMatchObject({ completed: 0, failed: 1, running: 0 });
    expect(await textsIn(client, "other")).toEqual([]);
  });

  test("a follow-up message is validated by its handle's schema, even an asynchronous one", async () => {
    const { kq, client, queue } = await startJobCluster();
    const other = client.queue("other", {
      schema: POSITIVE,
    });
    await queue.sendBatch([{ data: -1 }, { data: 1 }]);
    const worker = queue.work(({ data }, { send }) => send(other, { data: Number(data) }), {
      onError: ignore,
    });
    await kq.until(async () => (await textsIn(client, "other")).length > 0, "1m");
    expect(await textsIn(client, "other")).toEqual(["1"]);
    expect(worker.stats()).toMatchObject({ completed: 1, failed: 1 });
  });

  test("follow-up messages that can no longer be sent cause an error", async () => {
    const { kq, queue } = await startJobCluster();
    await queue.send("a");
    const errors: unknown[] = [];
    let kept: JobContext | undefined;
    const worker = queue.work(
      async (message, context) => {
        kept = context;
        context.send("other", "x");
        await message.ack();
      },
      { onError: (error) => void errors.push(error) },
    );
    await kq.until(() => worker.stats().completed === 1);
    expect(errors).toMatchObject([{ message: expect.stringContaining("discarded") }]);
    expect(() => kept?.send("other", "y")).toThrow("after the handler had ended");
    expect(() => kept?.progress(js(5))).toThrow("the progress is 5");
  });

  test("a FIFO group keeps its order when its messages have follow-up messages", async () => {
    const { kq, client } = await startJobCluster();
    await Promise.all(["a.fifo", "b.fifo"].map((name) => client.createQueue(name)));
    const bodies = Array.from({ length: 20 }, (_, at) => `m${at}`);
    await client
      .queue("a.fifo")
      .sendBatch(bodies.map((body) => ({ body, groupId: "g", key: body })));
    client
      .queue("a.fifo")
      .work(({ text }, { send }) => send("b.fifo", { body: text, groupId: "g" }));
    await kq.until(async () => (await client.describeQueue("b.fifo")).available === 20, "20s");
    expect(await textsIn(client, "b.fifo")).toEqual(bodies);
  });

  test("the latest progress is stored with the next lease renewal", async () => {
    const { kq, queue } = await startJobCluster({ visibilityTimeoutMs: 10_000 });
    const { messageId } = await queue.send({ body: "a", keepResultMs: 5_000 });
    queue.work(async (_, { progress }) => {
      progress("10 %");
      progress("20 %");
      await sleep(kq, 8_000);
    });
    await kq.advance("6s");
    expect(await queue.result(messageId)).toMatchObject({ status: "running", progress: "20 %" });
  });
});

describe("retries", () => {
  const HOUR_MS = 3_600_000;
  test.for<[string, WorkOptions, Error, number]>([
    ["the queue's policy by default", {}, new Error("x"), 2],
    ["the worker's retry option", { retry: { first: 3 * HOUR_MS } }, new Error("x"), 3],
    ["the worker's retryDelayMs", { retryDelayMs: () => 24 * HOUR_MS }, new Error("x"), 24],
    ["the delay of a RetryLater", {}, new RetryLater("x", { delayMs: 5 * HOUR_MS }), 5],
  ])("a failed message waits for %s", async ([, options, error, hours]) => {
    const { kq, client, queue } = await startJobCluster({
      retry: { initialMs: 2 * HOUR_MS, jitterPercent: 0 },
    });
    const { messageId } = await queue.send("a");
    const errors: unknown[] = [];
    queue.work(() => Promise.reject(error), {
      ...options,
      onError: (each) => void errors.push(each),
    });
    await kq.advance("1s");
    const { remainingMs = 0 } = await client.explainMessage("q", messageId);
    expect(Math.round(remainingMs / 60_000)).toBe(hours * 60);
    expect(errors).toEqual([error]);
  });

  test("a hold stops its group, including prefetched messages, and no other group", async () => {
    const { kq, queue } = await startJobCluster();
    const started: string[] = [];
    const worker = queue.work(
      async ({ text, receiveCount }) => {
        started.push(text);
        await sleep(kq, 100);
        if (text === "a1" && receiveCount === 1)
          throw new RetryLater("429", { holdGroupMs: 60_000 });
      },
      { concurrency: 1, prefetch: 5, onError: ignore },
    );
    await queue.sendBatch(
      ["a1", "a2", "b1", "a3"].map((body) => ({ body, groupId: body.charAt(0) })),
    );
    await kq.advance("59s");
    expect(started).toEqual(["a1", "b1"]);
    await kq.advance("3s");
    expect(worker.stats()).toMatchObject({ completed: 4, failed: 1 });
  });
});

describe("pacing", () => {
  test("messages that the first poll received in excess from a limited queue lose no attempt", async () => {
    const { kq, queue } = await startJobCluster({ limit: { inFlight: 1_000 } });
    await queue.sendBatch(["a", "b", "c", "d"]);
    const counts: number[] = [];
    queue.work(({ receiveCount }) => void counts.push(receiveCount), {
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
});
