/**
 * Tests encoding, decoding and offset lookup of the block table, which lists the byte ranges of a Raft log entry that
 * one block of a body segment file contains.
 */
import { crc32 } from "node:zlib";
import { describe, expect, test } from "vitest";
import { BlockTable, decodeBlockTable, encodeBlockTable } from "./body-block.ts";

const RANGES = [
  { offset: 10, length: 5 },
  { offset: 40, length: 1 },
  { offset: 1000, length: 200 },
];

describe("BlockTable", () => {
  test("a block table round-trips, and decoding a prefix reports how many bytes are needed", () => {
    const bytes = encodeBlockTable(77, RANGES, crc32);
    const table = decodeBlockTable(bytes, crc32);
    if (!(table instanceof BlockTable)) throw new Error("expected a decoded block table");
    expect(table.index).toBe(77);
    expect(table.ranges).toEqual(RANGES);
    expect(table.blockBytes).toBe(bytes.length + 206);
    expect(decodeBlockTable(bytes.subarray(0, 10), crc32)).toEqual({ needed: 20 });
    expect(decodeBlockTable(bytes.subarray(0, 30), crc32)).toEqual({ needed: bytes.length });
  });

  test("find locates offsets inside the block's ranges and no others", () => {
    const table = new BlockTable(1, RANGES);
    const start = table.tableBytes;
    expect(table.find(10)).toEqual({ position: start, ...RANGES[0] });
    expect(table.find(14)).toEqual({ position: start, ...RANGES[0] });
    expect(table.find(40)).toEqual({ position: start + 5, ...RANGES[1] });
    expect(table.find(1100)).toEqual({ position: start + 6, ...RANGES[2] });
    for (const offset of [0, 9, 15, 39, 41, 999, 1200]) expect(table.find(offset)).toBeUndefined();
  });

  test("find uses binary search instead of scanning the preceding ranges", () => {
    let accesses = 0;
    const ranges = Array.from({ length: 1_000 }, (_, at) => ({
      offset: at * 10,
      get length(): number {
        accesses += 1;
        return 5;
      },
    }));
    const table = new BlockTable(1, ranges);
    accesses = 0;
    expect(table.find(9_991)).toEqual({
      position: table.tableBytes + 4_995,
      offset: 9_990,
      length: 5,
    });
    expect(accesses).toBeLessThan(10);
  });

  test("a block table with no ranges round-trips", () => {
    const bytes = encodeBlockTable(77, [], crc32);
    expect(decodeBlockTable(bytes, crc32)).toEqual(new BlockTable(77, []));
  });

  test("an impossible length or range count is reported as corrupt from the header alone", () => {
    const bytes = encodeBlockTable(77, RANGES, crc32).subarray(0, 20);
    /** Decodes the header after overwriting its block length and range count. */
    const decoded = (length: number, ranges: number): unknown => {
      const changed = bytes.slice();
      const view = new DataView(changed.buffer);
      view.setUint32(0, length, true);
      view.setUint32(16, ranges, true);
      return decodeBlockTable(changed, crc32);
    };
    const most = 20 + 8 * 65_535;
    expect(decoded(most + 9, 65_535)).toEqual({ needed: most });
    expect(decoded(most + 9, 65_536)).toBe("corrupt");
    expect(decoded(most - 1, 65_535)).toBe("corrupt");
  });

  test("encoding rejects adjacent ranges", () => {
    const encoded = (offset: number) => () =>
      encodeBlockTable(
        1,
        [
          { offset: 0, length: 5 },
          { offset, length: 5 },
        ],
        crc32,
      );
    expect(encoded(6)).not.toThrow();
    expect(encoded(5)).toThrow("ascend");
  });

  test("any flipped bit makes a block table fail to decode", () => {
    const bytes = encodeBlockTable(77, RANGES, crc32);
    for (let bit = 0; bit < bytes.length * 8; bit++) {
      const flipped = bytes.slice();
      flipped[bit >> 3] = (flipped[bit >> 3] ?? 0) ^ (1 << (bit & 7));
      expect(decodeBlockTable(flipped, crc32)).not.toBeInstanceOf(BlockTable);
    }
  });
});
