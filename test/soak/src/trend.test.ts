/** Tests the growth estimator on synthetic time series. */
import { describe, expect, test } from "vitest";
import { Random } from "../../system/nemesis/random.ts";
import { isBounded, type Point, trendOf } from "./trend.ts";

const BOUND = { ofLevel: 0.1, plus: 1 };

function points(valueAt: (i: number) => number): readonly Point[] {
  return Array.from({ length: 200 }, (_, i) => ({ atS: i * 5, value: valueAt(i) }));
}

function grows(series: readonly Point[]): boolean {
  const trend = trendOf(series);
  return trend !== undefined && !isBounded(trend, BOUND);
}

describe("trendOf", () => {
  test("a leak is detected despite noise and outliers", () => {
    const random = new Random(1);
    expect(grows(points((i) => 100 + i / 4 + random.between(-20, 20)))).toBe(true);
    const withOutliers = points((i) => (i % 5 === 0 ? 900 : 100 + i / 4));
    expect(grows(withOutliers)).toBe(true);
    expect(trendOf(withOutliers)?.growth).toBeCloseTo(50, 0);
  });

  test("a sawtooth, noise, a late jump or a decline is not reported as growth", () => {
    const random = new Random(2);
    expect(grows(points((i) => 100 + (i % 23) * 5))).toBe(false);
    expect(grows(points(() => 100 + random.between(-50, 50)))).toBe(false);
    expect(grows(points((i) => (i > 180 ? 500 : 100)))).toBe(false);
    expect(grows(points((i) => 200 - i / 2))).toBe(false);
  });

  test("no trend is estimated from fewer than eight points", () => {
    expect(trendOf(points((i) => i).slice(0, 7))).toBeUndefined();
  });
});
