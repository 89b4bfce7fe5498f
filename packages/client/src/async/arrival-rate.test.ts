/** Tests the distinction between sparse and dense arrivals. */
import { expect, test } from "vitest";
import { ArrivalRate } from "./arrival-rate.ts";

function after(count: number, gapMs: number, of = 1): boolean {
  const spacing = new ArrivalRate();
  for (let at = 0; at < count; at++) spacing.record(of, at * gapMs);
  return spacing.isSparse;
}

test("hundreds a second come one by one, thousands together", () => {
  expect(after(1_000, 2)).toBe(true);
  expect(after(1_000, 0.2)).toBe(false);
  expect(after(1_000, 2, 10)).toBe(false);
});

test("a burst is soon known for one, and a pause ends it", () => {
  const spacing = new ArrivalRate();
  for (let at = 0; at < 30; at++) spacing.record(1, 1_000);
  expect(spacing.isSparse).toBe(false);
  spacing.record(1, 2_000);
  expect(spacing.isSparse).toBe(true);
});
