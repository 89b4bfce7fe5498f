/**
 * The entry point of `npm run bench`. It saves the results after every sample. A failure sets the exit status, and the
 * other cases, systems and workloads still run.
 */
import { mkdirSync, writeFileSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { describeMachine } from "./machine.ts";
import { commandOf, readOptions, type Selection } from "./options.ts";
import { publish } from "./publish.ts";
import { formatPeakMemory, formatResult, formatValue, printProgress } from "./report.ts";
import type { Result } from "./results.ts";
import { Run, type RunDeps, type Settings } from "./run.ts";
import { exitOnSignals, type System } from "./systems/system.ts";
import type { Workload } from "./workload.ts";

const ROOT = fileURLToPath(new URL("../..", import.meta.url));
const QUICK_WARM_UP_SECONDS_MAX = 16;

const options = readOptions();
if (options.publish !== undefined) {
  for (const file of options.publish) publish(file);
  process.exit();
}
if (options.profile !== undefined) {
  mkdirSync(options.profile, { recursive: true });
  // The node processes inherit this variable, which enables `profiler.mjs`.
  process.env["PROFILE_FOLDER"] = resolve(options.profile);
}
exitOnSignals();
// Every server, folder and cgroup has a listener that removes it at exit.
process.setMaxListeners(0);
const machine = describeMachine(ROOT);
const resultsFile = options.json ?? join(ROOT, "bench/dist/results.json");
mkdirSync(dirname(resultsFile), { recursive: true });
console.log(`${machine.cpu}, ${machine.cores} cores, ${machine.memoryGiB} GiB, ${machine.system}`);
console.log(`Node ${machine.node}, commit ${machine.commit}; servers and load share this machine`);

const results = new Map<Workload, Result>();
/** The peers that are not installed, each with the reason and the remedy. */
const skipped = new Set<string>();
// An interrupted run also prints the results that it has.
process.once("exit", printReport);
for (const selection of options.selections) {
  await measure({ ...selection, systems: await installed(selection.systems) });
}
process.exit();

async function installed(systems: readonly System[]): Promise<System[]> {
  const available: System[] = [];
  for (const system of systems) {
    const reason = system.unavailableReason() ?? (await system.install?.());
    if (reason === undefined) {
      available.push(system);
      continue;
    }
    const note = `Skipped ${system.title}, because ${reason}.`;
    if (!skipped.has(note)) console.log(note);
    skipped.add(note);
  }
  return available;
}

async function measure(selection: Selection): Promise<void> {
  const { workload, systems } = selection;
  const settings = settingsOf(selection);
  const notes = systems
    .filter(({ warmUpSeconds = 0 }) => warmUpSeconds > settings.warmUpSeconds)
    .map(
      ({ title, warmUpSeconds }) =>
        `${title} needs a warm-up of ${warmUpSeconds} s, so these figures understate its speed.`,
    );
  const command = commandOf(selection, options);
  const result: Result = {
    workload: workload.name,
    machine,
    command,
    versions: Object.fromEntries(
      systems.flatMap(({ name, version }) => (version === undefined ? [] : [[name, version()]])),
    ),
    samples: [],
    notes: [...new Set(notes)],
  };
  results.set(workload, result);
  for (let index = 0; index < options.runs; index++) {
    printProgress(
      `${workload.name}, run ${index + 1} of ${options.runs}: starting the servers and warming up`,
    );
    const run = new Run(systems, settings, recorderOf(workload, result, index));
    await run.attempt(workload.name, () => workload.measure(run));
    await run.attempt("the cleanup", () => run.stopAll());
  }
}

/** Except in a quick run, all systems get the longest warm-up that any of them needs. */
function settingsOf({ workload: { timing }, systems, cases }: Selection): Settings {
  const { scalePercent, cgroup, quick } = options;
  const needed = systems.map((system) => system.warmUpSeconds ?? 0);
  const warmUpSeconds = quick
    ? Math.min(timing.warmUpSeconds, QUICK_WARM_UP_SECONDS_MAX)
    : Math.max(timing.warmUpSeconds, ...needed);
  return { cases, scalePercent, cgroup, ...timing, warmUpSeconds, ...options.timing };
}

function recorderOf({ metrics }: Workload, result: Result, run: number): RunDeps {
  const [metric = ""] = Object.keys(metrics);
  const save = (): void =>
    writeFileSync(resultsFile, `${JSON.stringify([...results.values()], undefined, 2)}\n`);
  return {
    onSample: (sample) => {
      result.samples.push({ run, ...sample });
      save();
      const labels = [
        `sample ${sample.round + 1}`,
        sample.caseTitle,
        sample.system.title,
        metrics[metric],
      ];
      printProgress(
        `${labels.filter(Boolean).join("; ")}: ${formatValue(sample.values[metric] ?? 0)}`,
      );
    },
    onFailure: (what, error) => {
      console.error(`Failed (${what}):`, error);
      result.notes.push(`Failed (${what}): ${String(error).split("\n")[0]}`);
      process.exitCode = 1;
      save();
    },
  };
}

function printReport(): void {
  for (const [workload, result] of results)
    console.log(`\n${formatResult(workload, result)}\n\n${formatPeakMemory(result)}`);
  console.log(
    `\nEach figure is a median, followed by the range. All samples are in ${resultsFile}.`,
  );
  for (const note of skipped) console.log(note);
}
