/** Tests the body record codec, its detection of corruption, and the size classes of records. */
import { ByteWriter, wallTime } from "@kqueuey/base";
import fc from "fast-check";
import { describe, expect, it } from "vitest";
import { sum32 } from "../../../test/commands.ts";
import {
  type BodyRecord,
  bodyRecordLength,
  decodeBodyRecord,
  encodeBodyRecord,
  isIntactBodyRecord,
  readBodyRecord,
} from "./body-record.ts";
import { sizeClassOf, sizeOfClass } from "./size-class.ts";

const records = fc.record({
  sentAtMs: fc.nat().map(wallTime),
  bodyMd5: fc.uint8Array({ minLength: 16, maxLength: 16 }),
  sender: fc.string({ maxLength: 100 }),
  traceHeader: fc.option(fc.string({ maxLength: 50 }), { nil: undefined }),
  attributes: fc.array(
    fc.record({ name: fc.string(), type: fc.string(), value: fc.uint8Array() }),
    { maxLength: 10 },
  ),
  body: fc.uint8Array({ maxLength: 300 }),
});

const plain = {
  sentAtMs: wallTime(1_700_000_000_123),
  bodyMd5: new Uint8Array(16),
  sender: "someone",
  traceHeader: undefined,
  attributes: [],
  body: new Uint8Array(3),
};

function encode(record: BodyRecord): Uint8Array {
  const writer = new ByteWriter();
  encodeBodyRecord(writer, record, sum32);
  return writer.take();
}

describe("body records", () => {
  it("a body record round-trips and reports its length", () => {
    fc.assert(
      fc.property(records, (record) => {
        const writer = new ByteWriter();
        writer.u8(9);
        encodeBodyRecord(writer, record, sum32);
        const bytes = writer.view();
        expect(bodyRecordLength(bytes, 1)).toBe(bytes.length - 1);
        expect(decodeBodyRecord(bytes.subarray(1), sum32)).toEqual(record);
      }),
      { numRuns: 50 },
    );
  });

  it.each([
    ["a message group", { groupId: "g", deduplicationId: undefined }],
    ["a deduplication id", { groupId: undefined, deduplicationId: "d" }],
    [
      "a message group, a deduplication id and a trace header",
      { groupId: "g", deduplicationId: "d", traceHeader: "t" },
    ],
  ])("a body record with %s round-trips", (_, more) => {
    expect(readBodyRecord(encode({ ...plain, ...more }))).toEqual({ ...plain, ...more });
  });

  it("a body record with more than 64 attributes or an unknown flag is rejected", () => {
    const attributes = Array.from({ length: 64 }, (_, i) => {
      return { name: `${i}`, type: "String", value: new Uint8Array(1) };
    });
    const bytes = encode({ ...plain, attributes });
    expect(readBodyRecord(bytes)?.attributes).toEqual(attributes);
    // The attribute count follows the prefix, the time, the digest, the flags and the sender.
    const count = 8 + 6 + 16 + 1 + 8;
    expect(bytes[count]).toBe(64);
    bytes[count] = 65;
    expect(readBodyRecord(bytes)).toBeUndefined();
    const flagged = encode(plain);
    flagged[8 + 6 + 16] = 8;
    expect(readBodyRecord(flagged)).toBeUndefined();
  });

  it("bodyRecordLength reads a four-byte length and returns undefined out of bounds", () => {
    const bytes = Uint8Array.from([9, 4, 3, 2, 1, 0, 0, 0, 0]);
    expect(bodyRecordLength(bytes, 1)).toBe(0x0102_0304 + 8);
    expect(bodyRecordLength(bytes, 2)).toBeUndefined();
    expect(bodyRecordLength(bytes, -1)).toBeUndefined();
  });

  it("a body record with any corrupt byte is rejected", () => {
    fc.assert(
      fc.property(records, fc.nat(), fc.integer({ min: 1, max: 255 }), (record, at, xor) => {
        const writer = new ByteWriter();
        encodeBodyRecord(writer, record, sum32);
        const bytes = writer.take();
        const index = at % bytes.length;
        bytes[index] = (bytes[index] ?? 0) ^ xor;
        expect(decodeBodyRecord(bytes, sum32)).toBeUndefined();
      }),
      { numRuns: 100 },
    );
    expect(bodyRecordLength(new Uint8Array(7), 0)).toBeUndefined();
  });
});

describe("all-zero bytes left by a lost write", () => {
  // Like CRC-32, this checksum is 0 for empty input.
  const crc = (bytes: Uint8Array): number => (bytes.length === 0 ? 0 : sum32(bytes));

  it.each([8, 33, 100])("%i zero bytes are not a valid body record", (length) => {
    const zeroes = new Uint8Array(length);
    expect(isIntactBodyRecord(zeroes, crc)).toBe(false);
    expect(isIntactBodyRecord(zeroes.subarray(0, bodyRecordLength(zeroes, 0)), crc)).toBe(false);
    expect(decodeBodyRecord(zeroes.subarray(0, bodyRecordLength(zeroes, 0)), crc)).toBeUndefined();
  });
});

describe("size classes", () => {
  it("a size class rounds a size up by at most 1/8", () => {
    for (const size of [0, 1, 15, 16, 17, 33, 143, 144, 145, 1_000, 65_535, 65_536, 4_194_304]) {
      const rounded = sizeOfClass(sizeClassOf(size));
      expect(rounded).toBeGreaterThanOrEqual(size);
      expect(rounded).toBeLessThanOrEqual(size * 1.125);
      expect(sizeClassOf(size)).toBeLessThan(256);
    }
    fc.assert(
      fc.property(fc.nat(4_194_304), (size) => {
        const rounded = sizeOfClass(sizeClassOf(size));
        return rounded >= size && rounded <= size * 1.125;
      }),
    );
  });
});
