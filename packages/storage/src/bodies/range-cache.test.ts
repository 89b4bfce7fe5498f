/**
 * Tests `RangeCache`, the cache of recently read segment ranges: eviction, lookup and detection of sequential
 * reads.
 */
import { crc32 } from "node:zlib";
import { expect, test } from "vitest";
import { TOY_FRAMING } from "../testing/toy-machine.ts";
import { CachedRange, RangeCache, verifyRead } from "./range-cache.ts";

const MIB = 1024 * 1024;

function range(segment: number, start: number, bytes: number): CachedRange {
  return new CachedRange(segment, start, new Uint8Array(bytes));
}

test("the cache keeps the newest ranges, limited by count and by bytes", () => {
  const cache = new RangeCache();
  for (let at = 0; at < 20; at++) cache.add(range(1, at * 100, 100));
  const found = Array.from({ length: 20 }, (_, at) => cache.find(1, at * 100, at * 100 + 100));
  expect(found.map((each) => each !== undefined)).toEqual(found.map((_, at) => at >= 4));
  expect(cache.bytes).toBe(1_600);
  for (let at = 0; at < 4; at++) cache.add(range(2, at * 4 * MIB, 4 * MIB));
  expect(cache.bytes).toBe(8 * MIB);
  cache.add(range(2, 20 * MIB, 1));
  expect(cache.bytes).toBe(4 * MIB + 1);
  cache.add(range(3, 0, 9 * MIB));
  expect(cache.find(3, 0, 9 * MIB)).toBeDefined();
  expect(cache.bytes).toBe(9 * MIB);
  cache.clear();
  expect(cache.bytes).toBe(0);
});

test("a cached range is found only for reads that it covers in its own segment", () => {
  const cache = new RangeCache();
  cache.add(range(1, 1_000, 500));
  const asked = [
    [1, 1_000, 1_500],
    [1, 1_200, 1_300],
    [1, 999, 1_200],
    [1, 1_400, 1_501],
    [2, 1_000, 1_500],
  ] as const;
  expect(asked.map(([segment, from, to]) => cache.find(segment, from, to) !== undefined)).toEqual([
    true,
    true,
    false,
    false,
    false,
  ]);
});

test("a read is sequential if it starts in or shortly after a cached range", () => {
  const cache = new RangeCache();
  cache.add(range(1, 1_000, 500));
  const asked = [
    [1, 1_000],
    [1, 1_500],
    [1, 1_500 + 64 * 1024],
    [1, 999],
    [1, 1_501 + 64 * 1024],
    [2, 1_500],
  ] as const;
  expect(asked.map(([segment, position]) => cache.isSequential(segment, position))).toEqual([
    true,
    true,
    true,
    false,
    false,
    false,
  ]);
});

test("an entry is checksummed once, however many of its records are read", () => {
  let sums = 0;
  const counting = (bytes: Uint8Array, seed?: number): number => {
    sums += 1;
    return crc32(bytes, seed);
  };
  const bytes = Uint8Array.from({ length: 50 }, (_, at) => at);
  const location = {
    segment: 1,
    position: 110,
    length: 20,
    kind: 1,
    crc: crc32(bytes.slice(10, 30)),
  };
  const cachedRange = new CachedRange(1, 100, bytes);
  const deps = { framing: TOY_FRAMING, crc32: counting };
  const verify = (bytes: Uint8Array) => verifyRead(deps, location, bytes);
  const read = cachedRange.take(location, verify);
  expect(read).toMatchObject({ bytes: bytes.subarray(10, 30), isIntact: true, corrupt: new Set() });
  expect(cachedRange.take(location, verify)).toBe(read);
  expect(sums).toBe(1);
});
