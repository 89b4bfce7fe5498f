/** Tests of the eviction order and memory retention of `RecentMap`. */
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { expect, test } from "vitest";
import { RecentMap } from "./recent-map.ts";

setFlagsFromString("--expose-gc");
const collect: unknown = runInNewContext("gc");

test("a full map evicts the least recently set entry", () => {
  const map = new RecentMap<string, number>(2);
  map.set("a", 1);
  map.set("b", 2);
  map.set("a", 3);
  expect([...map.values()]).toEqual([2, 3]);
  map.set("c", 4);
  expect([map.has("a"), map.get("b"), map.get("c")]).toEqual([true, undefined, 4]);
  map.clear();
  expect([map.has("a"), [...map.values()]]).toEqual([false, []]);
});

test("eviction follows the order of the latest set calls, however often entries were overwritten", () => {
  const map = new RecentMap<number, number>(3);
  for (let i = 0; i < 20; i++) map.set(i % 3, i);
  map.set(7, 20);
  expect([...map.values()]).toEqual([18, 19, 20]);
  map.set(8, 21);
  expect([...map.values()]).toEqual([19, 20, 21]);
});

test.each<[string, (map: RecentMap<number, object>, i: number) => void]>([
  ["replaced", () => {}],
  ["cleared", (map, i) => i % 3 === 2 && map.clear()],
])("%s values can be garbage-collected even if the map is not full", async (_, after) => {
  const map = new RecentMap<number, object>(4);
  const values = Array.from({ length: 1_000 }, (_value, i) => {
    const value = { i };
    map.set(i % 3, value);
    after(map, i);
    return new WeakRef(value);
  });
  // A new `WeakRef` keeps its target alive until the end of the current event-loop iteration.
  await new Promise((resolve) => setImmediate(resolve));
  if (typeof collect === "function") collect();
  expect(values.filter((value) => value.deref() !== undefined).length).toBeLessThan(10);
  expect(map.has(0)).toBe(true);
});
