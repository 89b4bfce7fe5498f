/** Tests that a packed send becomes a stored batch where that pays, and that no reader can tell the difference. */
import { ByteWriter, decodeUtf8, encodeUtf8, must } from "@kqueuey/base";
import { formatBatchKey } from "@kqueuey/contract";
import { DEFAULT_ATTRIBUTES, encodePackedSend, encodeSendBatch } from "@kqueuey/queue";
import { expect, test } from "vitest";
import { bodiesOf, PartitionBench } from "../../../test/partition-bench.ts";
import { MemoryCluster } from "../../testing/memory-cluster.ts";
import {
  type Broker,
  type NewMessage,
  type PackedBodies,
  type PackedMessages,
  type ReceivedMessage,
  unpackBodies,
} from "../broker.ts";
import { CallAborter } from "../call-signal.ts";
import { packedEncoderFor } from "./packed-send.ts";

const call = { principal: "tester", signal: new CallAborter() };
const OPTIONS = { attributes: {}, extra: {}, tags: {} };
const COLOUR = { name: "colour", type: "String", value: encodeUtf8("red") };

test("only several small messages to a standard queue become a stored batch", () => {
  const encoderOf = (sizes: readonly number[], maximumMessageBytes = 9_000) => {
    const messages = sizes.map((size) => ({ body: new Uint8Array(size), attributes: [] }));
    return packedEncoderFor(pack(messages), { ...DEFAULT_ATTRIBUTES, maximumMessageBytes });
  };
  expect(encoderOf([1, 8_191])).toBe(encodeSendBatch);
  for (const encoder of [encoderOf([1, 8_192]), encoderOf([1])])
    expect(encoder).toBe(encodePackedSend);
  expect(encoderOf([1, 6], 5)).toBeUndefined();
  const traced = pack(messagesOf(4));
  expect(packedEncoderFor(traced, DEFAULT_ATTRIBUTES)).toBe(encodeSendBatch);
});

test("every node delivers any part of a stored batch in runs, packed and as single messages", async () => {
  const cluster = new MemoryCluster({ nodes: 3 });
  await cluster.broker.createQueue(call, "q", OPTIONS);
  cluster.advance(500);
  for (const { broker } of cluster.nodes) {
    const messages = messagesOf(600);
    await broker.sendPacked(call, "q", pack(messages));
    // The batch records have 255, 255 and 90 messages.
    for (const [maxMessages, slices] of [
      [1, 1],
      [10, 1],
      [500, 3],
      [89, 1],
    ] as const) {
      const expected = show(messages.splice(0, maxMessages));
      const delivery = await broker.receive(call, "q", { maxMessages });
      const packed = must(delivery.packed(true), "a packed delivery");
      expect(packed.bodySlices).toHaveLength(slices);
      expect(show(unpack(packed))).toBe(expected);
      expect(show(delivery.messages)).toBe(expected);
      delivery.written();
    }
  }
});

test("batches and single messages of several senders are packed only for a client that accepts metadata", async () => {
  const broker = await brokerWithQueue();
  const other = { ...call, principal: "other" };
  const messages = messagesOf(9);
  await broker.sendPacked(call, "q", pack(messages.slice(0, 2)));
  await broker.send(other, "q", messages.slice(2, 5));
  await broker.sendPacked(call, "q", pack(messages.slice(5, 7)));
  await broker.sendPacked(other, "q", pack(messages.slice(7)));
  const delivery = await broker.receive(call, "q", { maxMessages: 9 });
  const packed = must(delivery.packed(true), "a packed delivery");
  expect(show(unpack(packed))).toBe(show(messages));
  const indexes = Uint32Array.of(0, 0, 1, 1, 1, 0, 0, 1, 1);
  expect(packed).toMatchObject({ sender: "", senders: { names: ["tester", "other"], indexes } });
  expect(delivery.packed()).toBeUndefined();
});

test.each(["request id", "batch key"])(
  "a %s deduplicates between a stored batch and an unpacked send",
  async (kind) => {
    const cluster = new MemoryCluster();
    const broker = await brokerWithQueue({}, cluster);
    const requestId = kind === "batch key" ? formatBatchKey("a", cluster.nowMs()) : "a";
    const messages = messagesOf(5);
    const named = { requestId, ...call };
    await broker.sendPacked(named, "q", pack(messages));
    await broker.send(named, "q", messages);
    expect(await broker.sendPacked(named, "q", pack(messages))).toMatchObject({
      firstSequence: 1,
      count: 5,
    });
    expect((await broker.receive(call, "q", { maxMessages: 20 })).count).toBe(5);
  },
);

test("the size limit counts the attributes of a packed message exactly", async () => {
  const broker = await brokerWithQueue({ maximumMessageBytes: 16 });
  const messages = ["a", "ab"].map((body) => ({ body: encodeUtf8(body), attributes: [COLOUR] }));
  expect(await broker.sendPacked(call, "q", pack(messages))).toMatchObject([
    { ok: true },
    { error: { code: "MESSAGE_TOO_LARGE" } },
  ]);
});

test("a stored batch has its queue's delay, and peek shows its messages", async () => {
  const broker = await brokerWithQueue({ delayMs: 60_000 });
  const messages = messagesOf(300);
  await broker.sendPacked(call, "q", pack(messages));
  expect((await broker.receive(call, "q", { maxMessages: 1 })).count).toBe(0);
  const query = { state: "delayed", after: 250, limit: 10, bodyBytes: 99 } as const;
  const peeked = await broker.peekMessages(call, "q", query);
  expect(peeked.messages.map(({ body }) => decodeUtf8(body))).toEqual(
    messages.slice(250, 260).map(({ body }) => decodeUtf8(body)),
  );
});

test("stored batches keep their retries through a repartitioning, and become dead letters and history", async () => {
  const bench = new PartitionBench();
  await bench.create("dead", { partitions: 3 });
  await bench.create("q", {
    deadLetter: { queue: "dead", maximumReceives: 1 },
    jobs: { historyMs: 3_600_000 },
  });
  const messages = messagesOf(8);
  const send = (from: number) =>
    bench.run((broker) =>
      broker.sendPacked(
        { requestId: `from ${from}`, ...call },
        "q",
        pack(messages.slice(from, from + 4)),
      ),
    );
  await send(0);
  await bench.set("q", { partitions: 2 });
  for (const from of [0, 4, 4]) await send(from);
  for (const _ of ["sealed partition", "open partition"]) {
    const received = await bench.receive("q");
    const releases = received.map(({ receiptHandle }) => ({
      receiptHandle,
      delayMs: 0,
      isFinal: true,
    }));
    await bench.run((broker) => broker.release(call, "q", releases));
  }
  expect(await bench.drain("q")).toEqual([]);
  expect(
    show(await bench.drain("dead"))
      .split("\n")
      .sort(),
  ).toEqual(show(messages).split("\n"));
  bench.cluster.advance(200);
  const query = { state: "finished", after: 0, limit: 10, bodyBytes: 99 } as const;
  const history = await bench.run((broker) => broker.peekMessages(call, "q", query));
  expect(bodiesOf(history.messages).toSorted()).toEqual(bodiesOf(messages));
});

async function brokerWithQueue(attributes = {}, { broker } = new MemoryCluster()): Promise<Broker> {
  await broker.createQueue(call, "q", { ...OPTIONS, attributes });
  return broker;
}

function messagesOf(length: number): NewMessage[] {
  return Array.from({ length }, (_, i) => ({
    body: encodeUtf8(`body ${i}`),
    attributes: i % 4 >= 2 ? [COLOUR] : [],
    ...(i % 3 === 2 && { traceHeader: `Root=${i}` }),
  }));
}

function show(messages: readonly (NewMessage | ReceivedMessage)[]): string {
  const lines = messages.map(({ body, traceHeader, attributes }) =>
    [
      decodeUtf8(body),
      traceHeader,
      ...attributes.flatMap(({ name, type, value }) => [name, type, decodeUtf8(value)]),
    ].join(),
  );
  return lines.join("\n");
}

function pack(messages: readonly NewMessage[]): PackedBodies {
  const column = (parts: readonly Uint8Array[]) => ({
    bytes: Buffer.concat(parts),
    lengths: Uint32Array.from(parts, ({ length }) => length),
  });
  const metadata = column(messages.map(itemOf));
  return {
    ...column(messages.map(({ body }) => body)),
    ...(metadata.bytes.length > 0 && { metadata }),
  };
}

function itemOf({ traceHeader, attributes }: NewMessage): Uint8Array {
  const writer = new ByteWriter(64);
  if (traceHeader === undefined && attributes.length === 0) return writer.take();
  writer.u8(traceHeader === undefined ? 0 : 1);
  if (traceHeader !== undefined) writer.text(traceHeader);
  writer.varint(attributes.length);
  for (const { name, type, value } of attributes) {
    writer.text(name);
    writer.text(type);
    writer.blob(value);
  }
  return writer.take();
}

function unpack({ bodySlices, bodyLengths, metadata }: PackedMessages): NewMessage[] {
  return unpackBodies({
    bytes: Buffer.concat(bodySlices),
    lengths: bodyLengths,
    ...(metadata && {
      metadata: { bytes: Buffer.concat(metadata.slices), lengths: metadata.lengths },
    }),
  });
}
