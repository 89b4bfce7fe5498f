/** Entry point of `npm run cost`, which counts the work of the product in simulated clusters. `--help` explains it. */
import { readFileSync, writeFileSync } from "node:fs";
import { availableParallelism } from "node:os";
import { join, resolve } from "node:path";
import { exitWithUsageError, integerFlag, readFlags } from "../../../scripts/flags.ts";
import { type RunOptions, runCases } from "./case-runner.ts";
import { CASES } from "./cases.ts";
import {
  type CommittedFigures,
  findDeviations,
  formatFigures,
  updateFigures,
} from "./committed-figures.ts";
import { mapValues, type Run } from "./measurement.ts";
import { PLANTED_REGRESSIONS, type PlantedRegression } from "./planted-regressions.ts";
import { PROGRAMS } from "./programs/programs.ts";
import { formatComparison, formatDeviations, formatRun, type Listing } from "./report.ts";

const HELP = `Measures the product in simulated clusters. A counted case reports function calls, peer frames, log
entries, disk writes and engine runs. A program reports peak memory, bytes read, the longest wait of a healthy job,
refused sends, worker restarts and lost jobs. CASE is the name of either, or "programs" for all programs.

  npm run cost -- [CASE...]              print the figures of these cases, by default of all
  npm run cost -- check [CASE...]        fail if a figure differs from the committed one by more than its tolerance
  npm run cost -- update [CASE...]       rewrite the committed values, and keep their tolerances
  npm run cost -- calibrate [CASE...]    rewrite the values and the tolerances, from five seeds
  npm run cost -- compare BEFORE AFTER   compare two saved runs

  --by file, --by function   also list the files or functions with the most calls, or with the largest changes
  --rows N                   the length of that list (default: 20)
  --save FILE                save the run for a comparison
  --workers N                the number of cases that run at a time (default: one for each core)
  --skip-planted             do not test whether the check detects the planted regressions of these cases

Counted cases:
${describeAll(CASES)}

Programs:
${describeAll(PROGRAMS)}

Exit codes: 0 success, 1 the check or a case failed, 2 invalid command line.`;

const ALL_CASES = { ...CASES, ...PROGRAMS };
const FIGURES_FILE = join(import.meta.dirname, "figures.json");
const COMMANDS = ["check", "update", "calibrate", "compare"] as const;
/** The committed values are those of this seed. */
const SEED = 1;
const OTHER_SEEDS = [2, 3, 4, 5];

const { values: flags, positionals } = readFlags(HELP, {
  allowPositionals: true,
  options: {
    by: { type: "string", default: "package" },
    rows: { type: "string", default: "20" },
    save: { type: "string" },
    "skip-planted": { type: "boolean", default: false },
    workers: { type: "string", default: String(availableParallelism()) },
  },
});

process.exitCode = await main();

async function main(): Promise<number> {
  const command = COMMANDS.find((name) => name === positionals[0]);
  const operands = positionals.slice(command === undefined ? 0 : 1);
  const listing = readListing();
  if (command === "compare") return compare(operands, listing);
  const workers = integerFlag("workers", flags.workers, 1);
  const options = { cases: selectCases(operands), seed: SEED, workers };
  const run = await runCases(options);
  if (flags.save !== undefined) writeFileSync(userPath(flags.save), JSON.stringify(run));
  if (command === "check") return check(run, options);
  if (command !== undefined)
    return update(run, options, command === "calibrate" ? OTHER_SEEDS : []);
  process.stdout.write(formatRun(run, listing));
  return 0;
}

function compare(files: readonly string[], listing: Listing): number {
  const [before, after, ...more] = files.map(readRun);
  if (before === undefined || after === undefined || more.length > 0)
    return exitWithUsageError("compare needs two files that --save has written");
  process.stdout.write(formatComparison(before, after, listing));
  return 0;
}

async function check(run: Run, options: RunOptions): Promise<number> {
  const committed = readFigures();
  const deviations = findDeviations(committed, run);
  if (deviations.length > 0) {
    process.stdout.write(formatDeviations(deviations));
    print('\nThe cost has changed. If that is intended, run "npm run cost -- update".');
    print("Then commit the new figures, and give the reason in the commit message.");
    return 1;
  }
  print("All figures are within their tolerances.");
  if (flags["skip-planted"]) return 0;
  let exitCode = 0;
  for (const planted of PLANTED_REGRESSIONS) {
    if (!options.cases.includes(planted.caseName)) continue;
    if (!(await detects(planted, committed, options))) exitCode = 1;
  }
  return exitCode;
}

async function detects(
  { caseName, figure, description, patches }: PlantedRegression,
  committed: CommittedFigures,
  options: RunOptions,
): Promise<boolean> {
  const run = await runCases({ ...options, cases: [caseName], patches });
  const rise = findDeviations(committed, run).find(
    (each) => each.figure === figure && each.measured > each.committed.value,
  );
  if (rise === undefined) {
    print(`The check missed the planted regression in which ${description}.`);
    print(
      `The tolerance of "${figure}" may be too wide. Run "npm run cost -- calibrate ${caseName}".`,
    );
    return false;
  }
  const change = `${caseName}: ${figure} rose from ${rise.committed.value} to ${rise.measured}`;
  print(`The check detects the planted regression in which ${description} (${change}).`);
  return true;
}

async function update(run: Run, options: RunOptions, seeds: readonly number[]): Promise<number> {
  const otherRuns: Run[] = [];
  for (const seed of seeds) otherRuns.push(await runCases({ ...options, seed }));
  const committed = readFigures();
  writeFileSync(FIGURES_FILE, formatFigures(updateFigures(committed, run, otherRuns)));
  const deviations = findDeviations(committed, run);
  if (deviations.length > 0) process.stdout.write(formatDeviations(deviations));
  print(
    `Rewrote ${FIGURES_FILE}. Figures that moved beyond their tolerance: ${deviations.length}.`,
  );
  return 0;
}

function readListing(): Listing {
  const { by } = flags;
  if (by !== "package" && by !== "file" && by !== "function")
    return exitWithUsageError(`--by must be package, file or function, not "${by}"`);
  return { by, rows: integerFlag("rows", flags.rows, 1) };
}

function selectCases(operands: readonly string[]): readonly string[] {
  const names = operands.flatMap((name) => (name === "programs" ? Object.keys(PROGRAMS) : name));
  const all = Object.keys(ALL_CASES);
  const unknown = names.find((name) => !all.includes(name));
  if (unknown !== undefined)
    return exitWithUsageError(`"${unknown}" is not a case. The cases are ${all.join(", ")}`);
  return names.length === 0 ? all : all.filter((name) => names.includes(name));
}

/** Leaves out the cases that no longer exist, so that an update removes them from the file. */
function readFigures(): CommittedFigures {
  const figures: CommittedFigures = JSON.parse(readFileSync(FIGURES_FILE, "utf8"));
  return mapValues(ALL_CASES, (_case, name) => figures[name] ?? {});
}

function readRun(file: string): Run {
  try {
    const run: Run = JSON.parse(readFileSync(userPath(file), "utf8"));
    if (Object.values(run).every((measurement) => measurement.functions !== undefined)) return run;
    return exitWithUsageError(`${file} was not written by --save`);
  } catch (error) {
    return exitWithUsageError(`${file} cannot be read as a saved run: ${String(error)}`);
  }
}

/** npm runs its scripts in the repository's root, and passes the folder in which the user started it. */
function userPath(path: string): string {
  return resolve(process.env["INIT_CWD"] ?? ".", path);
}

function describeAll(cases: Readonly<Record<string, { readonly description: string }>>): string {
  return Object.entries(cases)
    .map(([name, { description }]) => `  ${name.padEnd(19)}${description}`)
    .join("\n");
}

function print(line: string): void {
  process.stdout.write(`${line}\n`);
}
