/** Pins the encodings that imports add at feature level 8. */
import { ByteReader, ByteWriter, toHex } from "@kqueuey/base";
import { expect, test } from "vitest";
import { decodeJob, encodeJob, PLAIN_JOB } from "../src/format/messages/job-record.ts";
import { decodeOptions, encodeOptions } from "../src/format/messages/message-options.ts";

const order = { source: 7, sequence: 8 };
const ORDER_HEX = "070000000000080000000000";

test("the options of an imported message end with its order and its lookup key", () => {
  const options = { slot: "s", imported: { order, lookupKey: new Uint8Array(16).fill(9) } };
  const writer = new ByteWriter();
  encodeOptions(writer, options);
  expect(toHex(writer.view())).toBe(`28c10173${ORDER_HEX}${"09".repeat(16)}`);
  expect(decodeOptions(new ByteReader(writer.view()))).toMatchObject(options);
});

test("a job record keeps the order of its moved slot and the mark of a move task", () => {
  const movedSlot = { name: "s", leftAtMs: 5, order, changesQueue: true } as const;
  const writer = new ByteWriter();
  encodeJob(writer, { ...PLAIN_JOB, movedSlot });
  expect(toHex(writer.view().subarray(-21))).toBe(`0e0173050000000000${ORDER_HEX}`);
  expect(decodeJob(new ByteReader(writer.view())).movedSlot).toEqual(movedSlot);
});
