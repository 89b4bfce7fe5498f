/** Tests `send` and `sendBatch`: batching, backpressure, timeouts, failures and FIFO order. */
import { create, toBinary } from "@bufbuild/protobuf";
import { KQueueyError, SendResponseSchema } from "@kqueuey/contract";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import type { ClientOptions } from "../api/client-types.ts";
import type { NewMessage } from "../api/new-message.ts";
import { createClient } from "../client.ts";
import { RpcClient } from "../rpc/rpc-client.ts";
import { createTestCluster, type TestRequest, type Verdict } from "../testing/index.ts";

/** Starts a cluster. Requests are recorded, and `rules.verdict` decides what happens to each. */
async function start(clientOptions: Partial<ClientOptions> = {}) {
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
  const client = createClient({ endpoints, transport, ...clientOptions });
  await client.createQueue("q");
  requests.length = 0;
  const sends = () => requests.filter(({ method }) => method === "send").length;
  return { cluster, client, queue: client.queue("q"), requests, sends, rules };
}

describe("send", () => {
  test("a repeated key is reported as a duplicate by send, and counted by sendBatch", async () => {
    const { queue } = await start();
    const first = await queue.send({ body: "a", key: "k" });
    expect(first).not.toHaveProperty("duplicate");
    expect(await queue.send({ body: "b", key: "k" })).toEqual({ ...first, duplicate: true });
    const batch = await queue.sendBatch([{ body: "c", key: "k" }, "d"]);
    expect(batch).toMatchObject({ sent: 2, duplicates: 1 });
  });

  test("the warning in a node's response is emitted once per queue", async () => {
    const { queue } = await start();
    const warn = vi.spyOn(process, "emitWarning").mockImplementation(() => undefined);
    onTestFinished(() => warn.mockRestore());
    const warning = "a message expires 10 s after it is due";
    const response = toBinary(SendResponseSchema, create(SendResponseSchema, { warning }));
    const node = vi
      .spyOn(RpcClient.prototype, "call")
      .mockImplementation(async (call) =>
        call.read(response, 0, { firstSentMs: 0, roundTripMs: 0 }),
      );
    onTestFinished(() => node.mockRestore());
    await queue.sendBatch([{ body: "a", delayMs: 590_000 }]);
    await queue.sendBatch([{ body: "b", delayMs: 590_000 }]);
    expect(warn.mock.calls).toEqual([
      [expect.stringMatching(/^queue q: .* expires 10 s after/), "KQueueySendWarning"],
    ]);
  });

  test("sends in one event-loop iteration share a batch, and each gets its own id", async () => {
    const { queue, sends } = await start();
    const all = await Promise.all(Array.from({ length: 50 }, (_, i) => queue.send(`${i}`)));
    expect(sends()).toBe(1);
    expect(all.map(({ sequence }) => sequence)).toEqual(
      Array.from({ length: 50 }, (_, i) => i + 1),
    );
    expect(new Set(all.map(({ messageId }) => messageId)).size).toBe(50);
  });

  test("a single send is sent immediately, and later sends wait for lingerMs while a batch is in flight", async () => {
    const { cluster, queue, sends, rules } = await start({ batch: { lingerMs: 5 } });
    await queue.send("alone");
    expect(sends()).toBe(1);
    rules.verdict = () => "ignore";
    const stuck = queue.send("stuck").catch(() => "failed");
    await cluster.settle();
    rules.verdict = () => "answer";
    const gathered = [queue.send("a")];
    await cluster.advance(3);
    gathered.push(queue.send("b"));
    expect(sends()).toBe(2);
    await cluster.advance(2);
    await Promise.all(gathered);
    expect(sends()).toBe(3);
    await cluster.advance(30_000);
    expect(await stuck).toBe("failed");
  });

  test("a batch is sent as soon as it reaches its message or byte limit", async () => {
    const { queue, sends } = await start({ batch: { maxMessages: 10, maxBytes: 1_000 } });
    await Promise.all(Array.from({ length: 25 }, () => queue.send("x")));
    expect(sends()).toBe(3);
    await Promise.all(Array.from({ length: 4 }, () => queue.send("x".repeat(400))));
    expect(sends()).toBe(5);
  });

  test("send is rejected with THROTTLED beyond maxPendingBytes", async () => {
    const { cluster, queue, rules } = await start({
      batch: { maxPendingBytes: 1_000, maxMessages: 1, maxInFlight: 1 },
    });
    rules.verdict = () => "ignore";
    const codes: Promise<string>[] = [];
    for (let i = 0; i < 5; i++) {
      const sent = queue.send("x".repeat(400));
      codes.push(
        sent.then(
          () => "sent",
          (error: KQueueyError) => error.code,
        ),
      );
    }
    await cluster.advance(200_000);
    expect((await Promise.all(codes)).filter((code) => code === "THROTTLED").length).toBe(3);
  });

  test("a signal cancels only its own send, and a message that was still queued is not sent", async () => {
    const { cluster, client, queue, rules } = await start({ batch: { maxInFlight: 1 } });
    rules.verdict = ({ method }) => (method === "send" ? "ignore" : "answer");
    const abort = new AbortController();
    const stuck = queue.send("stuck", { timeoutMs: 5_000 }).catch((e: KQueueyError) => e.code);
    await cluster.settle();
    const ended = queue.send("ended", { signal: abort.signal }).catch((e: KQueueyError) => e.code);
    const kept = queue.send("kept");
    abort.abort();
    expect(await ended).toBe("CANCELLED");
    rules.verdict = () => "answer";
    await cluster.advance(5_000);
    expect(await stuck).toBe("DEADLINE_EXCEEDED");
    await kept;
    expect(await client.describeQueue("q")).toMatchObject({ available: 1 });
    expect(await queue.send("x", { signal: abort.signal }).catch((e: KQueueyError) => e.code)).toBe(
      "CANCELLED",
    );
  });

  test("a send rejects with the error that the cluster returned", async () => {
    const { queue, rules } = await start();
    rules.verdict = () => new KQueueyError("ACCESS_DENIED", "no");
    expect(await queue.send("x").catch((e: KQueueyError) => e.code)).toBe("ACCESS_DENIED");
  });
});

describe("sendBatch", () => {
  test("sendBatch returns ids in message order when asked to", async () => {
    const { queue } = await start({ batch: { maxMessages: 2 } });
    const { sent, ids } = await queue.sendBatch(["a", "b", "c"], { ids: true });
    expect(sent).toBe(3);
    expect(ids?.map((id) => id?.sequence)).toEqual([1, 2, 3]);
  });

  test("sendBatch reads an async source no faster than it sends", async () => {
    const { cluster, queue, rules } = await start({ batch: { maxMessages: 10, maxInFlight: 2 } });
    let given = 0;
    async function* source(): AsyncGenerator<NewMessage> {
      for (; given < 1_000; given++) yield `${given}`;
    }
    rules.verdict = () => "ignore";
    const sending = queue
      .sendBatch(source(), { timeoutMs: 5_000 })
      .catch((e: KQueueyError) => e.code);
    await cluster.settle();
    expect(given).toBeLessThanOrEqual(20);
    await cluster.advance(5_000);
    expect(await sending).toBe("DEADLINE_EXCEEDED");
    expect(given).toBeLessThanOrEqual(31);
  });

  test("messages from a slow source are sent after the linger time", async () => {
    const { cluster, client, queue } = await start({ batch: { lingerMs: 5 } });
    let giveMore: () => void = () => {};
    async function* source(): AsyncGenerator<NewMessage> {
      yield "a";
      await new Promise<void>((resolve) => {
        giveMore = resolve;
      });
      yield "b";
    }
    const sending = queue.sendBatch(source());
    await cluster.advance(5);
    expect(await client.describeQueue("q")).toMatchObject({ available: 1 });
    giveMore();
    expect(await sending).toMatchObject({ sent: 2 });
  });

  test("a failed chunk rejects sendBatch by default, or is listed with failures: return", async () => {
    const { queue, rules } = await start({ batch: { maxMessages: 2, maxInFlight: 1 } });
    let sends = 0;
    rules.verdict = () => (++sends === 2 ? new KQueueyError("ACCESS_DENIED", "no") : "answer");
    const thrown = await queue.sendBatch(["a", "b", "c", "d", "e"]).catch((e: unknown) => e);
    expect(thrown).toMatchObject({ code: "ACCESS_DENIED" });
    sends = 0;
    const result = await queue.sendBatch(["a", "b", "c", "d", "e"], {
      failures: "return",
      ids: true,
    });
    expect(result.sent).toBe(3);
    expect(result.failures.map(({ index }) => index)).toEqual([2, 3]);
    expect(result.ids?.map((id) => id !== undefined)).toEqual([true, true, false, false, true]);
  });

  test("a source that throws rejects sendBatch with its error, after the chunks in flight", async () => {
    const { client, queue } = await start({ batch: { maxMessages: 1 } });
    let closed = false;
    async function* source(): AsyncGenerator<NewMessage> {
      try {
        yield "a";
        throw new RangeError("the file ended early");
      } finally {
        closed = true;
      }
    }
    await expect(queue.sendBatch(source())).rejects.toThrow("the file ended early");
    expect(closed).toBe(true);
    expect(await client.describeQueue("q")).toMatchObject({ available: 1 });
  });

  test("the signal cancels sendBatch even while the source is blocked", async () => {
    const { cluster, queue } = await start();
    const abort = new AbortController();
    async function* source(): AsyncGenerator<NewMessage> {
      yield "a";
      await new Promise(() => {});
    }
    const sending = queue.sendBatch(source(), { signal: abort.signal });
    const code = sending.catch((error: KQueueyError) => error.code);
    await cluster.advance(100);
    abort.abort();
    expect(await code).toBe("CANCELLED");
  });

  test("an invalid message is listed as a failure, or rejects sendBatch with the progress so far", async () => {
    const { queue } = await start({ batch: { maxMessages: 2 } });
    const messages = ["a", "b", "c", "", "e"];
    const result = await queue.sendBatch(messages, { failures: "return", ids: true });
    expect(result).toMatchObject({ sent: 4, failures: [{ index: 3 }] });
    expect(result.ids?.map((id) => id !== undefined)).toEqual([true, true, true, false, true]);
    await expect(queue.sendBatch(messages)).rejects.toMatchObject({
      code: "INVALID_MESSAGE",
      message: "message 3: a message's body must not be empty; 2 messages were stored",
      details: { sent: 2, firstFailed: 3 },
    });
  });

  test("an empty source causes no request", async () => {
    const { queue, sends } = await start();
    expect(await queue.sendBatch([])).toEqual({ sent: 0, failures: [], ids: undefined });
    expect(sends()).toBe(0);
  });
});

describe("invalid arguments", () => {
  // Bypasses the type checker, as a JavaScript caller does.
  const anything = (value: unknown): never => value as never;

  test.each([
    ["no endpoints", {}],
    ["a string for endpoints", { endpoints: "http://127.0.0.1:9324" }],
    ["no options", undefined],
  ])("createClient with %s throws an error that shows valid endpoints", (_, options) => {
    expect(() => createClient(anything(options))).toThrow(KQueueyError);
    expect(() => createClient(anything(options))).toThrow('["http://127.0.0.1:9324"]');
  });

  test("a value that is not a message is rejected with INVALID_MESSAGE", async () => {
    const { queue } = await start();
    for (const message of [undefined, null, 7, true]) {
      const failure = { name: "KQueueyError", code: "INVALID_MESSAGE" };
      await expect(queue.send(anything(message))).rejects.toMatchObject(failure);
    }
  });
});

test("in an outage, each send fails within the client's timeout, however many are queued before it", async () => {
  const { cluster, queue } = await start({
    timeoutMs: 1_000,
    batch: { maxMessages: 1, maxInFlight: 1 },
  });
  for (const node of cluster.nodes) node.crash();
  const ended: string[] = [];
  for (const text of ["a", "b", "c"]) void queue.send(text).catch(() => ended.push(text));
  await cluster.advance(1_010);
  expect(ended).toEqual(["a", "b", "c"]);
});

test("a send with its own timeout says that no node can be reached, also while it is queued", async () => {
  const { cluster, queue } = await start({ batch: { maxMessages: 1, maxInFlight: 1 } });
  for (const node of cluster.nodes) node.crash();
  await cluster.advance(100);
  const errors = [600, 300].map((timeoutMs) => queue.send("a", { timeoutMs }).catch(String));
  await cluster.advance(1_000);
  for (const error of errors)
    expect(await error).toContain("no node of the cluster can be reached");
});

test("a send with its own timeout names the error of its last attempt, but not one that has ended", async () => {
  const { cluster, queue, rules } = await start();
  const send = async (verdict: Verdict): Promise<unknown> => {
    rules.verdict = () => verdict;
    const outcome = queue.send("a", { timeoutMs: 300 }).catch(String);
    await cluster.advance(1_000);
    return outcome;
  };
  expect(await send(new KQueueyError("STORAGE_FULL", "the disk is full"))).toContain(
    "disk is full",
  );
  await send("answer");
  expect(await send("ignore")).toMatch(/no response within 300 ms$/);
});

test("close() waits until the other messages are resent after a FIFO queue rejected one message of a batch", async () => {
  const { cluster, client, rules } = await start();
  await client.createQueue("q.fifo");
  let sends = 0;
  rules.verdict = ({ method }) => {
    if (method === "send") sends += 1;
    if (sends === 1) return new KQueueyError("INVALID_ARGUMENT", "ContentBasedDeduplication");
    return sends === 2 ? new KQueueyError("UNAVAILABLE", "no leader") : "answer";
  };
  const queue = client.queue("q.fifo");
  const rejected = queue.send({ body: "a", groupId: "g" }).catch((error: unknown) => error);
  const sent = queue.send({ body: "b", groupId: "g", key: "b" });
  const closed = rejected.then(() => client.close());
  await cluster.advance(1_000);
  await closed;
  expect(await rejected).toMatchObject({ code: "INVALID_ARGUMENT" });
  expect((await sent).sequence).toBe(1);
});

test("an abort stops sendBatch from reading its source, even with failures: return", async () => {
  const { queue } = await start();
  const abort = new AbortController();
  let read = 0;
  function* endless(): Generator<string> {
    while (read < 100_000) {
      read += 1;
      if (read === 5_000) abort.abort();
      yield "x";
    }
  }
  const options = { failures: "return", signal: abort.signal } as const;
  await expect(queue.sendBatch(endless(), options)).rejects.toMatchObject({ code: "CANCELLED" });
  expect(read).toBeLessThan(20_000);
});

test("a send keeps the client's timeout when another send in its batch has a longer one", async () => {
  const cluster = createTestCluster({ time: "manual" });
  const { endpoints, transport } = cluster;
  const queue = createClient({ endpoints, transport, timeoutMs: 5_000 }).queue("q");
  for (const node of cluster.nodes) node.crash();
  const ended: string[] = [];
  const note = (name: string) => (error: unknown) =>
    void ended.push(`${name} ${KQueueyError.from(error).code}`);
  queue.send("a").catch(note("a"));
  queue.send("b", { timeoutMs: 60_000 }).catch(note("b"));
  await cluster.advance(5_100);
  expect(ended).toEqual(["a DEADLINE_EXCEEDED"]);
  await cluster.advance(55_000);
  expect(ended.length).toBe(2);
});

test("a send keeps the client's timeout when it is queued behind sends with longer ones", async () => {
  const cluster = createTestCluster({ time: "manual" });
  const { endpoints, transport } = cluster;
  const queue = createClient({ endpoints, transport, timeoutMs: 5_000 }).queue("q");
  for (const node of cluster.nodes) node.crash();
  for (let i = 0; i < 10; i++) {
    queue.send(`${i}`, { timeoutMs: 60_000 }).catch(() => undefined);
    await cluster.advance(100);
  }
  const codes: string[] = [];
  queue.send("usual").catch((error: unknown) => codes.push(KQueueyError.from(error).code));
  await cluster.advance(5_500);
  expect(codes).toEqual(["DEADLINE_EXCEEDED"]);
});

test("sendBatch keeps its order on a FIFO queue, even when a chunk is retried", async () => {
  const { cluster, client, rules } = await start({ batch: { maxMessages: 2 } });
  await client.createQueue("q.fifo");
  let rejections = 1;
  rules.verdict = ({ method }) =>
    method === "send" && rejections-- > 0 ? new KQueueyError("THROTTLED", "slow down") : "answer";
  const bodies = Array.from({ length: 9 }, (_, i) => `${i}`);
  const sent = client
    .queue("q.fifo")
    .sendBatch(bodies.map((body) => ({ body, groupId: "a", key: body })));
  await cluster.advance(1_000);
  expect(await sent).toMatchObject({ sent: 9 });
  const stored = await client.queue("q.fifo").receive({ maxMessages: 9 });
  expect(stored.map(({ text }) => text)).toEqual(bodies);
});

test("on a FIFO queue, sendBatch stores nothing after a chunk that failed", async () => {
  const { cluster, client, rules } = await start({ batch: { maxMessages: 2 } });
  await client.createQueue("q.fifo");
  let sends = 0;
  rules.verdict = ({ method }) =>
    method === "send" && ++sends === 2 ? new KQueueyError("INTERNAL", "a fault") : "answer";
  const messages = Array.from({ length: 9 }, (_, i) => ({
    body: `${i}`,
    groupId: "a",
    key: `${i}`,
  }));
  const failed = client.queue("q.fifo").sendBatch(messages);
  const error = failed.catch((thrown: unknown) => thrown);
  await cluster.advance(1_000);
  expect(await error).toMatchObject({ code: "INTERNAL", details: { sent: 2, firstFailed: 2 } });
  expect(await client.describeQueue("q.fifo")).toMatchObject({ available: 2 });
});
