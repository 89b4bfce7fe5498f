/** Tests the growth estimator on synthetic time series. */
import { describe, expect, test } from "vitest";
import { isBounded, type Point, trendOf } from "./trend.ts";

const BOUND = { ofLevel: 0.1, plus: 1 };

function points(valueAt: (i: number) => number): readonly Point[] {
  return Array.from({ length: 200 }, (_, i) => ({ atS: i * 5, value: valueAt(i) }));
}

function grows(series: readonly Point[]): boolean {
  const trend = trendOf(series);
  return trend !== undefined && !isBounded(trend, BOUND);
}

/** Returns an irregular value from -1 to 1. Unlike a random sample, the sequence has no trend by chance. */
function noise(i: number): number {
  return 2 * ((i * Math.SQRT2) % 1) - 1;
}

describe("trendOf", () => {
  test("a leak is detected despite noise and outliers", () => {
    expect(grows(points((i) => 100 + i / 4 + 20 * noise(i)))).toBe(true);
    const withOutliers = points((i) => (i % 5 === 0 ? 900 : 100 + i / 4));
    expect(grows(withOutliers)).toBe(true);
    expect(trendOf(withOutliers)?.growth).toBeCloseTo(50, 0);
  });

  test("a sawtooth, noise, a late jump or a decline is not reported as growth", () => {
    expect(grows(points((i) => 100 + (i % 23) * 5))).toBe(false);
    expect(grows(points((i) => 100 + 50 * noise(i)))).toBe(false);
    expect(grows(points((i) => (i > 180 ? 500 : 100)))).toBe(false);
    expect(grows(points((i) => 200 - i / 2))).toBe(false);
  });

  test("no trend is estimated from fewer than eight points", () => {
    expect(trendOf(points((i) => i).slice(0, 7))).toBeUndefined();
  });
});
