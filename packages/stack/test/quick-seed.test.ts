/**
 * Runs one seed of the stack simulator in `npm test`. The seed runs here and not as a command, because a new process
 * takes longer to load and optimise the simulator than to run one seed.
 *
 * The file is slow but has no suffix, because the simulator's checkers guard against lost jobs.
 */
import { expect, test } from "vitest";
import { STACK_SIMULATOR } from "../src/run/simulator.ts";

test("`npm run sim:stack -- --seed 3` has three nodes, and no violation", async () => {
  const plan = STACK_SIMULATOR.planOfSeed(3, {});
  expect(plan.nodes).toBe(3);
  expect((await STACK_SIMULATOR.execute(plan)).violations).toEqual([]);
});
