/**
 * Runs one seed of the engine simulator in `npm test`. The seed runs here and not as a command, because a new process
 * takes longer to load and optimise the simulator than to run one seed.
 *
 * The file is slow but has no suffix, because the simulator's checkers guard against lost jobs.
 */
import { expect, test } from "vitest";
import { ENGINE_SIMULATOR } from "../src/campaign/engine-simulator.ts";

test("`npm run sim -- --seed 4` has data groups, jobs and topics, and no violation", async () => {
  const plan = ENGINE_SIMULATOR.planOfSeed(4, {});
  const { violations, features } = await ENGINE_SIMULATOR.execute(plan);
  expect(violations).toEqual([]);
  expect(features).toEqual(expect.arrayContaining(["data groups", "jobs and topics"]));
});
