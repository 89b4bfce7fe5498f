/**
 * Tests how the leases of a receive (a grant) become a response: checksum verification, the packed form, moved
 * messages, and undoing the leases.
 */
import { crc32 } from "node:zlib";
import { ByteWriter, clusterTime, duration, groupId, must, wallTime } from "@kqueuey/base";
import {
  type BodyRecord,
  encodeBodyRecord,
  type GrantedOutcome,
  messageId,
  messageIdBytes,
  queueId,
  sequence,
} from "@kqueuey/queue";
import type { Granted } from "@kqueuey/replica";
import { describe, expect, test } from "vitest";
import type { PackedMessages } from "../broker.ts";
import { Receipts } from "../calls/receipts.ts";
import { type DeliveryContext, makeDelivery } from "./delivery.ts";

const secret = new Uint8Array(32).fill(7);
const context: DeliveryContext = {
  group: groupId(1),
  isFifo: false,
  secret,
  receipts: new Receipts(secret),
  crc32: (bytes, seed = 0) => crc32(bytes, seed),
  clusterNow: () => clusterTime(0),
  nameOf: () => undefined,
  released: () => undefined,
  undo: () => undefined,
};

const grant: GrantedOutcome = {
  kind: "granted",
  queueId: queueId(1),
  replayed: false,
  grantFirst: 1,
  grantCount: 1,
  count: 1,
  leaseMs: duration(1_000),
  nowMs: clusterTime(0),
  sequences: Float64Array.of(1),
  entries: Float64Array.of(1),
  offsets: Uint32Array.of(0),
  tokens: Float64Array.of(1),
  deadlines: Float64Array.of(1_000),
  receiveCounts: Uint32Array.of(1),
  firstReceived: Float64Array.of(0),
  originQueues: undefined,
  originSequences: undefined,
  sourceQueues: undefined,
};

function recordOf(changes: Partial<BodyRecord> = {}): Uint8Array {
  const writer = new ByteWriter(64);
  const record = {
    sentAtMs: wallTime(1),
    bodyMd5: new Uint8Array(16),
    sender: "anonymous",
    traceHeader: undefined,
    attributes: [],
    body: new TextEncoder().encode("hello"),
    ...changes,
  };
  encodeBodyRecord(writer, record, context.crc32);
  return writer.take();
}

/** Returns the record of "hello" with its last byte changed. */
function corruptRecord(): Uint8Array {
  const bytes = recordOf();
  bytes[bytes.length - 1] = 0x70;
  return bytes;
}

/** A grant of two messages. */
const two: GrantedOutcome = {
  ...grant,
  grantFirst: 4,
  grantCount: 2,
  count: 2,
  sequences: Float64Array.of(8, 9),
  tokens: Float64Array.of(4, 5),
  deadlines: Float64Array.of(1_000, 1_000),
  receiveCounts: Uint32Array.of(1, 3),
  firstReceived: Float64Array.of(70, 50),
};

function granted(changes: Partial<GrantedOutcome>, records = [recordOf(), recordOf()]): Granted {
  return { kind: "granted", grant: { ...two, ...changes }, records, checked: false };
}

describe("a body corrupted in transit", () => {
  const fromPeer: Granted = { kind: "granted", grant, records: [corruptRecord()], checked: false };

  test("a corrupt body received from another node is not delivered", () => {
    const delivery = makeDelivery(fromPeer, context);
    expect(() => delivery.messages).toThrow("a message body is corrupt");
    expect(() => delivery.packed()).toThrow("a message body is corrupt");
  });

  test("a corrupt body undoes all leases of the receive exactly once", () => {
    const log: string[] = [];
    const recording = { ...context, undo: () => log.push("undo") };
    const records = [recordOf(), corruptRecord()];
    for (const read of ["messages", "packed"] as const) {
      const delivery = makeDelivery(granted({}, records), recording);
      expect(() => (read === "packed" ? delivery.packed() : delivery.messages)).toThrow("corrupt");
      delivery.written();
      delivery.undelivered();
    }
    expect(log).toEqual(["undo", "undo"]);
  });

  test("records that were already verified are not checked again", () => {
    const delivery = makeDelivery({ ...fromPeer, checked: true }, context);
    expect(new TextDecoder().decode(delivery.messages[0]?.body)).toBe("hellp");
    expect(delivery.packed()?.bodyBytes).toBe(5);
  });
});

describe("the packed form of a grant", () => {
  test("the packed form has the same content as the individual messages", () => {
    const records = [
      recordOf({ sentAtMs: wallTime(30) }),
      recordOf({ sentAtMs: wallTime(20), body: new Uint8Array(3) }),
    ];
    for (const sequences of [Float64Array.of(8, 9), Float64Array.of(8, 11)]) {
      const now = { ...context, clusterNow: () => clusterTime(400) };
      const delivery = makeDelivery(granted({ sequences }, records), now);
      const packed = delivery.packed();
      const ids = delivery.messages.map((message) => [
        ...(messageIdBytes(message.messageId) ?? []),
      ]);
      expect([...(packed?.messageIds ?? [])]).toEqual(ids.flat());
      expect(packed).toMatchObject({
        bodyLengths: Uint32Array.of(5, 3),
        bodyBytes: 8,
        fencingToken: 4,
        sender: "anonymous",
        sentAtMs: 20,
        sentAfterMs: Uint32Array.of(10, 0),
        firstReceivedAtMs: 50,
        firstReceivedAfterMs: Uint32Array.of(20, 0),
        receiveCounts: Uint32Array.of(1, 3),
        leaseRemainingMs: 600,
      });
      expect(delivery.messages).toMatchObject([
        { fencingToken: 4, sentAtMs: 30, firstReceivedAtMs: 70, receiveCount: 1 },
        { fencingToken: 5, sentAtMs: 20, firstReceivedAtMs: 50, receiveCount: 3 },
      ]);
      expect(delivery.messages[1]?.leaseRemainingMs).toBe(600);
    }
  });

  test.each([[[8]], [[8, 9, 10]], [[8, 9, 11]], [[8, 10, 11]], [[8, 11, 10]]])(
    "the packed form of the sequences %j has the right message ids and remaining lease time",
    (numbers) => {
      const count = numbers.length;
      const fields = {
        count,
        grantCount: count,
        sequences: Float64Array.from(numbers),
        tokens: Float64Array.from(numbers, (_, i) => 4 + i),
        deadlines: new Float64Array(count).fill(1_000),
        receiveCounts: new Uint32Array(count).fill(1),
        firstReceived: new Float64Array(count).fill(50),
      };
      const records = numbers.map(() => recordOf());
      const packedAt = (nowMs: number): PackedMessages => {
        const now = { ...context, clusterNow: () => clusterTime(nowMs) };
        return must(makeDelivery(granted(fields, records), now).packed(), "a packed grant");
      };
      const ids = numbers.map((number) => messageId(secret, queueId(1), sequence(number)));
      const bytes = ids.flatMap((id) => [...(messageIdBytes(id) ?? [])]);
      const { messageIds, sender, sentAtMs, leaseRemainingMs } = packedAt(400);
      expect([...messageIds]).toEqual(bytes);
      expect([sender, sentAtMs, leaseRemainingMs]).toEqual(["anonymous", 1, 600]);
      expect(packedAt(2_000).leaseRemainingMs).toBe(0);
    },
  );

  test("a receive is packed only if it is no retry, lacks no message, and has plain bodies from one sender", () => {
    const far = 0x1_0000_0000;
    const others = [
      granted({ count: 0 }),
      granted({ replayed: true }),
      // The body of the second of three messages is lost.
      granted({ grantCount: 3, tokens: Float64Array.of(4, 6) }),
      granted({ sourceQueues: Float64Array.of(0, 9) }),
      granted({ failures: ["", "a time-out"] }),
      granted({}, [recordOf(), recordOf({ traceHeader: "a" })]),
      granted({}, [recordOf(), recordOf({ sender: "anonymouse" })]),
      granted({}, [recordOf(), recordOf({ sender: "anonymouS" })]),
      granted({}, [recordOf(), recordOf({ sentAtMs: wallTime(1 + far) })]),
      granted({ firstReceived: Float64Array.of(0, far) }),
    ];
    const isPacked = (each: Granted): boolean => makeDelivery(each, context).packed() !== undefined;
    expect(others.map(isPacked)).toEqual(others.map(() => false));
    expect(isPacked(granted({ firstReceived: Float64Array.of(0, far - 1) }))).toBe(true);
  });
});

test("a moved message keeps its original id and reports its source queue and last failure", () => {
  const fields = {
    originQueues: Float64Array.of(0, 6),
    originSequences: Float64Array.of(0, 77),
    sourceQueues: Float64Array.of(0, 5),
    failures: ["", "a time-out"],
    deadlines: Float64Array.of(0, 1_000),
    nowMs: clusterTime(900),
  };
  const fifo = { groupId: "g", deduplicationId: "d", bodyMd5: new Uint8Array(16).fill(1) };
  const { messages } = makeDelivery(granted(fields, [recordOf(fifo), recordOf(fifo)]), {
    ...context,
    isFifo: true,
    clusterNow: () => undefined,
    nameOf: (queue) => `q${queue}`,
  });
  const moved = messageId(secret, queueId(6), sequence(77));
  expect(messages).toMatchObject([
    {
      messageId: messageId(secret, queueId(1), sequence(8)),
      deduplicationId: "d",
      sequenceNumber: "10000000000000000008",
      leaseRemainingMs: 0,
      deadLetterSource: undefined,
      bodyMd5: fifo.bodyMd5,
    },
    { messageId: moved, deduplicationId: moved, deadLetterSource: "q5", lastFailure: "a time-out" },
  ]);
  expect([messages[0] && "lastFailure" in messages[0], messages[1]?.leaseRemainingMs]).toEqual([
    false,
    100,
  ]);
  const ofQueue = { ...context, nameOf: () => "some queue" };
  const [plain] = makeDelivery(
    granted({}, [recordOf({ groupId: "g" }), recordOf()]),
    ofQueue,
  ).messages;
  expect(plain?.deadLetterSource).toBeUndefined();
  expect([plain?.groupId, plain?.sequenceNumber, plain?.bodyMd5]).toEqual([
    "g",
    undefined,
    undefined,
  ]);
});

test("a message with a key has no sequence number in a standard queue", () => {
  const records = [recordOf({ deduplicationId: "d" }), recordOf()];
  const [keyed] = makeDelivery(granted({}, records), context).messages;
  expect([keyed?.deduplicationId, keyed?.sequenceNumber]).toEqual(["d", undefined]);
});

test("undelivered() undoes the leases once, unless the response was written, answers a retry or is empty", () => {
  const log: string[] = [];
  const recording = {
    ...context,
    undo: () => log.push("undo"),
    released: () => log.push("released"),
  };
  const after = (changes: Partial<GrantedOutcome>, isWritten = false): string => {
    log.length = 0;
    const delivery = makeDelivery(granted(changes), recording);
    if (isWritten) delivery.written();
    delivery.undelivered();
    delivery.undelivered();
    return log.join();
  };
  expect(after({})).toBe("released,undo,released");
  expect(after({}, true)).toBe("released,released,released");
  expect([after({ replayed: true }), after({ count: 0 })]).toEqual([
    "released,released",
    "released,released",
  ]);
  const nothing = granted({ grantFirst: 0, grantCount: 0, count: 0 }, []);
  expect(makeDelivery(nothing, context).messages).toEqual([]);
  const isFresh = (now: number): boolean =>
    makeDelivery(granted({}), { ...context, clusterNow: () => clusterTime(now) }).stillFresh();
  expect([isFresh(500), isFresh(501)]).toEqual([true, false]);
});
