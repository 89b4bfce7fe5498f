/** Runs a short random nemesis plan with a fixed seed. `npm run explore` runs fresh seeds. */
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, test } from "vitest";
import { planOf } from "../nemesis/plan.ts";
import { runPlan } from "../nemesis/run.ts";

const SEED = 1;
const FAULTS = 5;

test("a cluster under load keeps its guarantees under random faults", {
  timeout: 600_000,
}, async () => {
  const reproduce = `npm run nemesis -- --rounds 1 --seed ${SEED} --faults ${FAULTS}`;
  console.log(`to reproduce: ${reproduce}`);
  const outputFolder = join(tmpdir(), `kqueuey-nemesis-${SEED}`);
  const { violations, journal } = await runPlan(planOf(SEED, FAULTS), { outputFolder });
  const reasons = journal.filter((line) => line.includes("skipped"));
  if (reasons.length > 0) console.log(reasons.join("\n"));
  expect({ violations, again: reproduce, kept: outputFolder }).toEqual({
    violations: [],
    again: reproduce,
    kept: outputFolder,
  });
});
