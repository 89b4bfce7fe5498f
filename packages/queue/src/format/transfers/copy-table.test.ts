/** Tests the failure reasons in the table of copies. */
import { ByteReader, ByteWriter } from "@kqueuey/base";
import { expect, test } from "vitest";
import { recordOf } from "../../../test/commands.ts";
import { FAILURE_BYTES_MAX } from "../limits.ts";
import { CopyRow, readCopyTable, writeCopyTable } from "./copy-table.ts";

function encode(failures: readonly string[]): number[] {
  const writer = new ByteWriter();
  const route = {
    target: 1,
    isFifo: false,
    originQueue: 2,
    originSequence: 9,
    ageMs: 0,
    groupKey: undefined,
  };
  const copies = failures.map((failure) => ({
    envelope: { failure, copy: { distance: 1, isDeadLetter: failure !== "" }, ...route },
    record: recordOf(1),
  }));
  writeCopyTable(writer, copies);
  return [...writer.take()];
}

function decode(bytes: readonly number[]): string[] | undefined {
  const reader = new ByteReader(Uint8Array.from(bytes));
  const row = new CopyRow(readCopyTable(reader, Array.from({ length: 10 })));
  const failures: string[] = [];
  while (row.next()) failures.push(row.failure);
  return reader.ok ? failures : undefined;
}

test("each copy of a mixed shipment keeps its own failure reason, or none", () => {
  const failures = ["", "a", "a", "b", "", "a".repeat(FAILURE_BYTES_MAX)];
  expect(decode(encode(failures))).toEqual(failures);
});

test.each([
  ["an overlong reason", encode(["a".repeat(FAILURE_BYTES_MAX + 1)])],
  ["an empty list of reasons", [...encode([""]), 0, 0]],
  ["a reason for a position without a copy", [...encode([""]), 1, 0, 5, 0, 0]],
  ["two reasons for one position", [...encode([""]), 2, 0, 0, 0, 0, 0, 0, 0]],
])("a table with %s is invalid", (_what, bytes) => {
  expect(decode(bytes)).toBeUndefined();
});
