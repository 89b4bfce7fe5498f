/** Tests `KeyIndex` against a map, with many colliding keys. */
import { Prng } from "@kqueuey/base";
import { expect, test } from "vitest";
import { type Key, KeyIndex, readKey, sameKey } from "./key-index.ts";

/** Stores keys by position, like a real owner. */
class Owner {
  readonly keys: Key[] = [];

  holdsKey(place: number, key: Key): boolean {
    const held = this.keys[place];
    return held !== undefined && sameKey(held, key);
  }
}

function keyOf(random: Prng): Key {
  const word = random.pick([0, 1, 62, 63, 64, 127, 0x8000_003f, random.nextU32()]);
  return Uint32Array.of(word, random.between(0, 2), random.between(0, 2), random.between(0, 2));
}

test.each([1, 2])("keys are found where they were set last (seed %i)", (seed) => {
  const random = new Prng(seed);
  const owner = new Owner();
  const index = new KeyIndex(owner);
  const places = new Map<string, number>();
  let slots = 64;
  for (let step = 0; step < 600; step++) {
    const key = keyOf(random);
    const name = key.join();
    const place = places.get(name);
    expect(index.find(key)).toBe(place ?? -1);
    if (random.chance(2, 3)) {
      owner.keys.push(key);
      index.set(key, owner.keys.length - 1);
      places.set(name, owner.keys.length - 1);
      if (places.size * 2 > slots) slots *= 2;
    } else {
      // Removing an outdated position of a key must have no effect.
      const first = owner.keys.findIndex((each) => sameKey(each, key));
      if (first >= 0) index.remove(key, first);
      if (first === place) places.delete(name);
    }
    // Each slot has two words, and at most half of the slots are in use.
    expect(index.bytes).toBe(slots * 8);
  }
  for (const [name, place] of places) {
    expect(index.find(Uint32Array.from(name.split(","), Number))).toBe(place);
  }
});

test("an index whose keys are gone gives its room back, and finds those that are left", () => {
  const random = new Prng(1);
  const owner = new Owner();
  const index = new KeyIndex(owner);
  const empty = index.bytes;
  for (let place = 0; place < 2_000; place++) {
    const key = Uint32Array.of(random.nextU32(), place, 0, 0);
    owner.keys.push(key);
    index.set(key, place);
  }
  const full = index.bytes;
  owner.keys.slice(0, 1_980).forEach((key, place) => void index.remove(key, place));
  expect(index.bytes).toBeLessThanOrEqual(full / 8);
  const found = owner.keys.map((key) => index.find(key)).filter((place) => place >= 0);
  expect(found).toEqual(Array.from({ length: 20 }, (_, i) => 1_980 + i));
  owner.keys.slice(1_980).forEach((key, i) => void index.remove(key, 1_980 + i));
  expect(index.bytes).toBe(empty);
});

test("a key is 16 bytes, read as four words", () => {
  const key: Key = new Uint32Array(4);
  readKey(
    Uint8Array.from({ length: 20 }, (_, i) => 0xf0 + i),
    2,
    key,
  );
  expect([...key]).toEqual([0xf5f4_f3f2, 0xf9f8_f7f6, 0xfdfc_fbfa, 0x0100_fffe]);
  for (let word = 0; word < 4; word++) {
    const other = key.slice();
    other[word] = 7;
    expect(sameKey(key, other)).toBe(false);
  }
  expect(sameKey(key, key.slice())).toBe(true);
});
