/** Tests the wait time and size limit of receives, and that the leases of an undelivered response are undone. */
import { ByteWriter, encodeUtf8 } from "@kqueuey/base";
import { DEFAULT_ATTRIBUTES, encodeReceive, NO_REQUEST_ID, queueId } from "@kqueuey/queue";
import { expect, test } from "vitest";
import { brokerDefaults } from "../../../test/default-deps.ts";
import { EngineSpy } from "../../../test/engine-spy.ts";
import { nodeCrc32 } from "../../host/crc32.ts";
import { MemoryCluster } from "../../testing/memory-cluster.ts";
import type { ReceiveOptions } from "../broker.ts";
import { CallAborter } from "../call-signal.ts";
import { QueueCalls } from "../calls/queue-calls.ts";
import { Receiver } from "./receiver.ts";

const call = { principal: "tester", signal: new CallAborter() };

interface Fixture {
  readonly cluster: MemoryCluster;
  readonly calls: QueueCalls;
  readonly spy: EngineSpy;
  /** Resolves with the number of messages received, or with the error. */
  receive(options?: Partial<ReceiveOptions>): Promise<unknown>;
}

/** Creates the queue `q` with two messages. */
async function setUp(receiveWaitMs = 0): Promise<Fixture> {
  const cluster = new MemoryCluster();
  const { broker, node } = cluster;
  await broker.createQueue(call, "q", { attributes: { receiveWaitMs }, extra: {}, tags: {} });
  const messages = ["a", "b"].map((text) => ({ body: encodeUtf8(text), attributes: [] }));
  await broker.send(call, "q", messages);
  const spy = new EngineSpy(node.engine);
  const calls = new QueueCalls(node.engine, node.host);
  const receiver = new Receiver(calls, { ...brokerDefaults(), crc32: nodeCrc32 });
  const receive = (options: Partial<ReceiveOptions> = {}): Promise<unknown> =>
    receiver.receive(call, "q", { maxMessages: 1, ...options }).then(
      ({ count }) => count,
      (error: unknown) => error,
    );
  return { cluster, calls, spy, receive };
}

function nextIteration(): Promise<"still waiting"> {
  return new Promise((resolve) => setImmediate(() => resolve("still waiting")));
}

test("a receive without maxBytes is limited to 4 MiB of bodies", async () => {
  const { calls, spy, receive } = await setUp();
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
    worker: { text: "tester", isName: false },
  });
  expect(spy.take()).toMatchObject([{ kind: "receive", command: writer.view(), waitMs: 0 }]);
});

test("a receive uses the queue's current wait time even if the local replica is stale", async () => {
  const { cluster, calls, receive } = await setUp(1_000);
  calls.directory.localAttributes = () => DEFAULT_ATTRIBUTES;
  await receive({ maxMessages: 2 });
  const pending = receive();
  await nextIteration();
  cluster.advance(800);
  expect(await Promise.race([pending, nextIteration()])).toBe("still waiting");
  cluster.advance(400);
  expect(await Promise.race([pending, nextIteration()])).toBe(0);
});

test("a rejected receive is not retried, even with wait time left", async () => {
  const { spy, receive } = await setUp();
  spy.stub = () => ({
    kind: "outcome",
    outcome: { kind: "rejected", reason: "limit-reached" },
  });
  const pending = receive({ waitMs: 20_000 });
  expect(await Promise.race([pending, nextIteration()])).toMatchObject({ code: "LIMIT_REACHED" });
  expect(spy.takeKinds()).toBe("receive");
});

test("at the in-flight limit, a receive retries every second", async () => {
  const { cluster, spy, receive } = await setUp();
  expect(await receive()).toBe(1);
  expect(await receive({ inFlightMax: 1 })).not.toHaveProperty("details.waitMs");
  spy.take();
  const pending = receive({ inFlightMax: 1, waitMs: 20_000 });
  await nextIteration();
  expect(spy.takeKinds()).toBe("receive");
  const requestsAfter = async (ms: number): Promise<string> => {
    cluster.advance(ms);
    await nextIteration();
    return spy.takeKinds();
  };
  expect([await requestsAfter(999), await requestsAfter(1)]).toEqual(["", "receive"]);
  cluster.advance(30_000);
  await requestsAfter(1_000);
  expect(await Promise.race([pending, nextIteration()])).toBe(1);
});

test("undelivered messages become available again without counting as received", async () => {
  const { broker } = (await setUp()).cluster;
  const delivery = await broker.receive(call, "q", { maxMessages: 2 });
  delivery.undelivered();
  const { messages } = await broker.receive(call, "q", { maxMessages: 2 });
  expect(messages).toMatchObject([{ receiveCount: 1 }, { receiveCount: 1 }]);
});
