/** The entry point of `npm run nemesis`, which injects random faults into clusters of real processes. */
import { mkdtempSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { integerFlag, readFlags } from "../../../scripts/flags.ts";
import { planOf } from "./plan.ts";
import { runPlan } from "./run.ts";

const STRIKES = 12;
const MINUTE_MS = 60_000;

const HELP = `npm run nemesis -- [flags]

Strikes clusters of real processes at random, and checks what their clients saw. Each round has the next seed. What
failed is left in a folder that is printed, with the command that runs its plan again.

  --rounds COUNT    how many clusters (1)
  --minutes COUNT   as many as begin in this time
  --seed SEED       of the first round
  --strikes COUNT   in each round (${STRIKES})

Examples:
  npm run nemesis -- --minutes 10
  npm run nemesis -- --rounds 1 --seed 7`;

const { values } = readFlags(HELP, {
  options: {
    minutes: { type: "string" },
    rounds: { type: "string" },
    seed: { type: "string" },
    strikes: { type: "string", default: String(STRIKES) },
  },
});
const first =
  values.seed === undefined
    ? Math.floor(Math.random() * 1_000_000_000)
    : integerFlag("seed", values.seed);
const strikes = integerFlag("strikes", values.strikes);
const minutes =
  values.minutes === undefined
    ? Number.POSITIVE_INFINITY
    : integerFlag("minutes", values.minutes, 1);
const roundsUntold = values.minutes === undefined ? 1 : Number.POSITIVE_INFINITY;
const rounds = values.rounds === undefined ? roundsUntold : integerFlag("rounds", values.rounds, 1);

let failed = 0;
let done = 0;
const endMs = performance.now() + minutes * MINUTE_MS;
while (done < rounds && performance.now() < endMs) {
  const plan = planOf(first + done, strikes);
  console.log(`seed ${plan.seed}: ${plan.nodes} nodes, bodies of ${plan.bodyBytes} bytes`);
  const keepIn = join(mkdtempSync(join(tmpdir(), "kqueuey-nemesis-")), `seed-${plan.seed}`);
  const report = await runPlan(plan, { keepIn, onLine: (line) => console.log(`  ${line}`) });
  done += 1;
  if (report.violations.length === 0) continue;
  failed += 1;
  for (const violation of report.violations.slice(0, 20)) console.log(`BROKEN ${violation}`);
  console.log(`logs and history: ${keepIn}`);
  console.log(`again: npm run nemesis -- --rounds 1 --seed ${plan.seed} --strikes ${strikes}`);
}
console.log(`${done} rounds from seed ${first}, ${failed} failed`);
process.exitCode = failed === 0 ? 0 : 1;
