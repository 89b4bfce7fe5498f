/** Runs a short random nemesis plan whose seed comes from the current commit. */
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, test } from "vitest";
import { seedOfCommit } from "../harness/seed.ts";
import { planOf } from "../nemesis/plan.ts";
import { runPlan } from "../nemesis/run.ts";

const FAULTS = 5;

test("a cluster under load keeps its guarantees under random faults seeded by the commit", {
  timeout: 600_000,
}, async () => {
  const seed = seedOfCommit();
  const reproduce = `npm run nemesis -- --rounds 1 --seed ${seed} --faults ${FAULTS}`;
  console.log(`to reproduce: ${reproduce}`);
  const outputFolder = join(tmpdir(), `kqueuey-nemesis-${seed}`);
  const { violations, journal } = await runPlan(planOf(seed, FAULTS), { outputFolder });
  const reasons = journal.filter((line) => line.includes("skipped"));
  if (reasons.length > 0) console.log(reasons.join("\n"));
  expect({ violations, again: reproduce, kept: outputFolder }).toEqual({
    violations: [],
    again: reproduce,
    kept: outputFolder,
  });
});
