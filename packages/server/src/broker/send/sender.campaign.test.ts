/** Tests sends: validation, packed bodies, retries after attribute changes, FIFO batches and stale replicas. */
import { encodeUtf8, must } from "@kqueuey/base";
import {
  DEFAULT_ATTRIBUTES,
  messageIdBytes,
  type QueueAttributes,
  validateCommand,
} from "@kqueuey/queue";
import { expect, test } from "vitest";
import { EngineSpy } from "../../../test/engine-spy.ts";
import { nodeCrc32 } from "../../host/crc32.ts";
import { MemoryCluster } from "../../testing/memory-cluster.ts";
import type { Broker, NewMessage, PackedBodies, SendResult } from "../broker.ts";
import { CallAborter } from "../call-signal.ts";
import { QueueCalls } from "../calls/queue-calls.ts";
import { Sender } from "./sender.ts";

const call = { principal: "tester", signal: new CallAborter() };

interface Fixture {
  readonly broker: Broker;
  readonly sender: Sender;
  readonly calls: QueueCalls;
}

function fixtureOf(cluster: MemoryCluster, { broker, engine } = cluster.node): Fixture {
  const ports = { crc32: nodeCrc32 };
  const calls = new QueueCalls(engine, cluster.host);
  return { broker, calls, sender: new Sender(calls, ports) };
}

async function setUp(name = "q", more = {}): Promise<Fixture> {
  const fixture = fixtureOf(new MemoryCluster());
  const { broker } = fixture;
  const attributes = { maximumMessageBytes: 5, ...more };
  await broker.createQueue(call, name, { attributes, extra: {}, tags: {} });
  return fixture;
}

function message(body: string, more: Partial<NewMessage> = {}): NewMessage {
  return { body: encodeUtf8(body), attributes: [], ...more };
}

function show(results: readonly SendResult[]): (string | number)[] {
  return results.map((result) => (result.ok ? result.sequence : result.error.code));
}

async function idsIn(broker: Broker): Promise<string[]> {
  const query = { state: "all", after: 0, limit: 10, bodyBytes: 9 } as const;
  return (await broker.peekMessages(call, "q", query)).messages.map(({ messageId }) => messageId);
}

test("oversized messages are rejected individually, and the others are stored in order", async () => {
  const { broker, sender } = await setUp();
  const results = await sender.send(
    call,
    "q",
    ["12345", "123456", "1"].map((body) => message(body)),
  );
  expect(show(results)).toEqual([1, "MESSAGE_TOO_LARGE", 2]);
  const ids = results.flatMap((result) => (result.ok ? [result.messageId] : []));
  expect(await idsIn(broker)).toEqual(ids);
  const none = await sender.send(call, "q", [message("123456")]);
  expect(show(none)).toEqual(["MESSAGE_TOO_LARGE"]);
});

function pack(...lengths: number[]): PackedBodies {
  return {
    bytes: new Uint8Array(lengths.reduce((sum, length) => sum + length, 0)),
    lengths: Uint32Array.from(lengths),
  };
}

test("packed bodies are stored together, or validated individually if one is too large", async () => {
  const { broker, sender } = await setUp();
  const sent = await sender.sendPacked(call, "q", pack(5, 1));
  if (!("messageIds" in sent)) throw new Error("they were not stored together");
  expect([sent.firstSequence, sent.count]).toEqual([1, 2]);
  const ids = (await idsIn(broker)).map((id) => [...(messageIdBytes(id) ?? [])]);
  expect([...sent.messageIds()]).toEqual(ids.flat());
  const results = await sender.sendPacked(call, "q", pack(6, 1));
  expect("messageIds" in results ? results : show(results)).toEqual(["MESSAGE_TOO_LARGE", 3]);
});

test("a retried send stores its messages once, with all their fields intact", async () => {
  const { broker, sender } = await setUp("q", {
    maximumMessageBytes: 100,
    retentionMs: 1_000_000,
  });
  const value = encodeUtf8("v");
  const whole = message("body", {
    attributes: [{ name: "n", type: "String", value }],
    traceHeader: "Root=1",
    groupId: "g",
    bodyMd5: new Uint8Array(16).fill(3),
  });
  const named = { ...call, requestId: "r" };
  const first = await sender.send(named, "q", [whole]);
  expect(await sender.send(named, "q", [whole])).toEqual(first);
  const { messages } = await broker.receive(call, "q", { maxMessages: 9 });
  expect(messages).toMatchObject([{ ...whole, sender: "tester", receiveCount: 1 }]);
  const late = [900_000, 999_999, 1_000_000].map((delayMs) =>
    message("late", { delayMs, retainsFromDue: false }),
  );
  expect(show(await sender.send(call, "q", late))).toEqual([2, 3, "INVALID_ARGUMENT"]);
});

test("a retry of a partly stored batch fails with OUTCOME_UNKNOWN if the size limit has changed", async () => {
  const { broker, sender } = await setUp();
  const setMaximum = (maximumMessageBytes: number): Promise<void> =>
    broker.setQueueAttributes(call, "q", { attributes: { maximumMessageBytes }, extra: {} });
  const named = { ...call, requestId: "r" };
  const send = (): Promise<readonly SendResult[]> =>
    sender.send(named, "q", [message("123456"), message("1"), message("12345")]);
  expect(show(await send())).toEqual(["MESSAGE_TOO_LARGE", 1, 2]);
  await setMaximum(6);
  await expect(send()).rejects.toMatchObject({ code: "OUTCOME_UNKNOWN" });
  const packed = { bytes: encodeUtf8("123456112345"), lengths: Uint32Array.of(6, 1, 5) };
  const sent = sender.sendPacked(named, "q", packed);
  await expect(sent).rejects.toMatchObject({ code: "OUTCOME_UNKNOWN" });
  await setMaximum(1);
  await expect(send()).rejects.toMatchObject({ code: "OUTCOME_UNKNOWN" });
});

test("a retry reports a stored message as stored, even if the queue would now reject it", async () => {
  const { broker, sender } = await setUp();
  const named = { ...call, requestId: "r" };
  const first = await sender.send(named, "q", [message("12345")]);
  const changes = { attributes: { maximumMessageBytes: 1 }, extra: {} };
  await broker.setQueueAttributes(call, "q", changes);
  expect(await sender.send(named, "q", [message("12345")])).toEqual(first);
  const others = { ...call, requestId: "other" };
  expect(show(await sender.send(others, "q", [message("12345")]))).toEqual(["MESSAGE_TOO_LARGE"]);
  expect(await idsIn(broker)).toHaveLength(1);
});

test("a retry reports a fully stored batch as stored, even if the queue would now reject part of it", async () => {
  const { broker, sender } = await setUp();
  const named = { ...call, requestId: "r" };
  const messages = [message("12345"), message("1")];
  const first = await sender.send(named, "q", messages);
  const attributes = { maximumMessageBytes: 1 };
  await broker.setQueueAttributes(call, "q", { attributes, extra: {} });
  expect(await sender.send(named, "q", messages)).toEqual(first);
});

test("a FIFO batch is all or nothing, and its messages get sequence numbers", async () => {
  const fifo = { deduplicationScope: "queue", contentBasedDeduplication: true } as const;
  const { sender } = await setUp("q.fifo", { fifo });
  const send = (...messages: NewMessage[]): Promise<readonly SendResult[]> =>
    sender.send(call, "q.fifo", messages);
  const group = { groupId: "g" };
  await expect(send(message("a", group), message("b"))).rejects.toThrow("must have a group id");
  const results = await send(message("a", group), message("b", group), message("a", group));
  expect(results).toMatchObject([
    { sequence: 1, sequenceNumber: "10000000000000000001" },
    { sequence: 2, sequenceNumber: "10000000000000000002" },
    { sequence: 1, sequenceNumber: "10000000000000000001" },
  ]);
  const bodies = { bytes: encodeUtf8("ab"), lengths: Uint32Array.of(1, 1) };
  await expect(sender.sendPacked(call, "q.fifo", bodies)).rejects.toThrow("must have a group id");
});

test("a follower with a stale replica validates against the leader's attributes", async () => {
  const cluster = new MemoryCluster({ nodes: 3 });
  const { leader, follower } = cluster;
  const options = { attributes: {}, extra: {}, tags: {} };
  await leader.broker.createQueue(call, "q", options);
  const { sender } = fixtureOf(cluster, follower);
  const delayed = [message("a", { retainsFromDue: false, delayMs: 1_000_000 })];
  // The follower has not applied the queue's creation yet.
  expect(show(await sender.send(call, "q", delayed))).toEqual([1]);
  cluster.advance(1_000);
  const attributes = { retentionMs: 1_000_000, maximumMessageBytes: 5 };
  await leader.broker.setQueueAttributes(call, "q", { ...options, attributes });
  expect(show(await sender.send(call, "q", delayed))).toEqual(["INVALID_ARGUMENT"]);
  expect(show(await sender.send(call, "q", [message("123456"), message("1")]))).toEqual([
    "MESSAGE_TOO_LARGE",
    2,
  ]);
});

test("a packed send accepts many bodies or a large one", async () => {
  const { sender } = await setUp("q", { maximumMessageBytes: 100_000 });
  for (const lengths of [Array.from({ length: 200 }, () => 1), [100_000]]) {
    const sent = await sender.sendPacked(call, "q", pack(...lengths));
    expect(sent).toMatchObject({ count: lengths.length });
  }
});

test("the leader's size limit applies when the local replica has a higher or lower one", async () => {
  const { calls, sender } = await setUp();
  const setLocalLimit = (maximumMessageBytes: number): void => {
    const attributes: QueueAttributes = { ...DEFAULT_ATTRIBUTES, maximumMessageBytes };
    calls.directory.localAttributes = () => attributes;
  };
  setLocalLimit(1);
  expect(show(await sender.send(call, "q", [message("12345")]))).toEqual([1]);
  setLocalLimit(10);
  const results = await sender.sendPacked(call, "q", pack(6, 1));
  expect("messageIds" in results ? results : show(results)).toEqual(["MESSAGE_TOO_LARGE", 2]);
});

test("a send fails with UNAVAILABLE if the queue's attributes keep changing", async () => {
  const { broker, calls, sender } = await setUp();
  const location = must(calls.directory.findLocal("q"), "a queue");
  const view = await calls.directory.viewAtLeader(location, undefined);
  const spy = new EngineSpy(calls.engine);
  spy.stub = () => ({ kind: "described", view });
  const sent = sender.send(call, "q", [message("a")]);
  await expect(sent).rejects.toMatchObject({ code: "UNAVAILABLE" });
  expect(spy.take()).toHaveLength(100);
  expect(await idsIn(broker).catch(() => "no response")).toBe("no response");
});

test("a batch may mix messages with and without a deduplication key", async () => {
  const { sender } = await setUp();
  const some = [message("a", { deduplicationId: "1" }), message("b")];
  const results = await sender.send(call, "q", some);
  expect(show(results).sort()).toEqual([1, 2]);
});

test("a FIFO batch with explicit deduplication ids is all or nothing", async () => {
  const fifo = { deduplicationScope: "queue", contentBasedDeduplication: false } as const;
  const { broker, sender } = await setUp("q.fifo", { fifo });
  const whole = message("a", { groupId: "g", deduplicationId: "1" });
  const sent = sender.send(call, "q.fifo", [whole, message("b", { deduplicationId: "2" })]);
  await expect(sent).rejects.toThrow("must have a group id");
  expect(await broker.describeQueue(call, "q.fifo")).toMatchObject({ available: 0 });
  expect(show(await sender.send(call, "q.fifo", [whole]))).toEqual([1]);
});

test("a batch uses the grouped send command only if a message has a group id", async () => {
  const { calls, sender } = await setUp();
  const spy = new EngineSpy(calls.engine);
  await sender.send(call, "q", [message("a"), message("b")]);
  await sender.send(call, "q", [message("a"), message("b", { groupId: "g" })]);
  const kinds = spy
    .take()
    .map((request) => request.kind === "command" && validateCommand(request.command));
  expect(kinds).toMatchObject([{ kind: "send" }, { kind: "sendGrouped" }]);
});
