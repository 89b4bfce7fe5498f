/** Tests the distinction between sparse and dense arrivals. */
import { expect, test } from "vitest";
import { ArrivalRate } from "./arrival-rate.ts";

function isSparseAfter(count: number, gapMs: number, itemsPerArrival = 1): boolean {
  const arrivals = new ArrivalRate();
  for (let at = 0; at < count; at++) arrivals.record(itemsPerArrival, at * gapMs);
  return arrivals.isSparse;
}

test("hundreds of arrivals per second are sparse, and thousands are dense", () => {
  expect(isSparseAfter(1_000, 2)).toBe(true);
  expect(isSparseAfter(1_000, 0.2)).toBe(false);
  expect(isSparseAfter(1_000, 2, 10)).toBe(false);
});

test("a burst of 30 arrivals counts as dense, and one long pause makes arrivals sparse again", () => {
  const arrivals = new ArrivalRate();
  for (let at = 0; at < 30; at++) arrivals.record(1, 1_000);
  expect(arrivals.isSparse).toBe(false);
  arrivals.record(1, 2_000);
  expect(arrivals.isSparse).toBe(true);
});
