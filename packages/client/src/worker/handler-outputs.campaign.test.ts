/** Tests a worker's follow-up messages, results and progress. */

import { EventEmitter, once } from "node:events";
import { describe, expect, onTestFinished, test } from "vitest";
import { POSITIVE, startJobCluster, textsIn } from "../../test/job-cluster.ts";
import { sleep } from "../../test/queue-kinds.ts";
import { js } from "../../test/untyped.ts";
import {
  batchHandler,
  createClient,
  KQueueyError,
  type Message,
  type MessageContext,
  type MessageHandler,
  type QueueHandle,
} from "../index.ts";
import { createTestCluster } from "../testing/index.ts";

const ignore = (): void => {};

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
      ({ text, attempt }, { send }) => {
        send("other", text);
        if (attempt === 1) throw new Error("the first attempt fails");
      },
      { onError: ignore },
    );
    while ((await textsIn(client, "q")).length > 0) await kq.advance("2s");
    await kq.advance("5s");
    expect((await textsIn(client, "other")).toSorted()).toEqual(bodies.toSorted());
  });

  const NO_ROOM = ["LIMIT_REACHED", "STORAGE_FULL", "THROTTLED", "DEADLINE_EXCEEDED"] as const;
  test.for(NO_ROOM)("a job does not run again while its completion fails with %s", async (code) => {
    let hasRoom = false;
    const cluster = createTestCluster({
      time: "manual",
      intercept: ({ method }) =>
        method === "complete" && !hasRoom ? new KQueueyError(code, "no room") : "answer",
    });
    const client = createClient({ ...cluster, timeoutMs: 1_000 });
    onTestFinished(() => client.close());
    await client.createQueue("q", { attributes: { visibilityTimeoutMs: 2_000 } });
    await client.createQueue("other");
    await client.queue("q").send("a");
    const errors: unknown[] = [];
    const worker = client
      .queue("q")
      .work(({ attempt }, { send }) => send("other", `run ${attempt}`), {
        onError: (error) => void errors.push(error),
      });
    await cluster.advance(15_000);
    // A timeout is no answer, so the call is still being retried and has not failed.
    expect(errors).toMatchObject(code === "DEADLINE_EXCEEDED" ? [] : [{ code }]);
    hasRoom = true;
    await cluster.advance(2_000);
    expect(await textsIn(client, "other")).toEqual(["run 1"]);
    expect(worker.stats()).toMatchObject({ completed: 1, failed: 0 });
  });

  const tooMany: MessageHandler = (_, { send }) => {
    for (let count = 0; count <= 100; count++) send("other", "x");
  };
  const tooLarge: MessageHandler = (_, { send }) => {
    for (let count = 0; count < 5; count++) send("other", new Uint8Array(1_000_000));
  };
  test.for<[string, MessageHandler, string]>([
    ["a missing queue", (_, { send }) => send("missing", "x"), "QUEUE_NOT_FOUND"],
    ["an empty key", (_, { send }) => send("other", { data: 1, key: "" }), "INVALID_ARGUMENT"],
    ["too many messages", tooMany, "INVALID_ARGUMENT"],
    ["too many bytes", tooLarge, "MESSAGE_TOO_LARGE"],
    ["a third argument", (_, { send }) => js(send)("other", "x", {}), "INVALID_ARGUMENT"],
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

  test.for([
    ["is too large", "x".repeat(70_000), "the result has 70002 bytes"],
    ["is not JSON", 1n, "the result cannot be serialised"],
  ] as const)(
    "a job whose result %s succeeds with its follow-up messages, and its call rejects",
    async ([, result, cause]) => {
      const { kq, client, queue } = await startJobCluster({ attempts: 5 });
      const errors: unknown[] = [];
      const worker = queue.work(
        (message, { send }) => {
          send("other", message.text);
          return message.text === "returns"
            ? result
            : queue.complete(message, { result }).then(ignore);
        },
        { onError: (error) => void errors.push(error) },
      );
      const details = { status: "done", lastError: expect.stringContaining(cause) };
      for (const text of ["returns", "completes"])
        await Promise.all([
          expect(queue.call(text)).rejects.toMatchObject({ details }),
          kq.advance(200),
        ]);
      expect(await textsIn(client, "other")).toEqual(["returns", "completes"]);
      expect(worker.stats()).toMatchObject({ completed: 2, failed: 0 });
      expect(errors).toMatchObject(Array(2).fill({ message: expect.stringContaining(cause) }));
    },
  );

  type Acknowledge = (message: Message, queue: QueueHandle) => Promise<unknown>;
  const ACKNOWLEDGEMENTS: [string, Acknowledge][] = [
    ["message.ack", (message) => message.ack()],
    ["queue.tombstone", (message, queue) => queue.tombstone([message])],
    ["queue.tombstone with a handle", (message, queue) => queue.tombstone([message.receiptHandle])],
    ["queue.complete", (message, queue) => queue.complete(message, {})],
    ["queue.complete with a handle", (message, queue) => queue.complete(message.receiptHandle, {})],
  ];
  test.for(ACKNOWLEDGEMENTS)(
    "%s stores the handler's follow-up messages, and later ones throw",
    async ([, acknowledge]) => {
      const { kq, client, queue } = await startJobCluster();
      await queue.sendBatch(["with", "without"]);
      const errors: unknown[] = [];
      const worker = queue.work(
        async (message, { send }) => {
          if (message.text === "with") send("other", "first");
          const acknowledged = acknowledge(message, queue);
          expect(() => send("other", "late")).toThrow("had been acknowledged");
          await acknowledged;
          expect(await textsIn(client, "q")).not.toContain(message.text);
        },
        { onError: (error) => void errors.push(error) },
      );
      await kq.advance("1m");
      expect([errors, await textsIn(client, "other")]).toEqual([[], ["first"]]);
      expect(worker.stats()).toMatchObject({ completed: 2, failed: 0 });
    },
  );

  test.for(ACKNOWLEDGEMENTS.slice(0, 3))(
    "a call rejects if its handler uses %s before it returns the result",
    async ([, acknowledge]) => {
      const { kq, queue } = await startJobCluster();
      queue.work((message) => acknowledge(message, queue).then(() => 42), { onError: ignore });
      const rejected = expect(queue.call("a")).rejects.toThrow("acknowledged the message before");
      await Promise.all([rejected, kq.advance(200)]);
    },
  );

  test.for(ACKNOWLEDGEMENTS)(
    "%s in onError stores no follow-up message of the handler that has thrown",
    async ([, acknowledge]) => {
      const { kq, client, queue } = await startJobCluster();
      await queue.send("a");
      queue.work(
        (_, { send }) => {
          send("other", "receipt");
          throw new Error("the payment has failed");
        },
        { onError: (_, message) => void (message && acknowledge(message, queue)) },
      );
      await kq.advance(500);
      expect([await textsIn(client, "q"), await textsIn(client, "other")]).toEqual([[], []]);
    },
  );

  test.for(["timeout", "stop"])(
    "an ack in onError stores no follow-up message of a handler that a %s has cut short",
    async (cause) => {
      const { kq, client, queue } = await startJobCluster();
      await queue.send("a");
      const worker = queue.work(
        (_, { send, signal }) => {
          send("other", "first half");
          return new Promise((resolve) =>
            signal.addEventListener("abort", () => resolve(undefined)),
          );
        },
        {
          onError: (_, message) => void message?.ack(),
          stopTimeoutMs: 2_000,
          ...(cause === "timeout" && { handlerTimeoutMs: 100 }),
        },
      );
      await kq.advance(500);
      const stopped = worker.stop();
      await kq.advance("5s");
      await stopped;
      expect([await textsIn(client, "q"), await textsIn(client, "other")]).toEqual([[], []]);
    },
  );

  test.for([
    ["ack", "handler"],
    ["complete", "handler"],
    ["ack", "batch handler"],
  ] as const)(
    "a late %s in onError stores no follow-up message of a %s that is still running",
    async ([action, kind]) => {
      const { kq, client, queue } = await startJobCluster();
      await queue.send("a");
      const events = new EventEmitter();
      const hang = async ({ send }: Pick<MessageContext, "send">): Promise<void> => {
        send("other", "first half");
        await once(events, "acknowledged");
      };
      const settle = async (message: Message): Promise<void> => {
        await once(events, "logged");
        await (action === "ack" ? message.ack() : queue.complete(message, {}));
        events.emit("acknowledged");
      };
      const worker = queue.work(
        kind === "handler"
          ? (_, context) => hang(context)
          : batchHandler(async (messages, batch) => {
              for (const message of messages) await hang(batch.job(message));
            }),
        { handlerTimeoutMs: 100, onError: (_, message) => void (message && settle(message)) },
      );
      // A batch reports its timeout only when it abandons the call.
      await kq.advance(kind === "handler" ? 500 : 5_500);
      expect(events.emit("logged")).toBe(true);
      await kq.advance(100);
      events.emit("acknowledged");
      await worker.stop();
      expect([await textsIn(client, "q"), await textsIn(client, "other")]).toEqual([[], []]);
    },
  );

  test.for(["handler", "batch handler"])(
    "an ack in onError stores no follow-up message of a %s that has released its job and returned",
    async (kind) => {
      const { kq, client, queue } = await startJobCluster();
      await queue.send("a");
      const giveUp = async (
        message: Message,
        { send }: Pick<MessageContext, "send">,
      ): Promise<void> => {
        send("other", "first half");
        await message.release({ delayMs: 60_000 });
      };
      const acks: unknown[] = [];
      const worker = queue.work(
        kind === "handler"
          ? giveUp
          : batchHandler(async (messages, batch) => {
              for (const message of messages) await giveUp(message, batch.job(message));
            }),
        { onError: (_, message) => void acks.push(message?.ack()) },
      );
      await kq.advance(500);
      await worker.stop();
      expect(await Promise.all(acks)).toHaveLength(1);
      expect(await textsIn(client, "other")).toEqual([]);
    },
  );

  test("a handler that onError resumes after its timeout stores its follow-up messages with its own ack", async () => {
    const { kq, client, queue } = await startJobCluster();
    await queue.send("a");
    const events = new EventEmitter();
    const worker = queue.work(
      async (message, { send }) => {
        send("other", "first half");
        await once(events, "reported");
        send("other", "second half");
        await message.ack();
      },
      { handlerTimeoutMs: 100, onError: () => void events.emit("reported") },
    );
    await kq.advance(500);
    await worker.stop();
    expect(await textsIn(client, "other")).toEqual(["first half", "second half"]);
  });

  test("an ack in onError stores no follow-up message of a failed job of a batch", async () => {
    const { kq, client, queue } = await startJobCluster();
    await queue.sendBatch(["a", "b"]);
    const handler = batchHandler((messages, batch) => {
      for (const message of messages) batch.job(message).send("other", message.text);
      throw new Error("the payments have failed");
    });
    queue.work(handler, { onError: (_, message) => void message?.ack() });
    await kq.advance("5s");
    expect([await textsIn(client, "q"), await textsIn(client, "other")]).toEqual([[], []]);
  });

  test("queue.complete stores its own follow-up messages after those of the handler", async () => {
    const { kq, client, queue } = await startJobCluster();
    await queue.send("a");
    queue.work(async (message, { send }) => {
      send("other", "first");
      await queue.complete(message, { send: [{ queue: "other", message: "second" }] });
    });
    await kq.advance(200);
    expect(await textsIn(client, "other")).toEqual(["first", "second"]);
  });

  test("a batch handler's tombstone stores follow-up messages and keeps the order of its outcomes", async () => {
    const { kq, client, queue } = await startJobCluster();
    await queue.sendBatch(["a", "b", "c"]);
    let outcomes: string[] = [];
    queue.work(
      batchHandler(async (messages, batch) => {
        const [first] = messages;
        await first?.ack();
        for (const message of messages.slice(1, 2)) batch.job(message).send("other", message.text);
        outcomes = (await queue.tombstone(messages.toReversed())).map(({ outcome }) => outcome);
      }),
    );
    await kq.advance("5s");
    expect([outcomes, await textsIn(client, "other")]).toEqual([
      ["effective", "effective", "gone"],
      ["b"],
    ]);
  });

  test("a handler whose ack has failed still stores its follow-up messages when it returns", async () => {
    const { kq, client, queue } = await startJobCluster();
    await queue.send("a");
    queue.work(async (message, { send }) => {
      send("later", "x");
      await expect(message.ack()).rejects.toMatchObject({ code: "QUEUE_NOT_FOUND" });
      await client.createQueue("later");
    });
    await kq.advance(500);
    expect([await textsIn(client, "q"), await textsIn(client, "later")]).toEqual([[], ["x"]]);
  });

  test("a unique job succeeds with any return value if no sender has asked for its result", async () => {
    const { kq, queue } = await startJobCluster({ attempts: 5 });
    await queue.send({ body: "a", slot: "s", replace: false });
    const worker = queue.work(() => 1n);
    await kq.advance(200);
    expect(worker.stats()).toMatchObject({ completed: 1, failed: 0 });
  });

  test("a worker that stops during an outage counts its unconfirmed acknowledgements", async () => {
    const outage = new KQueueyError("UNAVAILABLE", "no leader");
    const cluster = createTestCluster({
      time: "manual",
      intercept: ({ method }) =>
        method === "complete" || method === "tombstone" ? outage : "answer",
    });
    const client = createClient(cluster);
    await client.createQueue("q");
    await client.queue("q").sendBatch(["a", { body: "b", keepResultMs: 5_000 }]);
    const worker = client.queue("q").work(() => 1, { stopTimeoutMs: 1_000, onError: () => {} });
    await cluster.advance(100);
    await Promise.all([worker.stop(), cluster.advance(1_000)]);
    expect(worker.stats()).toMatchObject({ completed: 2, unconfirmed: 2 });
    await Promise.all([client.close(), cluster.advance(5_000)]);
    expect(worker.stats()).toMatchObject({ completed: 2, unconfirmed: 2 });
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
    let kept: MessageContext | undefined;
    const worker = queue.work(
      async (message, context) => {
        kept = context;
        context.send("other", "x");
        await message.release({ delayMs: 60_000 });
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
