/**
 * The entry point of `npm run bench`. It runs each workload on KQueuey and its peers, interleaving the systems so that
 * changes in the machine's speed affect all of them alike.
 */
import { mkdirSync, writeFileSync } from "node:fs";
import { resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { exitWithUsageError, integerFlag, readFlags } from "../../scripts/flags.ts";
import type { Measurements } from "./load-protocol.ts";
import { describeMachine } from "./machine.ts";
import { type Settings, SYSTEMS, type Workload, workloads } from "./plan.ts";
import { writePage } from "./report.ts";
import { median, type Result, type Results, summarize } from "./results.ts";
import { exitOnSignals, type System, type Tuning } from "./systems/system.ts";

const ROOT = fileURLToPath(new URL("../..", import.meta.url));
/**
 * The duration of a tuning run. It needs a full warm-up: large batches call each function less often, so they are
 * optimised later and would otherwise appear slower than they are.
 */
const SWEEP = { seconds: 4, warmUpSeconds: 10 };

const HELP = `npm run bench -- [flags]

Benchmarks KQueuey and its peers, interleaved on this machine. Peers that are not installed are skipped.
bench/README.md explains how to install them, and docs/benchmarks.md defines the workloads.

  --workloads NAME,…  workloads to run: ${[...new Set(workloads().map(({ name }) => name))].join(", ")} (default: all)
  --peers NAME,…      systems to run: ${[...new Set(SYSTEMS.map(({ name }) => name))].join(", ")},
                      or "none" for KQueuey alone (default: all)
  --runs COUNT        runs of each workload on each system (default: 5)
  --seconds COUNT     measured seconds per run (default: 10)
  --warm-up COUNT     seconds of load before the measurement starts (default: 10)
  --growth COUNT,…    backlog sizes for W5, in messages (default: 0,100000,1000000,10000000)
  --json FILE         write the results to FILE as JSON
  --docs              update the tables and the chart of docs/benchmarks.md
  --profile FOLDER    write each KQueuey node's CPU profile and its thread, garbage collection and file statistics;
                      read a profile with: node bench/src/read-profile.mjs FOLDER/PID.cpuprofile

Examples:
  npm run bench -- --workloads W1,W2 --peers nats
  npm run bench -- --peers none --runs 1`;

const { values: flags } = readFlags(HELP, {
  options: {
    workloads: { type: "string" },
    peers: { type: "string" },
    runs: { type: "string", default: "5" },
    seconds: { type: "string", default: "10" },
    "warm-up": { type: "string", default: "10" },
    growth: { type: "string", default: "0,100000,1000000,10000000" },
    json: { type: "string" },
    docs: { type: "boolean", default: false },
    profile: { type: "string" },
  },
});

const settings: Settings = {
  seconds: integerFlag("seconds", flags.seconds, 1),
  warmUpSeconds: integerFlag("warm-up", flags["warm-up"]),
  growth: flags.growth.split(",").map((each) => integerFlag("growth", each)),
};
const runs = integerFlag("runs", flags.runs, 1);
if (flags.profile !== undefined) {
  mkdirSync(flags.profile, { recursive: true });
  // The node processes inherit this variable, which enables `profiler.mjs`.
  process.env["PROFILE_FOLDER"] = resolve(flags.profile);
}
const chosen = selectByName("workloads", flags.workloads, workloads());
const systems = selectByName(
  "peers",
  flags.peers === "none" ? "kqueuey" : flags.peers && `kqueuey,${flags.peers}`,
  SYSTEMS,
);
exitOnSignals();
const machine = describeMachine(ROOT);
console.log(`${machine.cpu}, ${machine.cores} cores, ${machine.memoryGiB} GiB, ${machine.system}`);
console.log(`Node ${machine.node}, commit ${machine.commit}; servers and load share this machine`);

const skipped = systems.flatMap((system) => {
  const why = system.unavailableReason();
  if (why === undefined) return [];
  console.log(`skipped: ${system.name} (${system.variant}): ${why}`);
  return [{ system: `${system.name} (${system.variant})`, why }];
});
const installed = systems.filter((system) => system.unavailableReason() === undefined);
const results: Result[] = [];
for (const workload of chosen) {
  results.push(...(await runWorkload(workload)));
  // Save after every workload. A full run takes an hour, and partial results are useful if it is interrupted.
  const { commit } = machine;
  save({ machine, commit, configuration: { ...settings, runs }, results, skipped });
}
process.exit(0);

function save(all: Results): void {
  if (flags.json !== undefined) {
    writeFileSync(flags.json, `${JSON.stringify(all, undefined, 2)}\n`);
  }
  if (flags.docs) writePage(ROOT, all);
}

/** Runs all trials of one workload. Each round runs every participating system once. */
async function runWorkload(workload: Workload): Promise<Result[]> {
  console.log(`\n${workload.name}: ${workload.title}`);
  const participants = installed.filter((system) => workload.appliesTo(system));
  const tunings = new Map<System, Tuning>();
  for (const system of participants) tunings.set(system, await findBestTuning(workload, system));
  const trials = new Map<System, Measurements[]>(participants.map((system) => [system, []]));
  for (let run = 1; run <= runs; run++) {
    for (const system of participants) {
      const tuning = tunings.get(system);
      if (tuning === undefined) continue;
      try {
        const measurements = await workload.run(system, tuning, settings);
        trials.get(system)?.push(measurements);
        printValue(
          `run ${run} ${system.name}`,
          measurements[workload.mainMetric] ?? 0,
          workload.unit,
        );
      } catch (error) {
        console.log(`  run ${run} ${system.name} failed: ${String(error)}`);
      }
    }
  }
  const summaries = participants.flatMap((system) =>
    summarize(workload, system, trials.get(system) ?? []),
  );
  printComparison(workload, summaries);
  return summaries;
}

/** Finds the system's best tuning for this workload with a short run of each candidate. */
async function findBestTuning(workload: Workload, system: System): Promise<Tuning> {
  const [first, ...others] = system.tunings;
  if (first === undefined) throw new Error(`${system.name} defines no tunings`);
  if (!workload.swept || others.length === 0) return first;
  let best = { tuning: first, value: 0 };
  for (const tuning of system.tunings) {
    try {
      const sweepSettings = { ...settings, ...SWEEP };
      const measurements = await workload.run(system, tuning, sweepSettings);
      const value = measurements[workload.mainMetric] ?? 0;
      if (value > best.value) best = { tuning, value };
    } catch (error) {
      console.log(`  ${system.name} failed with batch size ${tuning.batch}: ${String(error)}`);
    }
  }
  console.log(`  ${system.name} (${system.variant}): best batch size is ${best.tuning.batch}`);
  return best.tuning;
}

function printComparison(workload: Workload, summaries: readonly Result[]): void {
  const kqueueyValue = summaries.find(
    (each) => each.system === "kqueuey" && each.metric === workload.mainMetric,
  )?.median;
  const labels = new Set(summaries.map((each) => `${each.system}\t${each.variant}`));
  for (const label of labels) {
    const [system, variant] = label.split("\t");
    const systemResults = summaries.filter(
      (each) => each.system === system && each.variant === variant,
    );
    const main = systemResults.find((each) => each.metric === workload.mainMetric)?.median ?? 0;
    const ratio =
      kqueueyValue === undefined || kqueueyValue === 0 || main === 0
        ? undefined
        : workload.moreIsBetter
          ? kqueueyValue / main
          : main / kqueueyValue;
    const times =
      ratio === undefined || system === "kqueuey"
        ? ""
        : `  (KQueuey is ${ratio.toFixed(1)}× as fast)`;
    console.log(`  ${system} ${variant}${times}`);
    for (const each of systemResults)
      printValue(`    ${each.metric}`, median(each.runs), each.unit);
  }
}

function selectByName<T extends { readonly name: string }>(
  flag: string,
  wanted: string | undefined,
  all: readonly T[],
): readonly T[] {
  if (wanted === undefined) return all;
  const names = wanted.split(",");
  const unknown = names.find((name) => !all.some((each) => each.name === name));
  if (unknown !== undefined) {
    const known = [...new Set(all.map((each) => each.name))].join(", ");
    exitWithUsageError(`unknown value "${unknown}" for --${flag}: use one of ${known}`);
  }
  return all.filter((each) => names.includes(each.name));
}

function printValue(name: string, value: number, unit: string): void {
  const digits = value < 100 ? 2 : 0;
  const text = value.toLocaleString("en-US", { maximumFractionDigits: digits });
  console.log(`  ${name.padEnd(28)}${text.padStart(12)} ${unit}`);
}
