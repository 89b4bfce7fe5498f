/** Tests `ShardedMap` against a plain map, beyond the size at which it begins to use shards. */
import { Prng } from "@kqueuey/base";
import { expect, test, vi } from "vitest";
import { ShardedMap, UNSHARDED_MAX } from "./sharded-map.ts";

test.each([Number, String])(
  "a large map agrees with a plain one, and has only small tables (%o)",
  (keyOf) => {
    const random = new Prng(1);
    const sharded = new ShardedMap<number | string, number>();
    const plain = new Map<number | string, number>();
    for (let step = 0; step < 4 * UNSHARDED_MAX; step++) {
      const key = keyOf(random.between(0, 2 * UNSHARDED_MAX));
      for (const map of [sharded, plain]) {
        if (step % 8 === 7) map.delete(key);
        else map.set(key, step);
      }
    }
    expect(sharded.size).toBe(plain.size);
    expect([...plain].filter(([key, value]) => sharded.get(key) !== value)).toEqual([]);
    const spy = vi.spyOn(Map.prototype, "values");
    const { length } = [...sharded.values()];
    const sizes = spy.mock.contexts.map((map) => (map instanceof Map ? map.size : 0));
    spy.mockRestore();
    expect(length).toBe(plain.size);
    expect(sizes[0]).toBeLessThanOrEqual(UNSHARDED_MAX);
    expect(Math.max(...sizes.slice(1))).toBeLessThan(plain.size / 32);
  },
);
