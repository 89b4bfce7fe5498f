/** Tests the JavaScript MD5 against RFC 1321 and against `node:crypto`. */
import { hash } from "node:crypto";
import { expect, test } from "vitest";
import { md5Hex } from "./md5.ts";

/** The test suite of RFC 1321, appendix A.5. */
const VECTORS: readonly (readonly [string, string])[] = [
  ["", "d41d8cd98f00b204e9800998ecf8427e"],
  ["a", "0cc175b9c0f1b6a831c399e269772661"],
  ["abc", "900150983cd24fb0d6963f7d28e17f72"],
  ["message digest", "f96b697d7cb7938d525a2f31aaf161d0"],
  ["abcdefghijklmnopqrstuvwxyz", "c3fcd3d76192e4007dfb496cca67e13b"],
  [
    "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789",
    "d174ab98d277d9f5a5611c2c9f419d9f",
  ],
  ["1234567890".repeat(8), "57edf4a22be3c955ac49da2e2107b67a"],
];

test("md5Hex matches the test vectors of RFC 1321", () => {
  for (const [text, digest] of VECTORS) expect(md5Hex(Buffer.from(text))).toBe(digest);
});

test("md5Hex matches node:crypto at every length around a block boundary and at unaligned offsets", () => {
  const memory = Uint8Array.from({ length: 1_000 }, (_, i) => (i * 197 + 31) & 0xff);
  for (let length = 0; length < 200; length++) {
    const bytes = memory.subarray(length, 2 * length);
    expect(md5Hex(bytes)).toBe(hash("md5", bytes, "hex"));
  }
  const large = new Uint8Array(1_000_003).fill(0xa5);
  expect(md5Hex(large)).toBe(hash("md5", large, "hex"));
});
