/** Tests the CRC-32 port against the standard check value. */
import { expect, test } from "vitest";
import { nodeCrc32 } from "./crc32.ts";

const bytes = new TextEncoder().encode("123456789");

test("nodeCrc32 returns the standard CRC-32 check value", () => {
  expect(nodeCrc32(bytes)).toBe(0xcbf43926);
});

test("nodeCrc32 continues a checksum from a seed", () => {
  expect(nodeCrc32(bytes.subarray(4), nodeCrc32(bytes.subarray(0, 4)))).toBe(0xcbf43926);
});
