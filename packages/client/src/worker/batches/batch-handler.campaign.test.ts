/** Tests how a worker fills, bisects and settles batches. */
import { describe, expect, expectTypeOf, test } from "vitest";
import { POSITIVE, startJobCluster, textsIn } from "../../../test/job-cluster.ts";
import { sleep } from "../../../test/queue-kinds.ts";
import {
  type BatchContext,
  type BatchHandler,
  type BatchHandlerOptions,
  batchHandler,
  DeadLetter,
  type Message,
  type NewQueueAttributes,
  Postpone,
  type WorkOptions,
} from "../../index.ts";

const succeed = (): void => undefined;
const hang = (): Promise<void> => new Promise(succeed);

/** Starts a queue with one message for each letter. It allows one attempt, so a counted attempt is a dead letter. */
async function start(letters: string, name = "jobs", attributes: NewQueueAttributes = {}) {
  const { kq, client } = await startJobCluster();
  await client.createQueue(name, { attributes: { attempts: 1, ...attributes } });
  const queue = client.queue(name);
  const send = async (body: string) =>
    (await queue.send({ body, key: body, groupId: "g", keepResultMs: 60_000 })).messageId;
  const ids = await Promise.all([...letters].map(send));
  const calls: string[] = [];
  const errors: string[] = [];
  const work = (
    handler: BatchHandler,
    limits: BatchHandlerOptions = {},
    options: WorkOptions = {},
  ) => {
    const recorded: BatchHandler = (messages, batch) => {
      calls.push(messages.map(({ text }) => text).join(""));
      return handler(messages, batch);
    };
    return queue.work(batchHandler(recorded, limits), {
      concurrency: 1,
      onError: (error, message) => errors.push(`${message?.text}: ${String(error)}`),
      ...options,
    });
  };
  const dead = async () => {
    const { messages } = await client.peekMessages(name, { state: "dead", limit: 100 });
    return messages
      .map(({ text }) => text)
      .sort()
      .join("");
  };
  return { kq, client, queue, send, ids, calls, errors, work, dead };
}

function throwFor(letters: string): BatchHandler {
  return (messages) => {
    for (const { text } of messages) if (letters.includes(text)) throw new Error(`bad ${text}`);
  };
}

function forEach(handle: (message: Message, batch: BatchContext) => void): BatchHandler {
  return (messages, batch) => {
    for (const message of messages) handle(message, batch);
  };
}

function rejectOnAbort({ signal }: BatchContext): Promise<never> {
  return new Promise((_, reject) => signal.addEventListener("abort", () => reject(signal.reason)));
}

describe.each(["jobs", "jobs.fifo"])("a batch handler on the queue %s", (name) => {
  test("a full batch starts at once, and a partial one keeps its leases until maxWaitMs", async () => {
    const { kq, calls, work } = await start("abcde", name);
    const worker = work(
      succeed,
      { maxMessages: 3, maxWaitMs: 3_000 },
      { visibilityTimeoutMs: 1_000 },
    );
    await kq.advance(2_900);
    expect(worker.stats()).toEqual({ running: 0, waiting: 2, completed: 3, failed: 0, lost: 0 });
    await kq.advance(300);
    expect(calls).toEqual(["abc", "de"]);
  });

  test("a batch stays within maxBytes, and a larger message runs alone", async () => {
    const { kq, send, calls, work } = await start("", name);
    for (const [letter, size] of Object.entries({ a: 500, b: 500, c: 700, d: 1_500, e: 1_000 }))
      await kq
        .client()
        .queue(name)
        .send({ body: letter.repeat(size), key: letter, groupId: "g" });
    await send("f");
    const worker = work(succeed, { maxBytes: 1_000, maxWaitMs: 100 });
    await kq.until(() => worker.stats().completed === 6);
    expect(calls.map(({ length }) => length)).toEqual([1_000, 700, 1_500, 1_000, 1]);
  });

  test.each([
    { limit: { inFlight: 2 } },
    { groupLimit: { inFlight: 2 } },
    { groupOverrides: { g: { inFlight: 2 } } },
  ])("a batch does not wait under %j", async (attributes) => {
    const { kq, calls, work } = await start("abcd", name, attributes);
    work(succeed, { maxWaitMs: 60_000 });
    await kq.advance(500);
    expect(calls).toEqual(["ab", "cd"]);
  });

  test("bad messages in both halves cost the others no attempt", async () => {
    const { kq, errors, work, dead } = await start("abcdefgh", name);
    const worker = work(throwFor("bg"));
    await kq.advance(500);
    expect([await dead(), errors]).toEqual(["bg", ["b: Error: bad b", "g: Error: bad g"]]);
    expect(worker.stats()).toMatchObject({ running: 0, completed: 6, failed: 2 });
  });

  test("only the successful call's follow-up messages and results are stored", async () => {
    const { kq, client, queue, ids, work } = await start("abc", name);
    work((messages, batch) => {
      for (const message of messages) {
        batch.job(message).send("other", message.text);
        batch.setResult(message, messages.length);
      }
      throwFor("c")(messages, batch);
    });
    await kq.advance(500);
    expect(await textsIn(client, "other")).toEqual(["a", "b"]);
    expect((await queue.result(ids[0] ?? "")).data).toBe(2);
  });

  test("retryAlone repeats a message in its own call, where it can fail", async () => {
    const { kq, calls, work, dead } = await start("abc", name);
    work(forEach((message, { retryAlone }) => message.text === "c" && retryAlone(message, "no")));
    await kq.advance(500);
    expect([calls, await dead()]).toEqual([["abc", "c"], "c"]);
  });

  test("a thrown Postpone delays the whole batch without using attempts", async () => {
    const { kq, calls, errors, work } = await start("abc", name);
    const worker = work(() => calls.length > 1 || Promise.reject(new Postpone({ delayMs: 500 })));
    await kq.advance(400);
    expect(calls).toEqual(["abc"]);
    await kq.until(() => worker.stats().completed === 3);
    expect(errors).toEqual([]);
  });

  test.each([
    ["obeys", rejectOnAbort],
    ["ignores", hang],
  ])("only the slow message fails if the handler %s its timeout", async (_, wait) => {
    const { kq, calls, errors, work, dead } = await start("abc", name);
    const worker = work(
      (_, batch) => calls.at(-1)?.includes("b") && wait(batch),
      {},
      { handlerTimeoutMs: 100 },
    );
    await kq.until(() => worker.stats().completed === 2, "20s");
    expect([calls, await dead()]).toEqual([["abc", "a", "b", "c"], "b"]);
    expect(errors).toEqual([expect.stringMatching(/^b: .*timed out/)]);
  });

  test.each([
    ["fills", 2_000],
    ["runs", 0],
  ])(
    "a message that is cancelled while its batch %s does not fail the others",
    async (_, maxWaitMs) => {
      const { kq, queue, ids, calls, errors, work } = await start("abc", name);
      const worker = work(
        (_, batch) => calls.at(-1)?.includes("b") && rejectOnAbort(batch),
        { maxWaitMs },
        { visibilityTimeoutMs: 1_000 },
      );
      await kq.advance(100);
      await queue.cancel(ids[1] ?? "", { running: true });
      await kq.until(() => worker.stats().completed === 2);
      expect([(await queue.result(ids[1] ?? "")).status, errors]).toEqual(["cancelled", []]);
    },
  );

  test.each([
    ["filling", 60_000],
    ["running", 0],
  ])("a stop returns a %s batch without using attempts", async (_, maxWaitMs) => {
    const { kq, queue, errors, work } = await start("abc", name);
    const worker = work((_, batch) => rejectOnAbort(batch), { maxWaitMs }, { stopTimeoutMs: 500 });
    await kq.advance(100);
    await Promise.all([worker.stop(), kq.advance(600)]);
    const returned = await queue.receive({ maxMessages: 10 });
    expect([returned.map(({ attempt }) => attempt), errors]).toEqual([[1, 1, 1], []]);
  });

  test("a message that the handler acknowledged before it threw is not repeated", async () => {
    const { kq, calls, work } = await start("abc", name);
    work(async (messages) => {
      if (messages.length < 3) return;
      await messages[0]?.ack();
      throw new Error("late");
    });
    await kq.advance(500);
    expect(calls).toEqual(["abc", "b", "c"]);
  });

  test("after a crash, redeliveries run alone on their last attempt", async () => {
    const { kq, queue, calls, work } = await start("abc", name, { attempts: 2 });
    await queue.receive({ maxMessages: 3, visibilityTimeoutMs: 100 });
    const worker = work(succeed);
    await kq.until(() => worker.stats().completed === 3);
    expect(calls.sort()).toEqual(["a", "b", "c"]);
  });

  test("a typed queue dead-letters invalid data without passing it to the handler", async () => {
    const { kq, client, dead } = await start("102", name);
    const seen: number[] = [];
    client.queue(name, { schema: POSITIVE }).work(
      batchHandler((messages) => seen.push(...messages.map(({ data }) => data))),
      { invalidData: "dead-letter", onError: succeed },
    );
    await kq.advance(500);
    expect([seen, await dead()]).toEqual([[1, 2], "0"]);
  });
});

test("each marked message gets the usual treatment for its error", async () => {
  const { kq, work, dead } = await start("abcd", "jobs", { attempts: 3 });
  const marks = new Map([
    ["a", new Error("no")],
    ["b", new DeadLetter("never")],
    ["c", new Postpone({ delayMs: 100 })],
  ]);
  const done: string[] = [];
  work(
    forEach((message, { fail }) => {
      const error = marks.get(message.text);
      if (marks.delete(message.text)) fail(message, error);
      else done.push(`${message.text}${message.attempt}`);
    }),
  );
  await kq.until(() => done.length === 3);
  expect([done, await dead()]).toEqual([["d1", "c1", "a2"], "b"]);
});

test.each<[string, (message: Message, batch: BatchContext) => void]>([
  ["is marked as failed", (message, batch) => batch.fail(message, new Error("no"))],
  [
    "has a follow-up message that the cluster refuses",
    (message, batch) => batch.job(message).send("missing", "x"),
  ],
  ["is released by the handler", (message) => void message.release()],
])("the later messages of a FIFO group return uncounted if one %s", async (_, fail) => {
  const { kq, calls, work, dead } = await start("abcd", "jobs.fifo");
  work(forEach((message, batch) => message.text === "b" && fail(message, batch)));
  await kq.advance(500);
  expect([calls, await dead()]).toEqual([["abcd", "cd"], "b"]);
});

test("a FIFO message that the handler has deleted by its receipt handle does not block its group", async () => {
  const { kq, queue, calls, work, dead } = await start("ab", "jobs.fifo");
  work(async (messages, batch) => {
    for (const message of messages) {
      if (message.text === "a") await queue.tombstone([message.receiptHandle]);
      else batch.fail(message, "no");
    }
  });
  await kq.advance(500);
  expect([calls, await dead()]).toEqual([["ab"], "b"]);
});

test("a hold on a group also stops its messages in the rest of the batch", async () => {
  const { kq, calls, work } = await start("abc");
  work(
    forEach((message, { retryAlone }) => retryAlone(message, new Postpone({ holdGroupMs: 9_000 }))),
  );
  await kq.advance(500);
  expect(calls).toEqual(["abc", "a"]);
});

test("a batch keeps filling under a rate limit", async () => {
  const limit = { rate: { count: 1, perMs: 100 } };
  const { kq, calls, work } = await start("abcd", "jobs", { limit });
  work(succeed, { maxMessages: 4, maxWaitMs: 60_000 });
  await kq.advance(1_000);
  expect(calls).toEqual(["abcd"]);
});

test("concurrency counts batches, and the worker holds no further messages", async () => {
  const { kq, client, calls, work } = await start("abcdef");
  work(() => sleep(kq, 300), { maxMessages: 2 }, { concurrency: 2 });
  await kq.advance(200);
  expect([calls, (await client.describeQueue("jobs")).available]).toEqual([["ab", "cd"], 2]);
  await kq.advance(600);
});

test("an outage slows the bisection down, and a pause returns the rest of the batch", async () => {
  const { kq, client, queue, calls, work } = await start("");
  await queue.sendBatch(Array.from({ length: 100 }, () => "x"));
  const worker = work(throwFor("x"));
  await kq.advance(3_000);
  expect(calls.length).toBeLessThan(25);
  worker.pause();
  await kq.advance(100);
  expect([worker.stats().failed, (await client.describeQueue("jobs")).available]).toEqual([8, 92]);
});

test("an error that no single message causes is reported once", async () => {
  const { kq, errors, work } = await start("abcd");
  const worker = work(({ length }) => length > 1 && Promise.reject(new Error("too many")));
  await kq.advance(500);
  expect([worker.stats().completed, errors]).toEqual([4, ["undefined: Error: too many"]]);
});

test("a worker with too many abandoned calls returns its messages and stops receiving", async () => {
  const { kq, client, calls, errors, work } = await start("abcdefghijkl");
  work(hang, {}, { handlerTimeoutMs: 1 });
  await kq.until(() => errors.some((text) => text.includes("stopped receiving")), "2m");
  await kq.advance(500);
  expect([calls.length, (await client.describeQueue("jobs")).available]).toEqual([11, 2]);
});

test("marks for a copy of a message or after the call, and invalid options, are rejected", async () => {
  const { kq, work } = await start("a");
  const marks: (() => void)[] = [];
  const worker = work(
    forEach((message, { fail }) =>
      marks.push(
        () => fail({ ...message }, "no"),
        () => fail(message, "no"),
      ),
    ),
  );
  await kq.until(() => worker.stats().completed === 1);
  expect(marks[0]).toThrow("one of the messages");
  expect(marks[1]).toThrow("after the handler had ended");
  for (const options of [
    { maxMessages: 0 },
    { maxMessages: 1_001 },
    { maxWaitMs: 300_001 },
    { maxBytes: 0 },
  ])
    expect(() => batchHandler(succeed, options)).toThrow("it must be");
});

test("a wrapped batch handler runs batches of one message", async () => {
  const { kq, queue, dead } = await start("ab");
  const handler = batchHandler(
    forEach((message, { fail }) => message.text === "b" && fail(message, "no")),
  );
  const worker = queue.work((message, job) => handler(message, job), { onError: succeed });
  await kq.advance(500);
  expect([worker.stats().completed, await dead()]).toEqual([1, "b"]);
});

test("a batch handler gets the data and result types of its queue", async () => {
  const { client } = await startJobCluster();
  const lengths = client.queue<string, number>("q");
  lengths.work(
    batchHandler((messages, batch) => {
      expectTypeOf(batch).toEqualTypeOf<BatchContext<number>>();
      for (const message of messages) batch.setResult(message, message.data.length);
    }),
  );
  expect((await lengths.call({ data: "abc" })).data).toBe(3);
});
