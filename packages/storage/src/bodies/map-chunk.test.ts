/** Tests row storage, resizing and encoding of `MapChunk`. */
import { expect, test } from "vitest";
import { CHUNK_ENTRIES, MapChunk } from "./map-chunk.ts";

const LOCATION = { segment: 3, inBodySegment: false, position: 4_096, length: 70, kind: 1, crc: 9 };

/** Creates a chunk with an entry of one body in each of the slots. */
function chunkOf(slots: readonly number[]): MapChunk {
  const chunk = new MapChunk(5);
  for (const slot of slots) {
    const row = chunk.insert(slot);
    chunk.setLocation(row, LOCATION);
    chunk.setTotal(row, 1);
  }
  return chunk;
}

test("a chunk's memory use follows its number of rows", () => {
  const chunk = chunkOf(Array.from({ length: CHUNK_ENTRIES }, (_, slot) => slot));
  expect(chunk.bytes).toBe(CHUNK_ENTRIES * 24);
  while (chunk.count > 100) chunk.remove(chunk.count >> 1);
  expect(chunk.bytes).toBeLessThanOrEqual(200 * 24);
  const left = Array.from({ length: 100 }, (_, row) => chunk.slot(row));
  expect(left.map((slot) => chunk.find(slot))).toEqual(left.map((_, row) => row));
  while (chunk.count > 0) chunk.remove(0);
  expect(chunk.bytes).toBe(0);
});

test("a chunk's memory doubles when it is full, and halves when half of it is in use", () => {
  const chunk = new MapChunk(5);
  const capacities = new Map([[chunk.bytes / 24, chunk.count]]);
  const note = (): void => {
    const capacity = chunk.bytes / 24;
    if (!capacities.has(capacity)) capacities.set(capacity, chunk.count);
  };
  for (let slot = 0; slot < CHUNK_ENTRIES; slot++) {
    chunk.insert(slot);
    note();
  }
  expect([...capacities]).toEqual(
    [16, 32, 64, 128, 256, 512, 1024].map((capacity) => [
      capacity,
      capacity === 16 ? 0 : capacity / 2 + 1,
    ]),
  );
  capacities.clear();
  while (chunk.count > 0) {
    chunk.remove(0);
    note();
  }
  expect([...capacities]).toEqual([
    [1024, 1023],
    ...[512, 256, 128, 64, 32, 16, 8, 4, 2, 1, 0].map((count) => [count, count]),
  ]);
});

test.each([
  ["dense", [0, 1, 2]],
  ["sparse", [1, 2, 3]],
])("a row removed from a %s chunk is not found and can be inserted again", (_, slots) => {
  const chunk = chunkOf(slots);
  const last = slots[2] ?? 0;
  chunk.remove(2);
  expect(chunk.find(last)).toBe(-1);
  const bytes = chunk.encode(CHUNK_ENTRIES - 1, false);
  expect(bytes && MapChunk.decode(5, bytes)?.count).toBe(2);
  expect([chunk.insert(last), chunk.count, chunk.find(last)]).toEqual([2, 3, 2]);
});

test("hasOmitted is false once every omitted row is removed or unmarked", () => {
  const chunk = chunkOf([1, 2]);
  for (const row of [0, 1]) chunk.setOmitted(row, true);
  chunk.remove(0);
  expect(chunk.hasOmitted()).toBe(true);
  chunk.setOmitted(0, false);
  expect(chunk.hasOmitted()).toBe(false);
});

test("a chunk keeps one row per slot, in slot order", () => {
  const chunk = chunkOf([9, 5, 9]);
  expect([chunk.count, chunk.slot(0), chunk.slot(1)]).toEqual([2, 5, 9]);
  const one = chunkOf([9]).encode(CHUNK_ENTRIES - 1, false);
  expect(one && MapChunk.decode(5, one)?.find(9)).toBe(0);
});

test("find returns -1 for a gap between slots", () => {
  const chunk = chunkOf([0, 2, 3, 7]);
  const found = [0, 1, 2, 3, 4, 7, 8].map((slot) => chunk.find(slot));
  expect(found).toEqual([0, -1, 1, 2, -1, 3, -1]);
});

test("a decoded chunk accepts a new row between existing rows", () => {
  const bytes = chunkOf([5, 9, 12]).encode(CHUNK_ENTRIES - 1, false);
  const chunk = MapChunk.decode(5, bytes ?? new Uint8Array());
  if (chunk === undefined) throw new Error("expected a decoded chunk");
  const row = chunk.insert(7);
  expect([row, chunk.total(row), chunk.length(row), chunk.count]).toEqual([1, 0, 0, 4]);
  expect([5, 7, 9, 12].map((slot) => chunk.find(slot))).toEqual([0, 1, 2, 3]);
});

test("a full chunk round-trips, and malformed bytes are rejected", () => {
  const all = chunkOf(Array.from({ length: CHUNK_ENTRIES }, (_, slot) => slot));
  const whole = all.encode(CHUNK_ENTRIES - 1, false);
  if (whole === undefined) throw new Error("expected an encoded chunk");
  expect(MapChunk.decode(5, whole)?.count).toBe(CHUNK_ENTRIES);
  const two = chunkOf([1_022, 1_023]).encode(CHUNK_ENTRIES - 1, false);
  if (two === undefined) throw new Error("expected an encoded chunk");
  /** Returns a copy with the 16-bit value at `at` overwritten. */
  const changed = (at: number, value: number): Uint8Array => {
    const bytes = two.slice();
    new DataView(bytes.buffer).setUint16(at, value, true);
    return bytes;
  };
  const second = 2 + (two.length - 2) / 2;
  expect(MapChunk.decode(5, changed(second, 1_023))?.slot(1)).toBe(1_023);
  const wrong = [
    new Uint8Array(0),
    new Uint8Array(2),
    changed(0, 0),
    changed(0, 1),
    changed(0, 3),
    changed(second, 1_022),
    changed(second, 1_024),
  ];
  expect(wrong.map((bytes) => MapChunk.decode(5, bytes))).toEqual(wrong.map(() => undefined));
  expect(chunkOf([]).encode(CHUNK_ENTRIES - 1, false)).toBeUndefined();
});
