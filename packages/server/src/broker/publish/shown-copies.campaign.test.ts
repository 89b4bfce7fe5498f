/** Tests that every operation that shows a copy gives the same body for it, at any node. */
import { encodeUtf8, must, toHex } from "@kqueuey/base";
import { subscriptionUuid } from "@kqueuey/queue";
import { expect, test } from "vitest";
import { bodiesOf, context, FIFO, message } from "../../../test/partition-bench.ts";
import { A, B, envelopeOf, PublishBench } from "../../../test/publish-bench.ts";
import type { PeekedMessage, PeekQuery } from "../inspect-api.ts";

const ENVELOPE = { isRaw: false };
const attributes = [{ name: "n", type: "Number", value: encodeUtf8("2") }];

async function open(): Promise<PublishBench> {
  const bench = new PublishBench();
  await bench.createTopic("t");
  await bench.create("raw");
  await bench.subscribe("t", "raw");
  return bench;
}

async function peek(
  bench: PublishBench,
  queue: string,
  changes: Partial<PeekQuery> = {},
): Promise<readonly PeekedMessage[]> {
  const query = { state: "all", after: 0, limit: 10, bodyBytes: 10_000, ...changes } as const;
  return (await bench.run((broker) => broker.peekMessages(context(), queue, query))).messages;
}

test("an envelope is the same in a receive, a peek, a search, a dead letter, a redrive and the history", async () => {
  const bench = await open();
  await bench.create("dead", { partitions: 2 });
  await bench.create("q", {
    deadLetter: { queue: "dead", maximumReceives: 1 },
    jobs: { historyMs: 3_600_000 },
  });
  const { subscription } = await bench.subscribe("t", "q", ENVELOPE);
  const bodyMd5 = new Uint8Array(16).fill(1);
  const [published] = await bench.publish("t", [
    { subject: "Hello", ...message(A, { attributes, bodyMd5, traceHeader: "trace" }) },
  ]);
  const [raw] = await bench.receive("raw");
  expect(raw).toMatchObject({ body: encodeUtf8(A), attributes, bodyMd5, traceHeader: "trace" });
  const first = must((await bench.receive("q"))[0], "a copy");
  expect(first).toMatchObject({ attributes: [], bodyMd5: undefined, traceHeader: "trace" });
  expect(envelopeOf(first)).toMatchObject({
    MessageId: published?.messageId,
    TopicArn: "arn:aws:sns:us-east-1:000000000000:t",
    Subject: "Hello",
    Message: A,
    UnsubscribeURL: expect.stringContaining(subscriptionUuid(subscription.id)),
    MessageAttributes: { n: { Type: "Number", Value: "2" } },
  });
  const { body, messageId, receiptHandle } = first;
  expect(new Set([messageId, raw?.messageId, published?.messageId]).size).toBe(3);
  const same = [{ body, messageId, attributes: [] }];
  const start = { body: body.slice(0, 256), bodyLength: body.length, messageId };
  expect(await peek(bench, "q", { search: published?.messageId ?? "" })).toMatchObject(same);
  expect(await peek(bench, "q", { bodyBytes: 256 })).toMatchObject([start]);
  await bench.run((broker) =>
    broker.release(context(), "q", [{ receiptHandle, delayMs: 0, isFinal: true }]),
  );
  expect(await peek(bench, "q", { state: "dead_letters" })).toMatchObject(same);
  for (const _ of bench.cluster.nodes)
    expect(await bench.receive("dead", { visibilityTimeoutMs: 0 })).toMatchObject(same);
  await bench.run((broker) => broker.startMoveTask(context(), "dead", {}));
  bench.awaitTransfers();
  expect(await bench.drain("q")).toMatchObject(same);
  expect(await peek(bench, "q", { state: "finished" })).toMatchObject([start, start]);
  bench.cluster.advance(200);
  expect(await peek(bench, "q", { state: "finished" })).toMatchObject([start, start]);
});

test("raw copies are packed with their own ids, even if they share a record with an envelope", async () => {
  const bench = await open();
  await bench.create("q");
  await bench.send("raw", [message("sent")]);
  await bench.publish("t", [message(A)]);
  await bench.subscribe("t", "q", ENVELOPE);
  await bench.publish("t", [message(B)]);
  const receive = (queue: string) =>
    bench.run((broker) => broker.receive(context(), queue, { maxMessages: 10, waitMs: 0 }));
  expect((await receive("q")).packed()).toBeUndefined();
  const delivery = await receive("raw");
  const { bodySlices, messageIds } = must(delivery.packed(), "a packed delivery");
  expect(bodiesOf(bodySlices.map((body) => ({ body })))).toEqual(["sent", A, B]);
  expect(toHex(messageIds)).toBe(
    delivery.messages.map(({ messageId }) => messageId.replaceAll("-", "")).join(""),
  );
});

test("a queue's size limit and a receive's byte limit count the escaped envelope", async () => {
  const bench = await open();
  await bench.create("small", { maximumMessageBytes: 4_096 });
  await bench.create("dead");
  await bench.subscribe("t", "small", { deadLetterQueue: "dead", ...ENVELOPE });
  const large = message("\u0001".repeat(1_000));
  await bench.publish("t", [large, large, message(A)]);
  expect((await bench.receive("small")).map(envelopeOf)).toMatchObject([{ Message: A }]);
  expect(await bench.receive("dead", { maxBytes: 8_000 })).toHaveLength(1);
  expect(await bench.receive("raw", { maxBytes: 8_000 })).toHaveLength(3);
});

test("a queue with the default size limit takes the largest envelope, and dead-letters it", async () => {
  const bench = await open();
  await bench.create("dead");
  await bench.create("q", { deadLetter: { queue: "dead", maximumReceives: 1 } });
  await bench.subscribe("t", "q", ENVELOPE);
  await bench.publish("t", [message("\u0001".repeat(2 ** 20))]);
  const { receiptHandle } = must((await bench.receive("q"))[0], "a copy");
  await bench.run((broker) =>
    broker.release(context(), "q", [{ receiptHandle, delayMs: 0, isFinal: true }]),
  );
  expect((await bench.receive("dead"))[0]?.body.length).toBeGreaterThan(6 * 2 ** 20);
});

test("only a FIFO queue shows the deduplication id of a FIFO topic's message", async () => {
  const bench = new PublishBench();
  await bench.createTopic("t.fifo", { partitions: 2, deduplicationScope: "messageGroup" });
  await bench.create("q");
  await bench.create("q.fifo", FIFO);
  await bench.subscribe("t.fifo", "q");
  await bench.subscribe("t.fifo", "q.fifo", ENVELOPE);
  const ids = { groupId: "g", deduplicationId: "d" };
  const [published] = await bench.publish("t.fifo", [message(A, ids)]);
  const [[standard], [fifo]] = [await bench.receive("q"), await bench.receive("q.fifo")];
  expect(standard).toMatchObject({ groupId: "g", isFromFifoTopic: true });
  expect([standard?.deduplicationId, standard?.sequenceNumber]).toEqual([undefined, undefined]);
  expect(fifo).toMatchObject(ids);
  expect(envelopeOf(fifo)).toMatchObject({
    MessageId: published?.messageId,
    SequenceNumber: published?.sequenceNumber,
  });
});
