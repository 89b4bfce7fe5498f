/** Tests the content and deduplication key variants of request id hashes. */
import { expect, test } from "vitest";
import { ARCHIVED_HASH_BYTES, asKeyHash, isKeyHash, withContent } from "./request-hash.ts";

const HASH = Uint8Array.from({ length: 16 }, (_, i) => i + 1);

test("different contents produce hashes that differ within the archived bytes", () => {
  const contents = [0, 1, 0x8000_0000, 0xffff_ffff];
  const hashes = contents.map((content) => withContent(HASH, content));
  const short = hashes.map((hash) => hash.slice(0, ARCHIVED_HASH_BYTES).join());
  expect(new Set(short).size).toBe(contents.length);
  expect(hashes[0]).toEqual(HASH);
  expect(withContent(HASH, 0x0102_0304)).toEqual(
    Uint8Array.of(1, 2, 3, 4, 5, 6, 7, 8, 8, 8, 8, 8, 13, 14, 15, 16),
  );
});

test("isKeyHash recognises a marked hash, also as a view into a larger buffer", () => {
  const marked = asKeyHash(HASH);
  expect(isKeyHash(HASH)).toBe(false);
  expect(marked.slice(0, ARCHIVED_HASH_BYTES)).toEqual(HASH.slice(0, ARCHIVED_HASH_BYTES));
  const command = new Uint8Array(40);
  command.set(marked, 5);
  expect(isKeyHash(command.subarray(5, 21))).toBe(true);
  expect(isKeyHash(command.subarray(4, 20))).toBe(false);
});
