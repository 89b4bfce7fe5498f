/** Tests that a stored batch is equivalent to a `send` of the same messages, and that malformed ones are rejected. */
import { crc32 } from "node:zlib";
import { ByteWriter, equalBytes, must, Prng, wallTime } from "@kqueuey/base";
import { expect, test } from "vitest";
import { countUndelayedMessages, validateCommand } from "../entries/command-validation.ts";
import { queueId } from "../ids.ts";
import { BatchRecord, batchRowCount, expandRecords } from "../messages/batch-record.ts";
import {
  type BodyRecord,
  encodeBodyRecord,
  FLAGS_OFFSET,
  isIntactBodyRecord,
  NO_MD5,
  readBodyRecord,
} from "../messages/body-record.ts";
import { sizeClassOf } from "../messages/size-class.ts";
import { fieldsOffset, NO_REQUEST_ID } from "./command.ts";
import {
  batchRecordOffset,
  encodeSendBatch,
  extractMessages,
  nextRow,
  rowSizeClass,
} from "./stored-batch.ts";

const HEAD = { sentAtMs: wallTime(1_700_000_000_000), sender: "key" };

test("every message expands to the record and the size class that a send stores", () => {
  const messages = randomMessages(200);
  const { command, rows } = batchOf(messages);
  expect(validateCommand(command)).toMatchObject({ operations: 200, length: command.length });
  const records = messages.map(recordOf);
  expectRecords(
    rows.map((row) => must(extractMessages(command, row, 1, crc32), "record")),
    records,
  );
  expect(rows.map((row) => rowSizeClass(command, row))).toEqual(
    records.map(({ length }) => sizeClassOf(length)),
  );
});

test("every run of rows becomes an intact batch record of exactly its messages", () => {
  const messages = randomMessages(8);
  const { command, rows } = batchOf(messages);
  for (const [from, row] of rows.entries()) {
    for (let to = from + 2; to <= rows.length; to++) {
      const record = must(extractMessages(command, row, to - from, crc32), "record");
      const expected = messages.slice(from, to).map(recordOf);
      expect(isIntactBodyRecord(record, crc32)).toBe(true);
      expect(readBodyRecord(record)).toBeUndefined();
      expectRecords(expandRecords([record], crc32), expected);
      expectRecords(BatchRecord.read(record)?.decode()?.map(recordOf) ?? [], expected);
    }
    expect(extractMessages(command, row, rows.length - from + 1, crc32)).toBeUndefined();
  }
});

test("a whole batch record is returned without a copy", () => {
  const { command, first } = batchOf([1, 2, 3].map(plainMessage));
  expect(extractMessages(command, first, 3, crc32)?.buffer).toBe(command.buffer);
});

test.each([
  ["255 messages", Array.from({ length: 256 }, () => 1), [255, 1]],
  ["16 KiB", [8_192, 8_192, 8_192, 8_193], [2, 1, 1]],
  ["one larger message", [1, 20_000, 1], [1, 1, 1]],
])("a batch record holds at most %s", (_, sizes, counts) => {
  const { command, rows } = batchOf(sizes.map(plainMessage));
  const starts = new Set(rows.map((row) => must(batchRecordOffset(command, row), "a row")));
  expect([...starts].map((start) => batchRowCount(command, start))).toEqual(counts);
  for (const start of starts) expect(batchRecordOffset(command, start)).toBeUndefined();
});

test("validation checks the count, the rows and the record's length, but not the record's contents", () => {
  const { command, first } = batchOf([1, 2, 3].map(plainMessage));
  const checksumAt = must(batchRecordOffset(command, first), "a row") + 4;
  for (let at = fieldsOffset(command); at < command.length; at++) {
    const changed = command.with(at, (command[at] ?? 0) ^ 0xff);
    expect(validateCommand(changed).ok, `byte ${at}`).toBe(at >= checksumAt);
  }
});

test.each([
  [0, false],
  [1_000, true],
  [1_001, false],
])("the validity of a batch of %i messages is %s", (length, ok) => {
  expect(validateCommand(batchOf(Array.from({ length }, () => plainMessage(1))).command).ok).toBe(
    ok,
  );
});

test("a truncated batch record, or one whose bodies overlap, is malformed", () => {
  const { command, first } = batchOf([1, 2, 3].map(plainMessage));
  const record = must(extractMessages(command, first, 3, crc32), "record");
  for (let end = 0; end < record.length; end++)
    expect(BatchRecord.read(record.subarray(0, end))).toBeUndefined();
  const firstEndAt = record.length - 6 - 3 * 4;
  expect(BatchRecord.read(record.with(firstEndAt, 3))).toBeDefined();
  expect(BatchRecord.read(record.with(firstEndAt, 4))).toBeUndefined();
});

test("the messages of a batch are expected at once unless the queue has a delay", () => {
  const { command } = batchOf([1, 2].map(plainMessage));
  expect([0, 1].map((delayMs) => countUndelayedMessages(command, delayMs))).toEqual([2, 0]);
});

function plainMessage(size: number): BodyRecord {
  const body = new Uint8Array(size).fill(size);
  return { bodyMd5: NO_MD5, traceHeader: undefined, attributes: [], body, ...HEAD };
}

function randomMessages(length: number): BodyRecord[] {
  const random = new Prng(1);
  return Array.from({ length }, (_, i) => ({
    ...plainMessage(random.between(0, 400)),
    traceHeader: i % 4 === 2 ? `trace ${i}` : undefined,
    attributes: i % 3 === 2 ? [{ name: "é", type: "Binary", value: Uint8Array.of(i) }] : [],
  }));
}

function recordOf(message: BodyRecord): Uint8Array {
  const writer = new ByteWriter();
  encodeBodyRecord(writer, message, crc32);
  return writer.take();
}

function itemOf(message: BodyRecord): Uint8Array {
  if (message.traceHeader === undefined && message.attributes.length === 0)
    return new Uint8Array(0);
  const record = recordOf({ ...message, sender: "", body: new Uint8Array(0) });
  return Uint8Array.of(record[FLAGS_OFFSET] ?? 0, ...record.subarray(FLAGS_OFFSET + 2));
}

function batchOf(messages: readonly BodyRecord[]) {
  const column = (parts: readonly Uint8Array[]) => ({
    bytes: Buffer.concat(parts),
    lengths: Uint32Array.from(parts, ({ length }) => length),
  });
  const { bytes: bodies, lengths } = column(messages.map(({ body }) => body));
  const metadata = column(messages.map(itemOf));
  const writer = new ByteWriter();
  const address = { requestId: NO_REQUEST_ID, queueId: queueId(1) };
  encodeSendBatch(writer, { bodies, lengths, metadata, ...address, ...HEAD }, crc32);
  const command = writer.take();
  const first = fieldsOffset(command) + 2;
  const rows: number[] = [];
  for (let at = first; at < command.length; at = nextRow(command, at)) rows.push(at);
  return { command, rows, first };
}

function expectRecords(actual: readonly Uint8Array[], expected: readonly Uint8Array[]): void {
  const matches = actual.map((record, i) => equalBytes(record, must(expected[i], "record")));
  expect(matches).toEqual(expected.map(() => true));
}
