/** Compares the incremental partial sort with a full sort. */
import { describe, expect, test } from "vitest";
import { PartialSort } from "./partial-sort.ts";

const VALUES = Array.from({ length: 5_500 }, (_, at) => (at * 7_919) % 5_500);

describe("PartialSort", () => {
  test.each([0, 1, 999, 1_000, 2_500, 5_500, 9_000])(
    "the first %i items equal those of a stable sort, whatever the order of the input",
    (count) => {
      const compare = (a: number, b: number): number => (a >> 3) - (b >> 3);
      const ascending = VALUES.toSorted(compare);
      for (const values of [VALUES, ascending, ascending.toReversed()]) {
        const first = new PartialSort(count, compare);
        for (const value of values) first.add(value);
        expect(first.sorted().join()).toBe(values.toSorted(compare).slice(0, count).join());
      }
    },
  );

  test("a short selection takes fewer than three comparisons per item", () => {
    let comparisons = 0;
    const first = new PartialSort<number>(10, (a, b) => {
      comparisons += 1;
      return a - b;
    });
    for (const value of VALUES) first.add(value);
    expect(first.sorted()).toHaveLength(10);
    expect(comparisons).toBeLessThan(3 * VALUES.length);
  });
});
