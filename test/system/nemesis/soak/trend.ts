/**
 * Estimates whether a measurement grows over time, with the Theil-Sen estimator: the median of the slopes between all
 * pairs of points. It tolerates nearly a third of outliers, such as checkpoints, garbage collections and faults.
 *
 * The growth over the whole window is compared with the median value. Unbounded growth is proportional to time and
 * eventually exceeds any such bound, whereas fluctuation around a level does not.
 */

/** One value of a time series. */
export interface Point {
  readonly atS: number;
  readonly value: number;
}

/** The level and growth of a time series. */
export interface Trend {
  /** The median of the values. */
  readonly level: number;
  /** The slope multiplied by the length of the window. It is negative for a falling series. */
  readonly growth: number;
  readonly points: number;
}

/** Longer series are subsampled, because the number of pairs is quadratic. */
const POINTS_MAX = 400;

/** Estimates the trend of a series. Returns undefined for fewer than eight points, which are too few. */
export function trendOf(all: readonly Point[]): Trend | undefined {
  const step = Math.max(1, Math.ceil(all.length / POINTS_MAX));
  const points = all.filter((_, i) => i % step === 0);
  const [first, last] = [points[0], points.at(-1)];
  if (points.length < 8 || first === undefined || last === undefined) return undefined;
  const slopes: number[] = [];
  points.forEach((from, i) => {
    for (const to of points.slice(i + 1)) {
      if (to.atS > from.atS) slopes.push((to.value - from.value) / (to.atS - from.atS));
    }
  });
  return {
    level: median(points.map(({ value }) => value)),
    growth: median(slopes) * (last.atS - first.atS),
    points: all.length,
  };
}

/** The growth allowed over the window: a fraction of the median plus a fixed amount. */
export interface Bound {
  readonly ofLevel: number;
  readonly plus: number;
}

/** Returns whether the growth is within the bound. */
export function isBounded(trend: Trend, bound: Bound): boolean {
  return trend.growth <= trend.level * bound.ofLevel + bound.plus;
}

/** Returns the median, or NaN for an empty list. */
export function median(values: readonly number[]): number {
  const sorted = values.toSorted((a, b) => a - b);
  const middle = Math.floor(sorted.length / 2);
  const upper = sorted[middle] ?? Number.NaN;
  return sorted.length % 2 === 1 ? upper : ((sorted[middle - 1] ?? upper) + upper) / 2;
}
