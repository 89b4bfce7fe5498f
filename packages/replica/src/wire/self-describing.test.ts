/** Tests the self-describing encoding, and the inspection replies that use it. */
import { ByteReader, ByteWriter, toHex } from "@kqueuey/base";
import { queueId } from "@kqueuey/queue";
import { expect, test } from "vitest";
import type { InspectResult } from "../api/inspect-query.ts";
import { decodeReply, encodeReply } from "./reply.ts";
import { type PlainData, readPlainData, writePlainData } from "./self-describing.ts";

const COUNTS = { available: 1, inFlight: 2, delayed: 3, sent: 4, received: 5, deleted: 6 };
const TOTAL = { oldestSecond: 7, waiting: 8, ...COUNTS };
const ROW = { id: queueId(1), name: "orders", deadLetterQueue: 0, ...TOTAL } as const;
const STATS = { kind: "stats", queues: [ROW], found: 1, total: TOTAL, queueCount: 1 } as const;

function encode<T>(value: T & PlainData<T>): Uint8Array {
  const writer = new ByteWriter();
  writePlainData<T>(writer, value);
  return writer.take();
}

function decode(bytes: Uint8Array): unknown {
  const reader = new ByteReader(bytes);
  const value = readPlainData(reader);
  return reader.ok ? value : "malformed";
}

function replyOf(result: InspectResult): Uint8Array {
  return encodeReply({ kind: "inspected", result });
}

test("plain data survives a round trip, and no prefix of its encoding is decoded", () => {
  const value = {
    numbers: [0, 2 ** 53 - 1, 2 ** 60, -5, 7.9, Number.POSITIVE_INFINITY],
    rows: [{ text: "\u0000é", isSet: true }, undefined, { text: "", isSet: false }],
    nested: { bytes: Uint8Array.of(0, 255), absent: undefined },
  };
  const bytes = encode(value);
  expect(decode(bytes)).toStrictEqual(value);
  for (let length = 0; length < bytes.length; length++)
    expect(decode(bytes.subarray(0, length))).toBe("malformed");
});

test("the encoding is stable and writes each name once", () => {
  const rows = [{ a: 300, b: [undefined, false, true, -1, "x", Uint8Array.of(9)] }, { a: 1 }];
  const hex = "0702 0802 000161 03ac02 010162 0706 00 01 02 04022d31 050178 060109 0801 00 0301";
  expect(toHex(encode(rows))).toBe(hex.replaceAll(" ", ""));
});

test.each([
  ["an unknown type", [9]],
  ["an unknown name", [8, 1, 1, 0]],
  ["the name of the prototype", [8, 1, 0, 9, ...Buffer.from("__proto__"), 8, 0]],
  ["a count beyond its input", [7, 0xff, 0xff, 0xff, 0xff, 0x7f, 0]],
  ["too many levels", [...Array.from({ length: 17 }, () => [7, 1]).flat(), 0]],
])("a value with %s is malformed", (_what, bytes) => {
  expect(decode(Uint8Array.from(bytes))).toBe("malformed");
});

test("fields that no codec names reach a peer", () => {
  const row = { ...ROW, newCounter: 9 };
  const result = { ...STATS, queues: [row], newRows: [{ source: "a", count: 2 }] };
  expect(decodeReply(new ByteReader(replyOf(result)))).toEqual({ kind: "inspected", result });
});

test("a reply whose result has no kind is malformed", () => {
  const [tag = 0] = replyOf(STATS);
  for (const result of [encode(undefined), encode(1), encode({}), encode({ kind: 1 })])
    expect(decodeReply(new ByteReader(Uint8Array.of(tag, ...result)))).toBeUndefined();
});
