/**
 * Tests the encoding and verification of the records in a checkpoint's page files. Each record holds one unit, a keyed
 * piece of the state.
 */
import { crc32 } from "node:zlib";
import { describe, expect, test } from "vitest";
import { checkUnitRecord, encodeUnitRecord } from "./page-format.ts";

describe("unit records in a page file", () => {
  test("the unit record's byte layout is stable", () => {
    const crcless = (): number => 0x01020304;
    const unit = { key: 5, bytes: Uint8Array.of(1, 2, 3) };
    for (const [kind, code] of [
      ["machine", "00"],
      ["map", "01"],
    ] as const) {
      const { header } = encodeUnitRecord(kind, unit, crcless);
      expect(Buffer.from(header).toString("hex")).toBe(`1400000004030201${code}0500000000000000`);
    }
  });

  test("a unit record is rejected for a wrong kind, key or checksum, or any flipped bit", () => {
    const unit = { key: 2 ** 52, bytes: Uint8Array.of(1, 2, 3) };
    const { header, length, crc } = encodeUnitRecord("map", unit, crc32);
    const record = Buffer.concat([header, unit.bytes]);
    const expected = { kind: "map", key: unit.key, crc } as const;
    expect(record).toHaveLength(length);
    expect(checkUnitRecord(record, expected, crc32)).toEqual(Buffer.from(unit.bytes));
    for (const other of [{ kind: "machine" }, { key: 7 }, { crc: crc + 1 }] as const)
      expect(checkUnitRecord(record, { ...expected, ...other }, crc32)).toBeUndefined();
    for (let bit = 0; bit < record.length * 8; bit++) {
      const changed = Buffer.from(record);
      changed[bit >> 3] = (changed[bit >> 3] ?? 0) ^ (1 << (bit & 7));
      expect(checkUnitRecord(changed, expected, crc32), `bit ${bit}`).toBeUndefined();
    }
  });
});
