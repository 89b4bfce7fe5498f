/** The entry point of `npm run bench`. It runs the main benchmarks, or compares KQueuey with its peers. */
import { mkdirSync, writeFileSync } from "node:fs";
import { resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { formatComparisonTable, formatMetrics } from "./console-tables.ts";
import { describeMachine } from "./machine.ts";
import { readOptions } from "./options.ts";
import { runRows } from "./paired/run-rows.ts";
import { formatDuration, Progress } from "./progress.ts";
import { writePage } from "./report.ts";
import type { Result, Results } from "./results.ts";
import { runComparison } from "./run-comparison.ts";
import { candidateSystems, countTrials, estimateSeconds, schedule } from "./schedule.ts";
import { exitOnSignals, type System } from "./systems/system.ts";

const ROOT = fileURLToPath(new URL("../..", import.meta.url));

const options = readOptions();
if (options.profile !== undefined) {
  mkdirSync(options.profile, { recursive: true });
  // The node processes inherit this variable, which enables `profiler.mjs`.
  process.env["PROFILE_FOLDER"] = resolve(options.profile);
}
exitOnSignals();
const machine = describeMachine(ROOT);
console.log(`${machine.cpu}, ${machine.cores} cores, ${machine.memoryGiB} GiB, ${machine.system}`);
console.log(`Node ${machine.node}, commit ${machine.commit}; servers and load share this machine`);

if (options.main !== undefined) process.exit((await runRows(ROOT, machine, options.main)) ? 0 : 1);

const available: System[] = [];
const skipped: Results["skipped"][number][] = [];
for (const system of candidateSystems(options)) {
  const why = system.unavailableReason() ?? (await system.install?.());
  if (why === undefined) {
    available.push(system);
    continue;
  }
  console.log(`Skipped ${system.name} (${system.variant}): ${why}`);
  skipped.push({ system: `${system.name} (${system.variant})`, why });
}

const comparisons = schedule(options, available);
printPlan();
const progress = new Progress(countTrials(comparisons));
const results: Result[] = [];
for (const comparison of comparisons) {
  const ofWorkload = await runComparison(comparison, progress);
  if (!options.quick) console.log(formatMetrics(comparison, ofWorkload));
  results.push(...ofWorkload);
  // Save after every workload. A full run takes hours, and partial results are useful if it is interrupted.
  save();
}
console.log(`\nFinished in ${progress.elapsed}.\n`);
console.log(formatComparisonTable(comparisons, results));
process.exit(0);

function printPlan(): void {
  const omitted = available.filter((system) =>
    comparisons.some(
      ({ workload, systems }) => workload.appliesTo(system) && !systems.includes(system),
    ),
  );
  if (omitted.length > 0) {
    const names = omitted.map(({ name }) => name).join(",");
    console.log(
      `To save time, some workloads leave out peers. To run them: --quick --peers ${names}`,
    );
  }
  const kind = options.quick
    ? "Quick run, without a tuning sweep (--full runs everything)"
    : "Full run (--quick shortens it)";
  const estimate = formatDuration(estimateSeconds(comparisons));
  console.log(`${kind}: ${countTrials(comparisons)} steps, about ${estimate}`);
}

function save(): void {
  const { quick, runs, seconds, warmUpSeconds, growth } = options;
  const configuration = { quick, runs, seconds, warmUpSeconds, growth };
  const all: Results = { machine, commit: machine.commit, configuration, results, skipped };
  if (options.json !== undefined) {
    writeFileSync(options.json, `${JSON.stringify(all, undefined, 2)}\n`);
  }
  if (options.docs) writePage(ROOT, all);
}
