/** Tests the partial sort against a full sort. */
import fc from "fast-check";
import { expect, test } from "vitest";
import { partialSort } from "./partial-sort.ts";

test("a partial sort equals the start of the fully sorted list", () => {
  const compare = (a: number, b: number): number => a - b;
  const numbers = fc.array(fc.integer({ min: 0, max: 50 }), { maxLength: 200 });
  fc.assert(
    fc.property(numbers, fc.nat(30), (all, count) => {
      expect(partialSort(all, count, compare)).toEqual(all.toSorted(compare).slice(0, count));
    }),
  );
});

test("a partial sort of thousands of items compares most of them only once", () => {
  let compared = 0;
  const numbers = Array.from({ length: 10_000 }, (_, at) => (at * 7_919) % 10_007);
  partialSort(numbers, 50, (a, b) => {
    compared += 1;
    return a - b;
  });
  expect(compared).toBeLessThan(20_000);
});
