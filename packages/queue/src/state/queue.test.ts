/** Tests the checkpoint encoding and the derived properties of `QueueState`. */
import { ByteReader, ByteWriter, groupId } from "@kqueuey/base";
import { describe, expect, it } from "vitest";
import { queueId } from "../format/ids.ts";
import { DEFAULT_ATTRIBUTES } from "../format/queues/attributes.ts";
import { Core } from "./core.ts";
import { FifoState } from "./order/fifo-state.ts";
import { decodeQueue, QueueState } from "./queue.ts";

const ID = queueId(5);
const core = new Core(groupId(0));

function standard(): QueueState {
  const queue = new QueueState(ID);
  queue.name = "Bücher";
  queue.placement = 0xffff_ffff;
  queue.extra = new Map([["Policy", "{}"]]);
  queue.tags = new Map([["team", "a"]]);
  queue.createdAtMs = 1_700_000_000_001;
  queue.modifiedAtMs = 1_700_000_000_002;
  queue.nextSequence = 2 ** 48 - 1;
  queue.nextToken = 2 ** 47;
  [queue.available, queue.inFlight, queue.delayed, queue.outbox] = [1, 20, 300, 4_000];
  queue.nextOutboxNumber = 2 ** 52;
  return queue;
}

function fifo(): QueueState {
  const queue = standard();
  const settings = { deduplicationScope: "queue", contentBasedDeduplication: false } as const;
  queue.attributes = { ...DEFAULT_ATTRIBUTES, fifo: settings };
  queue.fifo = new FifoState(core, ID);
  queue.fifo.nextTicket = 77;
  return queue;
}

function bytesOf(queue: QueueState): Uint8Array {
  const writer = new ByteWriter();
  queue.encode(writer);
  return writer.take();
}

function read(bytes: Uint8Array): QueueState | undefined {
  return decodeQueue(ID, new ByteReader(bytes), core);
}

describe("the checkpoint unit of a queue", () => {
  it.each([
    ["a standard queue", standard, undefined, 1],
    ["a FIFO queue", fifo, undefined, 2],
    ["a purged queue", standard, 5_000, 3],
    ["a purged FIFO queue", fifo, 5_000, 4],
  ])("%s round-trips through its checkpoint encoding", (_, make, purgedAtMs, version) => {
    const queue = make();
    queue.purgedAtMs = purgedAtMs;
    const bytes = bytesOf(queue);
    expect(bytes[0]).toBe(version);
    const decoded = read(bytes);
    if (decoded === undefined) throw new Error("the unit was rejected");
    expect(bytesOf(decoded)).toEqual(bytes);
    const { name, placement, extra, tags, createdAtMs, modifiedAtMs, stored } = queue;
    const { nextSequence, nextToken, nextOutboxNumber } = queue;
    const texts = { name, placement, extra, tags, createdAtMs, modifiedAtMs, stored, purgedAtMs };
    expect(decoded).toMatchObject({
      ...texts,
      nextSequence,
      nextToken,
      nextOutboxNumber,
    });
    expect(decoded.stored).toBe(4_321);
    expect(decoded.fifo?.nextTicket).toBe(queue.fifo && 77);
  });

  it.each<[string, (queue: QueueState) => void]>([
    [
      "sequence",
      (queue) => {
        queue.nextSequence = 0;
      },
    ],
    [
      "token",
      (queue) => {
        queue.nextToken = 0;
      },
    ],
    [
      "outbox number",
      (queue) => {
        queue.nextOutboxNumber = 0;
      },
    ],
    [
      "ticket",
      ({ fifo: state }) => {
        if (state !== undefined) state.nextTicket = 0;
      },
    ],
  ])("a checkpointed queue whose next %s is 0 is rejected", (_, corrupt) => {
    const queue = fifo();
    corrupt(queue);
    expect(read(bytesOf(queue))).toBeUndefined();
  });

  it.each<[string, (bytes: Uint8Array) => Uint8Array]>([
    ["has version 0", (bytes) => bytes.with(0, 0)],
    ["has version 5", (bytes) => bytes.with(0, 5)],
    ["has the version of the other queue type", (bytes) => bytes.with(0, 3 - (bytes[0] ?? 0))],
    ["is truncated", (bytes) => bytes.subarray(0, -1)],
    ["has an extra byte", (bytes) => new Uint8Array([...bytes, 0])],
  ])("a checkpointed queue that %s is rejected", (_, corrupt) => {
    for (const queue of [standard(), fifo()]) expect(read(corrupt(bytesOf(queue)))).toBeUndefined();
  });

  it.each(["Policy", "team"])(
    "a checkpointed queue whose extra attribute or tag %s is encoded as a removal is rejected",
    (name) => {
      const bytes = bytesOf(standard());
      // An entry consists of the name, a presence flag, the value's length and the value.
      const at = [...bytes.keys()].find((start) =>
        [...name].every((letter, i) => bytes[start + i] === letter.charCodeAt(0)),
      );
      const flag = (at ?? 0) + name.length;
      const length = 1 + (bytes[flag + 1] ?? 0);
      const removed = [...bytes.subarray(0, flag), 0, ...bytes.subarray(flag + 1 + length)];
      expect(read(new Uint8Array(removed))).toBeUndefined();
    },
  );
});

describe("QueueState", () => {
  it("the retention period is rounded up to whole seconds", () => {
    const queue = new QueueState(ID);
    queue.attributes = { ...DEFAULT_ATTRIBUTES, retentionMs: 1_001 };
    expect(queue.retentionSeconds).toBe(2);
  });

  it("tableBytes adds up the page list, the tables and the FIFO state", () => {
    const queue = new QueueState(ID);
    queue.countsInTable.set(1, 70).set(2, 70);
    queue.failures.set(1, "a time-out");
    queue.outbox = 3;
    const tables = 16 + 2 * 64 + 90 + 3 * 8;
    expect(queue.tableBytes).toBe(tables);
    queue.fifo = new FifoState(core, ID);
    expect(queue.tableBytes).toBe(tables + queue.fifo.bytes);
  });
});
