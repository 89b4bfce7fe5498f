/** Tests the partial sort against a full sort. */
import fc from "fast-check";
import { expect, test } from "vitest";
import { partialSort, sortedPage } from "./partial-sort.ts";

test("a partial sort equals the start of the fully sorted list", () => {
  const compare = (a: number, b: number): number => a - b;
  const numbers = fc.array(fc.integer({ min: 0, max: 50 }), { maxLength: 200 });
  fc.assert(
    fc.property(numbers, fc.nat(30), (all, count) => {
      expect(partialSort(all, count, compare)).toEqual(all.toSorted(compare).slice(0, count));
    }),
  );
});

test("a page at any position equals that part of the fully sorted list", () => {
  const compare = (a: number, b: number): number => a - b;
  const distinct = fc.constantFrom(1, 7, 5_003);
  fc.assert(
    fc.property(distinct, fc.nat(5_500), fc.nat(1_000), (values, from, length) => {
      const all = Array.from({ length: 5_000 }, (_, at) => (at * 7_919) % values);
      const to = from + length;
      expect(sortedPage(all, { from, to }, compare)).toEqual(all.toSorted(compare).slice(from, to));
    }),
  );
});

test("a page in the middle of 100,000 items takes a few comparisons per item", () => {
  let compared = 0;
  const numbers = Array.from({ length: 100_000 }, (_, at) => (at * 7_919) % 100_003);
  sortedPage(numbers, { from: 50_000, to: 51_000 }, (a, b) => {
    compared += 1;
    return a - b;
  });
  expect(compared).toBeLessThan(600_000);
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
