/** Runs a short random nemesis plan whose seed comes from the current commit. */
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, test } from "vitest";
import { seedOfCommit } from "../harness/seed.ts";
import { planOf } from "../nemesis/plan.ts";
import { runPlan } from "../nemesis/run.ts";

const STRIKES = 5;

test("random strikes on a cluster under load, from the seed of this commit", {
  timeout: 240_000,
}, async () => {
  const seed = seedOfCommit();
  const again = `npm run nemesis -- --rounds 1 --seed ${seed} --strikes ${STRIKES}`;
  console.log(`again: ${again}`);
  const keepIn = join(tmpdir(), `kqueuey-nemesis-${seed}`);
  const { violations, journal } = await runPlan(planOf(seed, STRIKES), { keepIn });
  const reasons = journal.filter((line) => line.includes("left out"));
  if (reasons.length > 0) console.log(reasons.join("\n"));
  expect({ violations, again, kept: keepIn }).toEqual({ violations: [], again, kept: keepIn });
});
