/** Tests `findRecord` on entry data and on body segment blocks. */
import { crc32 } from "node:zlib";
import { logIndex } from "@kqueuey/base";
import { expect, test, vi } from "vitest";
import { body } from "../testing/body-fixture.ts";
import { encodeToyEntry, TOY_FRAMING } from "../testing/toy-machine.ts";
import { encodeBlock, encodeBlockTable } from "./body-block.ts";
import { verifyRead } from "./range-cache.ts";
import { findRecord } from "./record-finder.ts";
import { bodySegmentRef } from "./segment-ledger.ts";

const DEPS = { framing: TOY_FRAMING, crc32 };
const DATA = encodeToyEntry(
  { kills: [], bodies: [body(1, 30), body(2, 40), new Uint8Array(0)] },
  crc32,
);
const [FIRST = 0, SECOND = 0, THIRD = 0] = TOY_FRAMING.records(DATA) ?? [];

/** A block that holds only the second record of entry 9. */
const BLOCK = new Uint8Array([
  ...encodeBlockTable(9, [{ offset: SECOND, length: THIRD - SECOND }], crc32),
  ...DATA.subarray(SECOND, THIRD),
]);

function find(bytes: Uint8Array, segment: number, ref: { entry: number; offset: number }) {
  const { length } = bytes;
  const location = { segment, position: 500, length, kind: 1, crc: crc32(bytes) };
  return findRecord(
    DEPS,
    { ref: { entry: logIndex(ref.entry), offset: ref.offset }, location },
    (at) => verifyRead(DEPS, at, bytes),
  );
}

test("a record is found by its entry offset, both in entry data and in a block", () => {
  const first = { kind: "record", record: DATA.subarray(FIRST, SECOND) };
  const second = { kind: "record", record: DATA.subarray(SECOND, THIRD) };
  const third = { kind: "record", record: DATA.subarray(THIRD) };
  expect(find(DATA, 1, { entry: 9, offset: FIRST })).toEqual(first);
  expect(find(DATA, 1, { entry: 9, offset: SECOND })).toEqual(second);
  expect(find(DATA, 1, { entry: 9, offset: THIRD })).toEqual(third);
  expect(find(BLOCK, bodySegmentRef(1), { entry: 9, offset: SECOND })).toEqual(second);
});

test.each([
  ["another entry's block", BLOCK, bodySegmentRef(1), { entry: 8, offset: SECOND }],
  ["a block that omits the record", BLOCK, bodySegmentRef(1), { entry: 9, offset: FIRST }],
  ["data that is not a block", DATA, bodySegmentRef(1), { entry: 9, offset: SECOND }],
  ["a truncated block", BLOCK.subarray(0, 10), bodySegmentRef(1), { entry: 9, offset: SECOND }],
  [
    "a block with trailing bytes",
    new Uint8Array([...BLOCK, 0]),
    bodySegmentRef(1),
    { entry: 9, offset: SECOND },
  ],
  ["the last bytes of an entry", DATA, 1, { entry: 9, offset: DATA.length - 5 }],
  ["an offset inside a record", DATA, 1, { entry: 9, offset: SECOND + 9 }],
])("findRecord reports corruption for %s", (_, bytes, segment, ref) => {
  expect(find(bytes, segment, ref)).toMatchObject({ kind: "corrupt" });
});

test("findRecord returns the range to read when the data is not in memory", () => {
  const location = { segment: 4, position: 500, length: 60, kind: 1, crc: 1 };
  const found = findRecord(
    DEPS,
    { ref: { entry: logIndex(9), offset: 4 }, location },
    () => "missing",
  );
  expect(found).toEqual({ kind: "missing", segment: 4, start: 500, end: 560 });
});

test("a block's table is decoded once, however many of its records are looked up", () => {
  const bodies = Array.from({ length: 200 }, (_, at) => body(at, 10));
  const data = encodeToyEntry({ kills: [], bodies }, crc32);
  const all = TOY_FRAMING.records(data) ?? [];
  const kept = all.filter((_, at) => at % 2 === 0);
  const ranges = kept.map((offset) => ({ offset, length: TOY_FRAMING.recordLength(data, offset) }));
  const parts = ranges.map(({ offset, length }) => data.subarray(offset, offset + length));
  const bytes = new Uint8Array(Buffer.concat([encodeBlockTable(9, ranges, crc32), ...parts]));
  const segment = bodySegmentRef(1);
  const location = { segment, position: 500, length: bytes.length, kind: 0, crc: crc32(bytes) };
  let summed = 0;
  const counting = (some: Uint8Array, seed?: number): number => {
    summed += some.length;
    return crc32(some, seed);
  };
  const deps = { framing: TOY_FRAMING, crc32: counting };
  const read = verifyRead(deps, location, bytes);
  const found = kept.map((offset) => {
    return findRecord(deps, { ref: { entry: logIndex(9), offset }, location }, () => read);
  });
  expect(found).toEqual(parts.map((record) => ({ kind: "record", record })));
  expect(summed).toBeLessThan(3 * bytes.length);
});

test("an omitted row is not found in the body of an earlier message that looks like a record", () => {
  const bodies = [DATA.subarray(FIRST, SECOND)];
  const bytes = encodeToyEntry({ kills: [], bodies }, crc32).subarray(FIRST);
  const block = new Uint8Array(Buffer.concat(encodeBlock(9, [{ offset: 4, bytes }], crc32)));
  expect(find(block, bodySegmentRef(1), { entry: 9, offset: 4 }).kind).toBe("record");
  expect(find(block, bodySegmentRef(1), { entry: 9, offset: 12 }).kind).toBe("corrupt");
});

test("a batch record is verified once, however many of its messages are looked up", () => {
  const batch = Array.from({ length: 50 }, (_, at) => body(at));
  const bytes = encodeToyEntry({ kills: [], bodies: [batch] }, crc32);
  const location = { segment: 1, position: 0, length: bytes.length, kind: 1, crc: crc32(bytes) };
  const verify = vi.fn(TOY_FRAMING.verify);
  const deps = { framing: { ...TOY_FRAMING, verify }, crc32 };
  const read = verifyRead(deps, location, bytes);
  for (const row of batch.keys()) {
    const ref = { entry: logIndex(9), offset: FIRST + row * TOY_FRAMING.rowBytes };
    expect(findRecord(deps, { ref, location }, () => read).kind).toBe("record");
  }
  expect(verify).toHaveBeenCalledTimes(1);
});
