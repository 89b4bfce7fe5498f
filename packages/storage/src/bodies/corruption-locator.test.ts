/** Tests that corruption is attributed to the right body record, or to the entry as a whole. */
import { crc32 } from "node:zlib";
import { logIndex } from "@kqueuey/base";
import { describe, expect, test } from "vitest";
import { encodeToyEntry, TOY_FRAMING, toyRecordAt } from "../testing/toy-machine.ts";
import { encodeBlockTable } from "./body-block.ts";
import { findCorruptRecords, intactRecords } from "./corruption-locator.ts";
import { verifyRead } from "./range-cache.ts";
import { bodySegmentRef } from "./segment-ledger.ts";

const DEPS = { framing: TOY_FRAMING, crc32 };
const BODIES = [new Uint8Array(40).fill(1), new Uint8Array(200).fill(2), new Uint8Array(1).fill(3)];
const ENTRY = encodeToyEntry({ kills: [{ entry: logIndex(7), offset: 4 }], bodies: BODIES }, crc32);
const RECORDS = TOY_FRAMING.records(ENTRY) ?? [];
const PREFIX_BYTES = 8;

/** Returns the record whose contents include byte `at`, or undefined if the byte is outside all contents. */
function recordWith(at: number, records: readonly number[], bytes: Uint8Array): number | undefined {
  return records.find((start) => {
    return at >= start + PREFIX_BYTES && at < start + TOY_FRAMING.recordLength(bytes, start);
  });
}

function expectCorruptionLocated(
  whole: Uint8Array,
  location: { readonly segment: number; readonly crc: number },
  records: readonly number[],
): void {
  expect(findCorruptRecords(DEPS, location, whole)).toEqual(new Set());
  for (let at = 0; at < whole.length; at++) {
    const bytes = whole.slice();
    bytes[at] = (bytes[at] ?? 0) ^ (1 << (at & 7));
    const corrupted = recordWith(at, records, whole);
    const expected = corrupted === undefined ? undefined : new Set([corrupted]);
    expect(findCorruptRecords(DEPS, location, bytes), `byte ${at}`).toEqual(expected);
  }
}

describe("locating corruption in an entry", () => {
  test("a flipped bit is attributed to its record, or invalidates the entry if outside all records", () => {
    expectCorruptionLocated(ENTRY, { segment: 1, crc: crc32(ENTRY) }, RECORDS);
  });

  test("corruption is located in a block of single records and in a block of a whole entry", () => {
    const [first = 0, second = 0, third = 0] = RECORDS;
    const some = [
      { offset: first, length: second - first },
      { offset: third, length: ENTRY.length - third },
    ];
    for (const ranges of [some, [{ offset: 0, length: ENTRY.length }]]) {
      const table = encodeBlockTable(9, ranges, crc32);
      const parts = ranges.map(({ offset, length }) => ENTRY.subarray(offset, offset + length));
      const block = new Uint8Array(Buffer.concat([table, ...parts]));
      const records =
        ranges === some
          ? [table.length, table.length + second - first]
          : RECORDS.map((record) => record + table.length);
      expectCorruptionLocated(block, { segment: bodySegmentRef(1), crc: crc32(block) }, records);
    }
  });

  test("intact records are extracted with their entry offsets from the WAL and from blocks", () => {
    const [first = 0, second = 0, third = 0] = RECORDS;
    const whole = { offset: 0, length: ENTRY.length };
    const outer = [
      { offset: first, length: second - first },
      { offset: third, length: ENTRY.length - third },
    ];
    for (const ranges of [undefined, [whole], outer]) {
      const table = ranges === undefined ? [] : [encodeBlockTable(9, ranges, crc32)];
      const parts = (ranges ?? [whole]).map(({ offset, length }) => {
        return ENTRY.subarray(offset, offset + length);
      });
      const bytes = new Uint8Array(Buffer.concat([...table, ...parts]));
      const segment = ranges === undefined ? 1 : bodySegmentRef(1);
      const location = { segment, position: 0, length: bytes.length, kind: 1, crc: crc32(bytes) };
      const taken = (): number[] =>
        intactRecords(DEPS, location, verifyRead(DEPS, location, bytes)).map(
          ({ offset, bytes }) => {
            expect(bytes).toEqual(ENTRY.subarray(offset, offset + bytes.length));
            return offset;
          },
        );
      const all = ranges === outer ? [first, third] : RECORDS;
      expect(taken()).toEqual(all);
      bytes[bytes.length - 1] = 77;
      expect(taken()).toEqual(all.slice(0, -1));
      bytes[0] = 77;
      expect(taken()).toEqual([]);
    }
  });

  test("a corrupt batch record affects no other, whose messages are extracted with the offsets of their rows", () => {
    const data = encodeToyEntry({ kills: [], bodies: [BODIES, BODIES] }, crc32);
    const location = { segment: 1, position: 0, length: data.length, kind: 1, crc: crc32(data) };
    expectCorruptionLocated(data, location, TOY_FRAMING.records(data) ?? []);
    data[data.length - 1] = 77;
    const intact = [4, 8, 12].map((offset) => ({
      offset,
      bytes: toyRecordAt(data, offset, crc32),
    }));
    // An entry that was already corrupt when it was replicated has a matching checksum.
    for (const crc of [location.crc, crc32(data)]) {
      expect(intactRecords(DEPS, location, verifyRead(DEPS, { ...location, crc }, data))).toEqual(
        intact,
      );
    }
  });

  test("corruption is located in a record of any length", () => {
    for (const length of [0, 65_536, 200_000]) {
      const data = encodeToyEntry(
        { kills: [], bodies: [new Uint8Array(length), ...BODIES] },
        crc32,
      );
      const [first = 0, second = 0] = TOY_FRAMING.records(data) ?? [];
      const location = { segment: 1, crc: crc32(data) };
      expect(findCorruptRecords(DEPS, location, data)).toEqual(new Set());
      data[second - 1] = 7;
      const corrupted = length === 0 ? undefined : new Set([first]);
      expect(findCorruptRecords(DEPS, location, data)).toEqual(corrupted);
    }
  });

  test("corruption is located in a block that contains an empty body", () => {
    const data = encodeToyEntry({ kills: [], bodies: [new Uint8Array(0), ...BODIES] }, crc32);
    const [start = 0, second = 0] = TOY_FRAMING.records(data) ?? [];
    const table = encodeBlockTable(9, [{ offset: start, length: data.length - start }], crc32);
    const block = new Uint8Array([...table, ...data.subarray(start)]);
    const location = { segment: bodySegmentRef(1), crc: crc32(block) };
    const corrupted = table.length + second - start;
    block[corrupted + PREFIX_BYTES] = 77;
    expect(findCorruptRecords(DEPS, location, block)).toEqual(new Set([corrupted]));
  });

  test("a block whose record lengths do not fit its table is entirely corrupt", () => {
    const table = encodeBlockTable(9, [{ offset: 4, length: 20 }], crc32);
    for (const claimed of [0, 7, 21]) {
      const block = new Uint8Array([...table, claimed, ...new Uint8Array(19)]);
      const location = { segment: bodySegmentRef(1), crc: 1 };
      expect(findCorruptRecords(DEPS, location, block)).toBeUndefined();
    }
  });

  test("an entry overwritten by another entry is entirely corrupt, even with valid records", () => {
    const other = encodeToyEntry(
      { kills: [{ entry: logIndex(7), offset: 5 }], bodies: BODIES },
      crc32,
    );
    expect(findCorruptRecords(DEPS, { segment: 1, crc: crc32(ENTRY) }, other)).toBeUndefined();
  });
});
