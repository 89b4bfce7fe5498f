/** The entry point of `npm run nemesis`, which injects random faults into clusters of real processes. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { exitWithUsageError, integerFlag, readFlags } from "../../../scripts/flags.ts";
import { type Plan, planOf } from "./plan.ts";
import { FAILURES_FOLDER, runPlan } from "./run.ts";
import { shrinkPlan } from "./shrink.ts";

const DEFAULT_FAULTS = 12;
const MINUTE_MS = 60_000;

const HELP = `npm run nemesis -- [flags]

Injects random faults into clusters of real processes and checks what the clients see. Each round uses the next
seed. A failed round saves its plan and logs in .kqueuey/nemesis, and is shrunk if it fails again.

  --rounds COUNT          number of rounds, each on a new cluster (default 1)
  --minutes COUNT         keep starting rounds for this long
  --seed SEED             seed of the first round (default random)
  --faults COUNT          faults per round (default ${DEFAULT_FAULTS})
  --replay FILE           run this saved plan in every round
  --shrink-minutes COUNT  time for shrinking a failed plan, or 0 for none (default 10)

Examples:
  npm run nemesis -- --minutes 10
  npm run nemesis -- --rounds 1 --seed 7`;

const { values } = readFlags(HELP, {
  options: {
    minutes: { type: "string" },
    rounds: { type: "string" },
    seed: { type: "string" },
    faults: { type: "string", default: String(DEFAULT_FAULTS) },
    replay: { type: "string" },
    "shrink-minutes": { type: "string", default: "10" },
  },
});
const first =
  values.seed === undefined
    ? Math.floor(Math.random() * 1_000_000_000)
    : integerFlag("seed", values.seed);
const faults = integerFlag("faults", values.faults);
const minutes =
  values.minutes === undefined
    ? Number.POSITIVE_INFINITY
    : integerFlag("minutes", values.minutes, 1);
const defaultRounds = values.minutes === undefined ? 1 : Number.POSITIVE_INFINITY;
const rounds =
  values.rounds === undefined ? defaultRounds : integerFlag("rounds", values.rounds, 1);
const shrinkMs = integerFlag("shrink-minutes", values["shrink-minutes"]) * MINUTE_MS;
const saved = values.replay === undefined ? undefined : readPlan(values.replay);

let failed = 0;
let done = 0;
const endMs = performance.now() + minutes * MINUTE_MS;
while (done < rounds && performance.now() < endMs) {
  const plan = saved ?? planOf(first + done, faults);
  console.log(`seed ${plan.seed}: ${plan.nodes} nodes, edges per node: ${plan.edges}`);
  const outputFolder = join(FAILURES_FOLDER, `${saved ? "replay" : "seed"}-${plan.seed}`);
  const { violations } = await runPlan(plan, {
    outputFolder,
    onLine: (line) => console.log(`  ${line}`),
  });
  done += 1;
  if (violations[0] === undefined) continue;
  failed += 1;
  for (const violation of violations.slice(0, 20)) console.log(`VIOLATION ${violation}`);
  console.log(`plan and logs: ${outputFolder}`);
  if (shrinkMs > 0) await shrink(plan, violations[0], join(outputFolder, "shrunk.json"));
}
console.log(`${done} rounds from seed ${saved?.seed ?? first}, ${failed} failed`);
process.exitCode = failed === 0 ? 0 : 1;

function readPlan(path: string): Plan {
  try {
    const plan: Plan = JSON.parse(readFileSync(path, "utf8"));
    if (Array.isArray(plan.queues) && Array.isArray(plan.faults)) return plan;
    return exitWithUsageError(`${path} is not a nemesis plan, because it lacks queues or faults`);
  } catch (error) {
    return exitWithUsageError(`cannot read the plan ${path}: ${String(error)}`);
  }
}

async function shrink(plan: Plan, violation: string, path: string): Promise<void> {
  const signal = AbortSignal.timeout(shrinkMs);
  const run = async (candidate: Plan): Promise<readonly string[]> => {
    console.log(`shrinking: trying ${candidate.faults.length} of ${plan.faults.length} faults`);
    return (await runPlan(candidate, { signal })).violations;
  };
  const shrunk = await shrinkPlan(plan, violation, run, signal);
  if (shrunk === undefined) return console.log("the failure did not recur, so it was not shrunk");
  writeFileSync(path, `${JSON.stringify(shrunk, undefined, 2)}\n`);
  console.log(`shrunk to ${shrunk.faults.length} faults: npm run nemesis -- --replay ${path}`);
}
