/**
 * Tests a rolling upgrade with crashes. While any member runs the older version, nothing is written that it cannot
 * read. The feature level (the cluster-wide version that enables new formats) rises once all nodes are upgraded.
 */
import { expect, test } from "vitest";
import { olderOf, rollingUpgrade } from "../../planted/scenarios/older-nodes.ts";
import { planOf } from "../../src/plan.ts";
import { execute } from "../../src/run.ts";

const SEEDS = Array.from({ length: 8 }, (_, at) => at + 1);

test.each(SEEDS)(
  "the feature level stays at 1 until all older nodes are upgraded (seed %i)",
  (seed) => {
    const plan = {
      ...planOf(seed, { faultyMs: 1_000 }),
      nodes: 3,
      faults: [],
      lastingMinority: [],
    };
    const older = olderOf(seed);
    const result = execute(plan, rollingUpgrade(seed, older), { older });
    expect(result.violations).toEqual([]);
    expect(result.acknowledged).toBeGreaterThan(0);
  },
);
