/** Pins the encoding of the unfinished changes of a FIFO queue's delay. */
import { ByteReader, ByteWriter, toHex } from "@kqueuey/base";
import { expect, test } from "vitest";
import { decodeDelayChanges, encodeDelayChanges } from "./delay-changes.ts";

const CHANGE = { changeMs: -1, atMs: 2, from: 3, below: 5, exempt: new Set([4]) };

test("a change keeps its stored form", () => {
  const writer = new ByteWriter();
  encodeDelayChanges(writer, [CHANGE]);
  const fields = "0100 ff2bb1570700 020000000000 030000000000 050000000000 0100 040000000000";
  expect(toHex(writer.view())).toBe(fields.replaceAll(" ", ""));
  expect(decodeDelayChanges(new ByteReader(writer.view()))).toEqual([CHANGE]);
});

test.each([[[]], [[{ ...CHANGE, from: 5 }]]])("a list without work is malformed: %j", (changes) => {
  const writer = new ByteWriter();
  encodeDelayChanges(writer, changes);
  const reader = new ByteReader(writer.view());
  decodeDelayChanges(reader);
  expect(reader.ok).toBe(false);
});
