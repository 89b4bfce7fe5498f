/** Tests which messages of a grant are read together. */
import { expect, test } from "vitest";
import { bodyRangesOf } from "./body-ranges.ts";

test("a range ends at a gap, at another entry, at a step backwards and at the end of the grant", () => {
  const entries = Float64Array.of(1, 1, 1, 1, 2, 2, 2, 2);
  const offsets = Uint32Array.of(30, 34, 38, 46, 50, 46, 50, 54);
  expect(bodyRangesOf({ count: 7, entries, offsets })).toEqual([
    { entry: 1, offset: 30, count: 3 },
    { entry: 1, offset: 46, count: 1 },
    { entry: 2, offset: 50, count: 1 },
    { entry: 2, offset: 46, count: 2 },
  ]);
});
