/** Tests the size accounting and eviction of `EntryCache`. */
import { BufferPool, logIndex, Prng, term } from "@kqueuey/base";
import type { Entry } from "@kqueuey/raft";
import { expect, test, vi } from "vitest";
import { EntryCache, SPENT_BYTES_MAX, SPENT_ENTRY_BYTES_MAX } from "./entry-cache.ts";
import { type EntryLocation, EntryMap } from "./entry-map.ts";

const BYTES_MAX = 100_000;
const LOCATION: EntryLocation = { segment: 1, position: 0, length: 1, kind: 1, crc: 0 };

function entry(index: number, bytes: number): Entry {
  return { index: logIndex(index), term: term(1), kind: "commands", data: new Uint8Array(bytes) };
}

test("the cache keeps the newest entries that fit and every entry that is not durable", () => {
  const random = new Prng(5);
  const cache = new EntryCache(BYTES_MAX);
  let kept: Entry[] = [];
  let last = 0;
  let durable = 0;
  const bytesOf = (): number => kept.reduce((sum, { data }) => sum + 256 + data.length, 0);
  for (let step = 0; step < 3_000; step++) {
    const draw = step === 300 ? 1_000 : random.between(1, 999);
    if (draw <= 900) {
      last += 1;
      const next = entry(last, random.between(0, 100));
      cache.push(next);
      kept.push(next);
    } else if (draw <= 980) {
      durable = random.between(durable, last);
      cache.evict(durable);
      while (bytesOf() > BYTES_MAX && (kept[0]?.index ?? last + 1) <= durable) kept.shift();
    } else if (draw <= 999) {
      const from = random.between(Math.max(durable, last - 20) + 1, last + 1);
      cache.truncateFrom(from);
      kept = kept.filter(({ index }) => index < from);
      last = from - 1;
    } else {
      cache.clear();
      kept = [];
    }
    const index = random.between(Math.max(1, last - 600), last + 1);
    const found = [cache.bytes, cache.firstIndex, cache.get(index)?.index];
    const here = kept.find((each) => each.index === index);
    expect(found).toEqual([bytesOf(), kept[0]?.index, here?.index]);
  }
  cache.bound(0);
  cache.evict(last);
  expect([cache.bytes, cache.firstIndex, cache.get(last)]).toEqual([0, undefined, undefined]);
});

test("the cache fills exactly to its limit, counting 256 bytes of overhead per entry", () => {
  const cache = new EntryCache(612);
  for (const index of [1, 2]) cache.push(entry(index, 50));
  cache.evict(2);
  expect(cache.firstIndex).toBe(1);
  cache.push(entry(3, 1));
  cache.evict(3);
  expect([cache.firstIndex, cache.bytes]).toEqual([2, 563]);
});

test("eviction copies no more array slots than the number of entries it evicts", () => {
  const cache = new EntryCache(0);
  for (let index = 1; index <= 8_000; index++) cache.push(entry(index, 1));
  const slice = vi.spyOn(Array.prototype, "slice");
  for (let durable = 1; durable <= 7_000; durable++) cache.evict(durable);
  const copies = slice.mock.results.map(({ value }): number => value.length);
  slice.mockRestore();
  const copied = copies.reduce((sum, length) => sum + length, 0);
  expect(copied).toBeGreaterThan(0);
  expect(copied).toBeLessThanOrEqual(7_000);
});

test("an evicted entry's memory is reused, unless a reader has it or it was truncated", () => {
  const freed: (number | undefined)[] = [];
  const buffers = new BufferPool({
    slabBytesMin: 0,
    freeBytesMax: 0,
    create: (length) => new Uint8Array(length),
    onFree: (slab) => freed.push(slab[0]),
  });
  const cache = new EntryCache(0, buffers);
  for (const index of [1, 2, 3, 4]) {
    const data = buffers.allocate(10).fill(index);
    cache.push({ index: logIndex(index), term: term(1), kind: "commands", data });
    buffers.release(data);
  }
  cache.get(1);
  const retained = cache.retain([{ entry: 2 }, { entry: 2 }]);
  cache.truncateFrom(4);
  cache.evict(3);
  expect(freed).toEqual([3]);
  for (const data of retained) buffers.release(data);
  expect(freed).toEqual([3, 2]);
});

/** A cache with ample room that holds the entries 1 to 400, each of which is in the map and has not been applied. */
function filledCache(bytes: number): { cache: EntryCache; map: EntryMap } {
  const [cache, map] = [new EntryCache(16 * SPENT_BYTES_MAX), new EntryMap(0)];
  for (let index = 1; index <= 400; index++) {
    cache.push(entry(index, bytes));
    map.setLocation(index, LOCATION);
  }
  return { cache, map };
}

test("small entries are evicted early once they have been applied and have no live body", () => {
  const { cache, map } = filledCache(SPENT_ENTRY_BYTES_MAX - 256);
  const firstAfterEviction = (durable = 400): number | undefined => {
    cache.evict(durable, map);
    return cache.firstIndex;
  };
  expect(firstAfterEviction()).toBe(1);
  map.addBodies(10, 1);
  expect(firstAfterEviction()).toBe(10);
  map.releaseBodies(10, 1);
  expect(firstAfterEviction()).toBe(11);
  map.addBodies(400, 1);
  expect(firstAfterEviction(20)).toBe(21);
  firstAfterEviction();
  expect(cache.bytes).toBe(SPENT_BYTES_MAX);
});

test("large entries without live bodies stay cached for lagging followers", () => {
  const { cache, map } = filledCache(SPENT_ENTRY_BYTES_MAX + 1);
  map.addBodies(400, 1);
  cache.evict(400, map);
  expect(cache.firstIndex).toBe(1);
});
