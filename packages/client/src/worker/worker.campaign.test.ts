/** Tests workers and `messages()`: concurrency, lease renewal, retries, timeouts and graceful shutdown. */
import { KQueueyError } from "@kqueuey/contract";
import { describe, expect, test } from "vitest";
import type { MessageContext } from "../api/queue-handle-types.ts";
import type { Message } from "../api/types.ts";
import { createClient } from "../client.ts";
import { createTestCluster, type TestRequest, type Verdict } from "../testing/index.ts";

async function start() {
  const requests: TestRequest[] = [];
  const rules = { verdict: (_request: TestRequest): Verdict => "answer" };
  const cluster = createTestCluster({
    time: "manual",
    intercept: (request) => {
      requests.push(request);
      return rules.verdict(request);
    },
  });
  const { endpoints, transport } = cluster;
  const client = createClient({ endpoints, transport });
  await client.createQueue("q");
  const count = (method: string) => requests.filter((request) => request.method === method).length;
  return { cluster, client, queue: client.queue("q"), rules, count };
}

/** Returns a handler that runs until the test finishes or fails it. */
function gate() {
  const started: {
    message: Message;
    context: MessageContext;
    finish: () => void;
    fail: (e: unknown) => void;
  }[] = [];
  const handler = (message: Message, context: MessageContext): Promise<void> =>
    new Promise((resolve, reject) => {
      started.push({ message, context, finish: resolve, fail: reject });
    });
  return { started, handler };
}

describe("Queue.work", () => {
  test("a worker handles every message once and acknowledges the messages in batches", async () => {
    const { cluster, client, queue, count } = await start();
    await queue.sendBatch(Array.from({ length: 500 }, (_, i) => `${i}`));
    const seen = new Set<string>();
    await using worker = queue.work((message) => void seen.add(message.text), { concurrency: 100 });
    await cluster.advance(100);
    expect(seen.size).toBe(500);
    expect(await client.describeQueue("q")).toMatchObject({ available: 0, inFlight: 0 });
    expect(count("tombstone")).toBeLessThan(20);
    expect(worker.stats()).toEqual({ running: 0, waiting: 0, completed: 500, failed: 0, lost: 0 });
  });

  test("a worker respects its concurrency and prefetch limits", async () => {
    const { cluster, client, queue } = await start();
    await queue.sendBatch(Array.from({ length: 20 }, (_, i) => `${i}`));
    const { started, handler } = gate();
    const worker = queue.work(handler, { concurrency: 3, prefetch: 4 });
    await cluster.advance(100);
    expect(worker.stats()).toMatchObject({ running: 3, waiting: 4 });
    expect(await client.describeQueue("q")).toMatchObject({ available: 13, inFlight: 7 });
    started[0]?.finish();
    await cluster.advance(100);
    expect(started.length).toBe(4);
    for (let i = 0; i < 30; i++) {
      for (const each of started) each.finish();
      await cluster.advance(20);
    }
    expect(worker.stats()).toMatchObject({ running: 0, waiting: 0, completed: 20 });
    await worker.stop();
  });

  test("the lease of a running message is renewed for as long as needed", async () => {
    const { cluster, client, queue, count } = await start();
    await queue.sendBatch(["a", "b"]);
    const { started, handler } = gate();
    const worker = queue.work(handler, {
      concurrency: 1,
      prefetch: 1,
      visibilityTimeoutMs: 10_000,
    });
    await cluster.advance(600_000);
    expect(started.length).toBe(1);
    expect(started[0]?.context.signal.aborted).toBe(false);
    expect(worker.stats()).toMatchObject({ running: 1, waiting: 0, lost: 0 });
    expect(await client.describeQueue("q")).toMatchObject({ available: 1, inFlight: 1 });
    // The lease is renewed each time that half of its length has elapsed.
    expect(count("extend")).toBeGreaterThanOrEqual(119);
    expect(count("extend")).toBeLessThanOrEqual(130);
    started[0]?.finish();
    await cluster.advance(1);
    started[1]?.finish();
    await cluster.advance(1);
    expect(started[1]?.message.attempt).toBe(1);
    await worker.stop();
    expect(await client.describeQueue("q")).toMatchObject({ available: 0, inFlight: 0 });
  });

  test("a handler is aborted before its lease expires when renewals fail", async () => {
    const { cluster, queue, rules } = await start();
    await queue.send("x");
    const { started, handler } = gate();
    const errors: unknown[] = [];
    const onError = (error: unknown): void => void errors.push(error);
    const worker = queue.work(handler, { visibilityTimeoutMs: 10_000, onError });
    await cluster.advance(0);
    rules.verdict = ({ method }) => (method === "extend" ? "ignore" : "answer");
    const running = started[0];
    if (running === undefined) throw new Error("the handler did not start");
    const { signal } = running.context;
    let remainingMs: number | undefined;
    signal.addEventListener("abort", () => {
      remainingMs = running.message.remainingMs();
    });
    await cluster.advance(8_900);
    expect(signal.aborted).toBe(false);
    await cluster.advance(200);
    expect(signal.aborted).toBe(true);
    expect(remainingMs).toBeGreaterThan(0);
    expect(signal.reason).toMatchObject({ code: "RECEIPT_STALE" });
    expect(worker.stats().lost).toBe(1);
    running.fail(signal.reason);
    await worker.stop();
    expect(errors).toEqual([signal.reason]);
    expect(worker.stats().failed).toBe(0);
  });

  test("a handler that blocks the event loop learns of a lost lease by reading its signal", async () => {
    const { cluster, queue } = await start();
    await queue.send("x");
    const seen: boolean[] = [];
    const worker = queue.work(
      (_message, context) => {
        seen.push(context.signal.aborted);
        cluster.jump(9_100);
        seen.push(context.signal.aborted);
      },
      { visibilityTimeoutMs: 10_000, onError: () => {} },
    );
    await cluster.advance(0);
    expect(seen).toEqual([false, true]);
    expect(worker.stats()).toMatchObject({ completed: 0, lost: 1 });
    await worker.stop();
  });

  test.for([
    ["none of a running handler", true, 0],
    ["those of a handler that has returned", false, 1],
  ] as const)(
    "of the follow-up messages, an ack in onError after a lost lease stores %s",
    async ([, readsSignal, stored]) => {
      const { cluster, client, queue } = await start();
      await client.setQueueAttributes("q", { attempts: 1 });
      await client.createQueue("other");
      await queue.send("x");
      const acks: unknown[] = [];
      const worker = queue.work(
        (_message, context) => {
          context.send("other", "next");
          cluster.jump(9_100);
          if (readsSignal) context.signal.throwIfAborted();
        },
        { visibilityTimeoutMs: 10_000, onError: (_, message) => void acks.push(message?.ack()) },
      );
      await cluster.advance(500);
      await worker.stop();
      expect(await acks[0]).toBe(true);
      expect((await client.exportMessages("other")).messages).toHaveLength(stored);
    },
  );

  test("a lease that was ended elsewhere is noticed at the next renewal", async () => {
    const { cluster, client, queue } = await start();
    await queue.send("x");
    const { started, handler } = gate();
    const worker = queue.work(handler, { visibilityTimeoutMs: 10_000, onError: () => {} });
    await cluster.advance(0);
    await client.purgeQueue("q");
    await cluster.advance(5_100);
    expect(started[0]?.context.signal.reason).toMatchObject({ code: "RECEIPT_STALE" });
    started[0]?.finish();
    await worker.stop();
  });

  test("a failed renewal is retried before the lease is considered lost", async () => {
    const { cluster, queue, rules } = await start();
    await queue.send("x");
    const { started, handler } = gate();
    const worker = queue.work(handler, { visibilityTimeoutMs: 10_000 });
    await cluster.advance(0);
    let failures = 3;
    rules.verdict = ({ method }) =>
      method === "extend" && failures-- > 0 ? new KQueueyError("INTERNAL", "a fault") : "answer";
    await cluster.advance(60_000);
    expect(started[0]?.context.signal.aborted).toBe(false);
    started[0]?.finish();
    await worker.stop();
  });

  test("a message whose handler throws is retried with exponential backoff", async () => {
    const { cluster, queue } = await start();
    await queue.send("x");
    const deliveries: number[] = [];
    const errors: string[] = [];
    const worker = queue.work(
      (message) => {
        deliveries.push(message.attempt);
        if (message.attempt < 4) throw new Error("not yet");
      },
      { onError: (error, message) => errors.push(`${String(error)} ${message?.text}`) },
    );
    await cluster.advance(900);
    expect(deliveries).toEqual([1]);
    await cluster.advance(200);
    expect(deliveries).toEqual([1, 2]);
    await cluster.advance(2_100);
    expect(deliveries).toEqual([1, 2, 3]);
    await cluster.advance(4_100);
    expect(deliveries).toEqual([1, 2, 3, 4]);
    expect(errors).toEqual(Array(3).fill("Error: not yet x"));
    expect(worker.stats()).toMatchObject({ completed: 1, failed: 3 });
    await worker.stop();
  });

  test("the retry option sets the backoff, and invalid values are rejected", async () => {
    const { cluster, queue } = await start();
    await queue.send("x");
    const deliveries: number[] = [];
    const worker = queue.work(
      (message) => {
        deliveries.push(message.attempt);
        throw new Error("never");
      },
      { retry: { initialMs: 100, factor: 10, maxMs: 2_000, jitterPercent: 0 }, onError: () => {} },
    );
    for (const [ms, count] of [
      [99, 1],
      [2, 2],
      [990, 2],
      [20, 3],
      [1_900, 3],
      [200, 4],
      [2_100, 5],
    ]) {
      await cluster.advance(ms ?? 0);
      expect(deliveries.length).toBe(count);
    }
    await worker.stop();
    const wrong: [object, string][] = [
      [{ retry: { jitterPercent: 200 } }, "retry.jitterPercent"],
      [{ retry: 5 }, "retry is 5"],
      [{ retry: {}, retryDelayMs: () => 0 }, "set only one"],
    ];
    for (const [options, text] of wrong) expect(() => queue.work(() => {}, options)).toThrow(text);
  });

  test("nothing is prefetched while a message is on its last attempt", async () => {
    const { cluster, client, queue } = await start();
    await client.createQueue("dead");
    const deadLetter = { queue: "dead", maximumReceives: 2 };
    await client.setQueueAttributes("q", { deadLetter });
    await queue.sendBatch(Array.from({ length: 6 }, (_, i) => `${i}`));
    const { started, handler } = gate();
    const options = { concurrency: 1, prefetch: 5, retryDelayMs: () => 0, onError: () => {} };
    const worker = queue.work(handler, options);
    await cluster.advance(0);
    expect(worker.stats()).toMatchObject({ running: 1, waiting: 5 });
    // The first message's last attempt starts after the other five have finished.
    for (let i = 0; i < 6; i++) {
      if (i === 0) started[i]?.fail(new Error("failed"));
      else started[i]?.finish();
      await cluster.advance(10);
    }
    expect(started[6]?.message.attempt).toBe(2);
    await queue.sendBatch(["a", "b"]);
    await cluster.advance(30_000);
    expect(worker.stats()).toMatchObject({ running: 1, waiting: 0 });
    expect(await client.describeQueue("q")).toMatchObject({ available: 2, inFlight: 1 });
    started[6]?.finish();
    await cluster.advance(10);
    expect(started[7]?.message.attempt).toBe(1);
    started[7]?.finish();
    await cluster.advance(10);
    started[8]?.finish();
    await worker.stop();
  });

  test("a worker does not acknowledge a message that its handler has already acknowledged or released", async () => {
    const { cluster, client, queue, count } = await start();
    await queue.sendBatch(["ack", "release"]);
    const worker = queue.work(async (message) => {
      if (message.text === "ack") await message.ack();
      else await message.release({ delayMs: 60_000 });
    });
    await cluster.advance(10);
    expect(await client.describeQueue("q")).toMatchObject({
      available: 0,
      inFlight: 0,
      delayed: 1,
    });
    expect(count("tombstone") + count("release")).toBe(2);
    await worker.stop();
  });

  test("a handler that exceeds handlerTimeoutMs is aborted, and its message is redelivered", async () => {
    const { cluster, client, queue } = await start();
    await queue.send("x");
    const { started, handler } = gate();
    const options = { handlerTimeoutMs: 60_000, visibilityTimeoutMs: 10_000, onError: () => {} };
    const worker = queue.work(handler, { ...options, retryDelayMs: () => 0 });
    await cluster.advance(59_000);
    expect(started[0]?.context.signal.aborted).toBe(false);
    await cluster.advance(1_000);
    expect(started[0]?.context.signal.reason).toMatchObject({ code: "DEADLINE_EXCEEDED" });
    started[0]?.fail(new Error("stopped"));
    await cluster.advance(100);
    expect(started[1]?.message.attempt).toBe(2);
    started[1]?.finish();
    await worker.stop();
    expect(await client.describeQueue("q")).toMatchObject({ available: 0, inFlight: 0 });
  });

  test("a handler that ignores its timeout counts as failed, and no second handler starts for its message until it ends", async () => {
    const { cluster, client, queue } = await start();
    await queue.send("x");
    const { started, handler } = gate();
    const errors: unknown[] = [];
    const worker = queue.work(handler, {
      handlerTimeoutMs: 5_000,
      visibilityTimeoutMs: 1_000,
      onError: (error) => errors.push(error),
    });
    await cluster.advance(5_000);
    expect(errors).toMatchObject([{ code: "DEADLINE_EXCEEDED" }]);
    await cluster.advance(20_000);
    expect(started.length).toBe(1);
    started[0]?.finish();
    await cluster.advance(2_000);
    expect(started.length).toBe(2);
    started[1]?.finish();
    await worker.stop();
    expect(worker.stats()).toMatchObject({ completed: 1, failed: 1 });
    expect(await client.describeQueue("q")).toMatchObject({ available: 0, inFlight: 0 });
  });

  test("a handler that finishes after its lease has ended is reported and counted as lost", async () => {
    const { cluster, client, queue } = await start();
    await queue.send("x");
    const { started, handler } = gate();
    const errors: unknown[] = [];
    const worker = queue.work(handler, {
      onError: (error) => errors.push(error),
      concurrency: 1,
      prefetch: 0,
    });
    await cluster.advance(0);
    await queue.release([started[0]?.message.receiptHandle ?? ""]);
    const [other] = await client.queue("q").receive();
    expect(other?.attempt).toBe(2);
    started[0]?.finish();
    await cluster.advance(10);
    expect(errors).toMatchObject([{ code: "RECEIPT_STALE" }]);
    expect(worker.stats()).toMatchObject({ completed: 1, lost: 1 });
    await worker.stop();
  });

  test("a worker on a missing queue starts soon after the queue is created", async () => {
    const { cluster, client, queue } = await start();
    await client.deleteQueue("q");
    const errors: unknown[] = [];
    const seen: string[] = [];
    const worker = queue.work((message) => void seen.push(message.text), {
      onError: (error) => errors.push(error),
    });
    await cluster.advance(60_000);
    expect(errors.length).toBeLessThan(8);
    await client.createQueue("q");
    await queue.send("first");
    await cluster.advance(600);
    expect(seen).toEqual(["first"]);
    await worker.stop();
  });

  test("failed polls are reported and retried with backoff", async () => {
    const { cluster, client, queue } = await start();
    await client.deleteQueue("q");
    const errors: unknown[] = [];
    const seen: string[] = [];
    const worker = queue.work((message) => void seen.push(message.text), {
      onError: (error) => errors.push(error),
    });
    await cluster.advance(1_500);
    expect(errors.length).toBe(2);
    expect(errors[0]).toMatchObject({ code: "QUEUE_NOT_FOUND" });
    await client.createQueue("q");
    await queue.send("back");
    await cluster.advance(3_000);
    expect(seen).toEqual(["back"]);
    await worker.stop();
  });
});

describe("Worker.stop", () => {
  test("stopping releases prefetched messages at once and waits for running handlers", async () => {
    const { cluster, client, queue } = await start();
    await queue.sendBatch(["a", "b", "c"]);
    const { started, handler } = gate();
    const abort = new AbortController();
    const worker = queue.work(handler, { concurrency: 1, prefetch: 2, signal: abort.signal });
    await cluster.advance(0);
    expect(worker.stats()).toMatchObject({ running: 1, waiting: 2 });
    let finished = false;
    void worker.finished.then(() => {
      finished = true;
    });
    abort.abort();
    await cluster.settle();
    expect(await client.describeQueue("q")).toMatchObject({ available: 2, inFlight: 1 });
    expect(finished).toBe(false);
    started[0]?.finish();
    await worker.finished;
    expect(await client.describeQueue("q")).toMatchObject({ available: 2, inFlight: 0 });
    expect(started.length).toBe(1);
  });

  test("an idle worker stops at once, and its cancelled poll leases nothing", async () => {
    const { cluster, client, queue } = await start();
    const worker = queue.work(() => {});
    await cluster.advance(100);
    await worker.stop();
    await queue.send("x");
    expect(await client.describeQueue("q")).toMatchObject({ available: 1, inFlight: 0 });
  });

  test("handlers are aborted shortly before stopTimeoutMs, and abandoned if they ignore it", async () => {
    const { cluster, client, queue } = await start();
    await queue.sendBatch(["a", "b"]);
    const { started, handler } = gate();
    const errors: unknown[] = [];
    const onError = (error: unknown): void => void errors.push(error);
    const worker = queue.work(handler, { stopTimeoutMs: 5_000, onError });
    await cluster.advance(0);
    const [a, b] = started;
    a?.context.signal.addEventListener("abort", () => a.fail(a.context.signal.reason));
    let finished = false;
    void worker.stop().then(() => {
      finished = true;
    });
    await cluster.advance(4_500);
    expect(a?.context.signal.reason).toMatchObject({ code: "CANCELLED" });
    expect(b?.context.signal.aborted).toBe(true);
    expect(finished).toBe(false);
    await cluster.advance(500);
    expect(finished).toBe(true);
    // A graceful shutdown is not an error.
    expect(errors).toEqual([]);
    expect(worker.stats().failed).toBe(0);
    // The abandoned handler's lease is no longer renewed, so its message is redelivered when it expires.
    await cluster.advance(30_000);
    expect(await client.describeQueue("q")).toMatchObject({ available: 2, inFlight: 0 });
  });

  test("stop finishes within stopTimeoutMs, and reports one error, when no node responds", async () => {
    const { cluster, queue, rules } = await start();
    await queue.sendBatch(["a", "b", "c"]);
    const { started, handler } = gate();
    const errors: unknown[] = [];
    const onError = (error: unknown): void => void errors.push(error);
    const options = { concurrency: 2, prefetch: 1, stopTimeoutMs: 10_000, onError };
    const worker = queue.work(handler, options);
    await cluster.advance(0);
    rules.verdict = () => "ignore";
    let finished = false;
    void worker.stop().then(() => {
      finished = true;
    });
    started[0]?.finish();
    started[1]?.fail(new Error("failed"));
    await cluster.advance(9_900);
    expect(finished).toBe(false);
    await cluster.advance(100);
    expect(finished).toBe(true);
    await cluster.advance(120_000);
    const unconfirmed = { code: "OUTCOME_UNKNOWN", details: { unconfirmed: 1 } };
    expect(errors).toMatchObject([{ message: "failed" }, unconfirmed]);
  });

  test("a worker whose signal is already aborted never polls", async () => {
    const { cluster, queue, count } = await start();
    await queue.work(() => {}, { signal: AbortSignal.abort() }).finished;
    await cluster.advance(1_000);
    expect(count("receive")).toBe(0);
  });

  test("stop() from inside a handler neither hangs nor handles a message twice", async () => {
    const { cluster, client, queue } = await start();
    await queue.sendBatch(["a", "b", "c"]);
    const seen: string[] = [];
    const worker = queue.work((message) => {
      seen.push(message.text);
      void worker.stop();
    });
    await cluster.advance(10);
    await worker.finished;
    expect(seen).toEqual(["a"]);
    expect(await client.describeQueue("q")).toMatchObject({ available: 2, inFlight: 0 });
  });

  test("client.close() stops its workers first", async () => {
    const { cluster, client, queue } = await start();
    await queue.send("x");
    const seen: string[] = [];
    const worker = queue.work((message) => void seen.push(message.text));
    await cluster.advance(10);
    await client.close();
    await worker.finished;
    expect(seen).toEqual(["x"]);
  });
});

describe("Queue.messages", () => {
  test("messages() yields one message at a time and releases prefetched ones when the loop exits", async () => {
    const { cluster, client, queue } = await start();
    await queue.sendBatch(["a", "b", "c", "d"]);
    const seen: string[] = [];
    const loop = (async () => {
      for await (const message of queue.messages({ prefetch: 3, visibilityTimeoutMs: 5_000 })) {
        seen.push(message.text);
        if (message.text === "b") break;
        expect(await message.ack()).toBe(true);
      }
    })();
    await cluster.advance(10);
    await loop;
    expect(seen).toEqual(["a", "b"]);
    expect(await client.describeQueue("q")).toMatchObject({ available: 2, inFlight: 1 });
  });

  test("a slow loop body keeps the lease of the current message only", async () => {
    const { cluster, client, queue } = await start();
    await queue.sendBatch(["a", "b"]);
    const iterator = queue.messages({ visibilityTimeoutMs: 5_000 });
    const first = iterator.next();
    await cluster.advance(120_000);
    expect(await client.describeQueue("q")).toMatchObject({ available: 1, inFlight: 1 });
    const { value } = await first;
    expect(await value?.ack()).toBe(true);
    expect((await iterator.next()).value?.attempt).toBe(1);
    await iterator.return();
  });

  test("the signal ends a messages() loop without an error", async () => {
    const { cluster, queue } = await start();
    const abort = new AbortController();
    const iterator = queue.messages({ signal: abort.signal });
    const next = iterator.next();
    await cluster.advance(100);
    abort.abort();
    expect(await next).toEqual({ done: true, value: undefined });
    const none = queue.messages({ signal: AbortSignal.abort() });
    expect((await none.next()).done).toBe(true);
  });

  test("a failed poll ends a messages() loop with its error", async () => {
    const { client } = await start();
    await expect(client.queue("nowhere").messages().next()).rejects.toMatchObject({
      code: "QUEUE_NOT_FOUND",
    });
  });
});
