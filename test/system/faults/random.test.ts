/** Runs a short random nemesis plan with a fixed seed. `npm run explore` runs fresh seeds. */
import { join } from "node:path";
import { expect, test } from "vitest";
import { planOf } from "../nemesis/plan.ts";
import { FAILURES_FOLDER, runPlan } from "../nemesis/run.ts";

const SEED = 1;
const FAULTS = 5;

test("a cluster under load keeps its guarantees under random faults", {
  timeout: 600_000,
}, async () => {
  const options = { outputFolder: join(FAILURES_FOLDER, `seed-${SEED}`), onLine: console.log };
  expect((await runPlan(planOf(SEED, FAULTS), options)).violations).toEqual([]);
});
