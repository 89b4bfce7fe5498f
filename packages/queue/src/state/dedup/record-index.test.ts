/** Tests that `RecordIndex` finds records with few false probes and compares whole hashes. */
import { Prng } from "@kqueuey/base";
import { expect, test } from "vitest";
import { RecordIndex } from "./record-index.ts";

const HASH_BYTES = 8;

/** Indexes one chunk of records that consist only of their hashes, and counts the reads of that chunk. */
function setUp(count: number, hashOf: (n: number) => Uint8Array) {
  const chunk = new Uint8Array(count * HASH_BYTES);
  const seen = { reads: 0 };
  const chunks: Uint8Array[] = [];
  Object.defineProperty(chunks, 0, {
    get: () => {
      seen.reads += 1;
      return chunk;
    },
  });
  const index = new RecordIndex(chunks, HASH_BYTES);
  for (let n = 0; n < count; n++) {
    chunk.set(hashOf(n), n * HASH_BYTES);
    index.add(0, n * HASH_BYTES);
  }
  seen.reads = 0;
  return { index, seen };
}

test("a lookup among 8,000 records reads fewer than 1.1 records on average", () => {
  const random = new Prng(1);
  const hashes = Array.from({ length: 8_000 }, () =>
    Uint8Array.from({ length: HASH_BYTES }, () => random.between(0, 255)),
  );
  const { index, seen } = setUp(hashes.length, (n) => hashes[n] ?? new Uint8Array());
  const positions = hashes.map((hash) => index.find(hash));
  expect(positions).toEqual(hashes.map((_, n) => n * HASH_BYTES));
  expect(seen.reads / hashes.length).toBeLessThan(1.1);
});

test.each([0, 1, 2, 3, 4, 5, 6, 7])(
  "hashes that differ only in byte %i are distinguished",
  (at) => {
    const hashOf = (n: number): Uint8Array => new Uint8Array(HASH_BYTES).fill(0xff).with(at, n);
    const { index } = setUp(200, hashOf);
    const found = Array.from({ length: 255 }, (_, n) => index.find(hashOf(n)));
    expect(found).toEqual(found.map((_, n) => (n < 200 ? n * HASH_BYTES : -1)));
  },
);
