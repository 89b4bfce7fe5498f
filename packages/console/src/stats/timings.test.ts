/** Tests the percentiles of wait and run times. */
import { expect, test } from "vitest";
import { timingPointsOf } from "./timings.ts";

test("each interval has the percentiles of its own messages, and idle intervals have no point", () => {
  const early = Array.from({ length: 100 }, (_, at) => ({
    atMs: 1_500,
    waitMs: 100 - at,
    runMs: 7,
  }));
  expect(timingPointsOf([{ atMs: 9_000, waitMs: 3, runMs: 4 }, ...early])).toMatchObject([
    { atMs: 1_000, wait: { median: 50, p95: 95 }, run: { median: 7, p95: 7 } },
    { atMs: 9_000, wait: { median: 3, p95: 3 }, run: { median: 4, p95: 4 } },
  ]);
  expect(timingPointsOf(early)).toMatchObject([{ atMs: 1_000 }]);
  expect(timingPointsOf([])).toEqual([]);
});
