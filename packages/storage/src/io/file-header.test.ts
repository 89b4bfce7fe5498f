/** Tests the encoding and validation of file headers. */
import { crc32 } from "node:zlib";
import { groupId } from "@kqueuey/base";
import { describe, expect, test } from "vitest";
import {
  checkFileHeader,
  encodeFileHeader,
  FILE_HEADER_BYTES,
  STORE_FORMAT,
} from "./file-header.ts";

describe("file headers", () => {
  const identity = { kind: "pages", group: groupId(5), number: 77 } as const;
  const bytes = encodeFileHeader(identity, crc32);

  /** Returns an otherwise valid header with the given format version. */
  function ofFormat(format: number): Uint8Array {
    const header = new DataView(bytes.slice().buffer);
    header.setUint16(4, format, true);
    const result = new Uint8Array(header.buffer);
    header.setUint32(12, crc32(result.subarray(0, 12)), true);
    return result;
  }

  test.each([
    ["nothing", bytes, identity, undefined],
    ["wrong kind", bytes, { ...identity, kind: "bodies" }, "is not a bodies file"],
    ["wrong group", bytes, { ...identity, group: groupId(6) }, "belongs to group 5"],
    [
      "wrong number",
      bytes,
      { ...identity, number: 78 },
      "has file number 77, which does not match its name",
    ],
    ["truncated header", bytes.subarray(0, 15), identity, "its header is truncated"],
    ["format version 0", ofFormat(0), identity, "has invalid format version 0"],
    [
      "newer format",
      ofFormat(STORE_FORMAT + 1),
      identity,
      { what: "this pages file", found: STORE_FORMAT + 1, supported: STORE_FORMAT },
    ],
  ] as const)(
    "checkFileHeader returns the matching description for this problem: %s",
    (_, header, expected, wrong) => {
      expect(checkFileHeader(header, expected, crc32)).toEqual(wrong);
    },
  );

  test.each([
    ["pages", "KQPG"],
    ["bodies", "KQBS"],
    ["manifest", "KQMF"],
    ["snapshot", "KQSN"],
    ["current", "KQCU"],
  ] as const)("the header layout of a %s file is stable", (kind, magic) => {
    const header = Buffer.from(encodeFileHeader({ ...identity, kind }, crc32));
    expect(header.toString("latin1", 0, 4)).toBe(magic);
    expect(header.toString("hex", 4, 12)).toBe("010005004d000000");
    expect(header.readUInt32LE(12)).toBe(crc32(header.subarray(0, 12)));
  });

  test("any flipped bit makes a file header corrupt", () => {
    expect(bytes.length).toBe(FILE_HEADER_BYTES);
    for (let bit = 0; bit < bytes.length * 8; bit++) {
      const flipped = bytes.slice();
      flipped[bit >> 3] = (flipped[bit >> 3] ?? 0) ^ (1 << (bit & 7));
      expect(checkFileHeader(flipped, identity, crc32)).toBe("its header is corrupt");
    }
  });
});
