/** The entry point of `npm run nemesis`, which injects random faults into clusters of real processes. */
import { mkdtempSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { integerFlag, readFlags } from "../../../scripts/flags.ts";
import { planOf } from "./plan.ts";
import { runPlan } from "./run.ts";

const DEFAULT_FAULTS = 12;
const MINUTE_MS = 60_000;

const HELP = `npm run nemesis -- [flags]

Injects random faults into clusters of real processes and checks the clients' histories. Each round uses the next
seed. A failed round prints the folder with its logs and the command that reproduces it.

  --rounds COUNT    number of rounds, each on a new cluster (default 1)
  --minutes COUNT   keep starting rounds for this long
  --seed SEED       seed of the first round (default random)
  --faults COUNT    faults per round (default ${DEFAULT_FAULTS})

Examples:
  npm run nemesis -- --minutes 10
  npm run nemesis -- --rounds 1 --seed 7`;

const { values } = readFlags(HELP, {
  options: {
    minutes: { type: "string" },
    rounds: { type: "string" },
    seed: { type: "string" },
    faults: { type: "string", default: String(DEFAULT_FAULTS) },
    // Deprecated alias of --faults.
    strikes: { type: "string" },
  },
});
const first =
  values.seed === undefined
    ? Math.floor(Math.random() * 1_000_000_000)
    : integerFlag("seed", values.seed);
const faults = integerFlag("faults", values.strikes ?? values.faults);
const minutes =
  values.minutes === undefined
    ? Number.POSITIVE_INFINITY
    : integerFlag("minutes", values.minutes, 1);
const defaultRounds = values.minutes === undefined ? 1 : Number.POSITIVE_INFINITY;
const rounds =
  values.rounds === undefined ? defaultRounds : integerFlag("rounds", values.rounds, 1);

let failed = 0;
let done = 0;
const endMs = performance.now() + minutes * MINUTE_MS;
while (done < rounds && performance.now() < endMs) {
  const plan = planOf(first + done, faults);
  console.log(`seed ${plan.seed}: ${plan.nodes} nodes, bodies of ${plan.bodyBytes} bytes`);
  const outputFolder = join(mkdtempSync(join(tmpdir(), "kqueuey-nemesis-")), `seed-${plan.seed}`);
  const report = await runPlan(plan, { outputFolder, onLine: (line) => console.log(`  ${line}`) });
  done += 1;
  if (report.violations.length === 0) continue;
  failed += 1;
  for (const violation of report.violations.slice(0, 20)) console.log(`VIOLATION ${violation}`);
  console.log(`logs and history: ${outputFolder}`);
  console.log(`to reproduce: npm run nemesis -- --rounds 1 --seed ${plan.seed} --faults ${faults}`);
}
console.log(`${done} rounds from seed ${first}, ${failed} failed`);
process.exitCode = failed === 0 ? 0 : 1;
