/** Tests `KeyIndex` against a map, with many colliding keys. */

import { Prng } from "@kqueuey/base";
import { expect, test } from "vitest";
import type { Key } from "../../format/keys.ts";
import { readKey, sameKey } from "../../format/keys.ts";
import { KeyIndex } from "./key-index.ts";

/** Stores keys by position, like a real owner. */
class Owner {
  readonly keys: Key[] = [];

  holdsKey(position: number, key: Key): boolean {
    const held = this.keys[position];
    return held !== undefined && sameKey(held, key);
  }
}

function keyOf(random: Prng): Key {
  const word = random.pick([0, 1, 62, 63, 64, 127, 0x8000_003f, random.nextU32()]);
  return Uint32Array.of(word, random.between(0, 2), random.between(0, 2), random.between(0, 2));
}

test.each([1, 2])("find returns the position that was last set for a key (seed %i)", (seed) => {
  const random = new Prng(seed);
  const owner = new Owner();
  const index = new KeyIndex(owner);
  const positions = new Map<string, number>();
  let cells = 64;
  for (let step = 0; step < 600; step++) {
    const key = keyOf(random);
    const name = key.join();
    const position = positions.get(name);
    expect(index.find(key)).toBe(position ?? -1);
    if (random.chance(2, 3)) {
      owner.keys.push(key);
      index.set(key, owner.keys.length - 1);
      positions.set(name, owner.keys.length - 1);
      if (positions.size * 2 > cells) cells *= 2;
    } else {
      // Removing an outdated position of a key must have no effect.
      const first = owner.keys.findIndex((each) => sameKey(each, key));
      if (first >= 0) index.remove(key, first);
      if (first === position) positions.delete(name);
    }
    // Each cell has two words, and at most half of the cells are in use.
    expect(index.bytes).toBe(cells * 8);
  }
  for (const [name, position] of positions) {
    expect(index.find(Uint32Array.from(name.split(","), Number))).toBe(position);
  }
});

test("the index shrinks when keys are removed and still finds the remaining ones", () => {
  const random = new Prng(1);
  const owner = new Owner();
  const index = new KeyIndex(owner);
  const empty = index.bytes;
  for (let position = 0; position < 2_000; position++) {
    const key = Uint32Array.of(random.nextU32(), position, 0, 0);
    owner.keys.push(key);
    index.set(key, position);
  }
  const full = index.bytes;
  owner.keys.slice(0, 1_980).forEach((key, position) => void index.remove(key, position));
  expect(index.bytes).toBeLessThanOrEqual(full / 8);
  const found = owner.keys.map((key) => index.find(key)).filter((position) => position >= 0);
  expect(found).toEqual(Array.from({ length: 20 }, (_, i) => 1_980 + i));
  owner.keys.slice(1_980).forEach((key, i) => void index.remove(key, 1_980 + i));
  expect(index.bytes).toBe(empty);
});

test("a large index is resized over many changes, and finds every key meanwhile", () => {
  const random = new Prng(1);
  const owner = new Owner();
  const index = new KeyIndex(owner);
  const empty = index.bytes;
  const resizing = { set: 0, remove: 0 };
  for (let i = 0; i < 4_500; i++) owner.keys.push(Uint32Array.of(random.nextU32(), i, 0, 0));
  for (const change of ["set", "remove"] as const) {
    for (const [position, key] of owner.keys.entries()) {
      index[change](key, position);
      // The size of a single table is a power of two.
      if (Number.isInteger(Math.log2(index.bytes)) || resizing[change]++ % 10 > 0) continue;
      const expected = (at: number) => (at <= position === (change === "set") ? at : -1);
      expect(owner.keys.findIndex((each, at) => index.find(each) !== expected(at))).toBe(-1);
    }
  }
  expect(Math.min(resizing.set, resizing.remove)).toBeGreaterThan(100);
  expect(index.bytes).toBe(empty);
});

test("readKey reads 16 bytes as four words, and sameKey compares all four", () => {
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
