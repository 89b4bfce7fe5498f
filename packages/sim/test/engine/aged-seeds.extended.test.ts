/** Tests the seeds whose counters start just below a power of two. */
import { expect, test } from "vitest";
import { planOfSeed } from "../../src/plans/seed-plan.ts";
import { countersAcross } from "../../src/report/mix.ts";
import { execute } from "../../src/run.ts";

test.each([
  [4, 32],
  [13, 31],
  [82, 32],
])("in the run of seed %i, all counters cross 2^%i", (seed, bits) => {
  const { violations, features } = execute(planOfSeed(seed));
  expect(violations).toEqual([]);
  expect(features).toContain(countersAcross(bits));
});

test("one seed in ten is aged", () => {
  const plans = Array.from({ length: 100 }, (_, at) => planOfSeed(at + 1));
  expect(plans.filter(({ boundaryBits }) => boundaryBits !== undefined)).toHaveLength(10);
});
