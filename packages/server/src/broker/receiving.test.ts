/** Tests the wait time and size limit of receives, and the undoing of undelivered grants. */
import { ByteWriter, encodeUtf8, monotonic } from "@kqueuey/base";
import { DEFAULT_ATTRIBUTES, encodeReceive, NO_REQUEST_ID, queueId } from "@kqueuey/queue";
import { afterEach, expect, test, vi } from "vitest";
import { nodeCrc32 } from "../host/crc32.ts";
import { HeardEngine } from "../testing/heard-engine.ts";
import { MemoryCluster } from "../testing/memory-cluster.ts";
import type { ReceiveOptions } from "./broker.ts";
import { CallAborter } from "./call-signal.ts";
import { QueueCalls } from "./queue-calls.ts";
import { Receiving } from "./receiving.ts";

const call = { principal: "tester", signal: new CallAborter() };

interface Parts {
  readonly cluster: MemoryCluster;
  readonly calls: QueueCalls;
  readonly heard: HeardEngine;
  /** Resolves with the number of messages received, or with the error. */
  receive(options?: Partial<ReceiveOptions>): Promise<unknown>;
}

/** Creates the queue `q` with two messages. */
async function setUp(receiveWaitMs = 0): Promise<Parts> {
  const cluster = new MemoryCluster();
  const { broker, node } = cluster;
  await broker.createQueue(call, "q", { attributes: { receiveWaitMs }, extra: {}, tags: {} });
  const messages = ["a", "b"].map((text) => ({ body: encodeUtf8(text), attributes: [] }));
  await broker.send(call, "q", messages);
  const heard = new HeardEngine(node.engine);
  const calls = new QueueCalls(node.engine);
  const monotonicMs = () => monotonic(cluster.time.nowMs);
  const receiving = new Receiving(calls, { crc32: nodeCrc32, monotonicMs });
  const receive = (options: Partial<ReceiveOptions> = {}): Promise<unknown> =>
    receiving.receive(call, "q", { maxMessages: 1, ...options }).then(
      ({ count }) => count,
      (error: unknown) => error,
    );
  return { cluster, calls, heard, receive };
}

function turn(): Promise<"it waits"> {
  return new Promise((resolve) => setImmediate(() => resolve("it waits")));
}

afterEach(() => {
  vi.useRealTimers();
});

test("a receive takes 4 MiB of bodies at most when it does not say how much", async () => {
  const { calls, heard, receive } = await setUp();
  calls.ids.make = () => NO_REQUEST_ID;
  await receive();
  const writer = new ByteWriter();
  encodeReceive(writer, {
    requestId: NO_REQUEST_ID,
    queueId: queueId(1),
    limit: 1,
    maxBytes: 4_194_304,
    visibilityTimeoutMs: undefined,
    inFlightMax: undefined,
    attemptKey: undefined,
  });
  expect(heard.take()).toMatchObject([{ kind: "receive", command: writer.view(), waitMs: 0 }]);
});

test("a receive waits for as long as the queue says now, where this node knows an older wait", async () => {
  const { cluster, calls, receive } = await setUp(1_000);
  calls.directory.localAttributes = () => DEFAULT_ATTRIBUTES;
  await receive({ maxMessages: 2 });
  const asked = receive();
  await turn();
  cluster.advance(800);
  expect(await Promise.race([asked, turn()])).toBe("it waits");
  cluster.advance(400);
  expect(await Promise.race([asked, turn()])).toBe(0);
});

test("a receive that is refused is not tried again, whatever time it has", async () => {
  const { heard, receive } = await setUp();
  heard.answer = () => ({
    kind: "outcome",
    outcome: { kind: "refused", reason: "limit-reached" },
  });
  const asked = receive({ waitMs: 20_000 });
  expect(await Promise.race([asked, turn()])).toMatchObject({ code: "LIMIT_REACHED" });
  expect(heard.takeKinds()).toBe("receive");
});

test("while too much is in flight a receive looks again every second, by the host's timers", async () => {
  vi.useFakeTimers({ toFake: ["setTimeout"] });
  const { cluster, heard, receive } = await setUp();
  expect(await receive()).toBe(1);
  expect(await receive({ inFlightMax: 1 })).not.toHaveProperty("details.waitMs");
  heard.take();
  const asked = receive({ inFlightMax: 1, waitMs: 20_000 });
  await turn();
  expect(heard.takeKinds()).toBe("receive");
  const askedAfter = async (ms: number): Promise<string> => {
    vi.advanceTimersByTime(ms);
    await turn();
    return heard.takeKinds();
  };
  expect([await askedAfter(999), await askedAfter(1)]).toEqual(["", "receive"]);
  cluster.advance(30_000);
  await askedAfter(1_000);
  expect(await Promise.race([asked, turn()])).toBe(1);
});

test("messages that nobody saw are given back, as if they had not been received", async () => {
  const { broker } = (await setUp()).cluster;
  const delivery = await broker.receive(call, "q", { maxMessages: 2 });
  delivery.undelivered();
  const { messages } = await broker.receive(call, "q", { maxMessages: 2 });
  expect(messages).toMatchObject([{ receiveCount: 1 }, { receiveCount: 1 }]);
});
