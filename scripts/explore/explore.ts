/**
 * Divides a period among searches by their weights, and runs them in slices. A slice is never interrupted, because it
 * may be shrinking a failure, so an exploration can end a little late.
 */
import { randomInt } from "node:crypto";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Check, CheckRun } from "../checks/check.ts";
import type { Totals } from "../checks/runner.ts";
import type { Search } from "./searches.ts";

/** The settings of one exploration. */
export interface ExploreOptions {
  readonly searches: readonly Search[];
  readonly durationMs: number;
  /** The number of slices that run at the same time. */
  readonly workers: number;
  /** Receives the output of every slice. */
  readonly folder: string;
}

/** The clock, the program runner and the output of an exploration. */
export interface ExploreDeps {
  nowMs(): number;
  run(check: Check): Promise<CheckRun>;
  print(line: string): void;
}

/** Each slice waits for V8 to compile its program again, but a failure is reported only when its slice ends. */
const SLICE_MS = { min: 20_000, max: 300_000 };
/** `PROPERTY_SEED` has at most nine digits. */
const SEEDS = 1_000_000_000;

/** Runs the searches with fresh seeds, continues after a failure, and counts the slices that passed and failed. */
export async function explore(options: ExploreOptions, deps: ExploreDeps): Promise<Totals> {
  const { searches, durationMs, workers, folder } = options;
  mkdirSync(folder, { recursive: true });
  const endMs = deps.nowMs() + durationMs;
  const weights = searches.reduce((sum, { weight }) => sum + weight, 0);
  const accounts = searches.map((search) => ({
    search,
    budgetMs: (durationMs * workers * search.weight) / weights,
    usedMs: 0,
  }));
  const totals = { passed: 0, failed: 0 };
  const work = async (): Promise<void> => {
    while (deps.nowMs() < endMs) {
      const next = accounts.reduce((a, b) =>
        b.usedMs / b.budgetMs < a.usedMs / a.budgetMs ? b : a,
      );
      const availableMs = Math.min(next.budgetMs - next.usedMs, endMs - deps.nowMs(), SLICE_MS.max);
      const sliceMs = Math.max(availableMs, SLICE_MS.min);
      // The time is reserved first, so that the other workers choose other searches.
      next.usedMs += sliceMs;
      const run = await runSlice(next.search, sliceMs, folder, deps);
      next.usedMs += run.durationMs - sliceMs;
      totals[run.outcome === "passed" ? "passed" : "failed"] += 1;
    }
  };
  await Promise.all(Array.from({ length: workers }, work));
  for (const { search, usedMs } of accounts) {
    deps.print(`${(usedMs / 60_000).toFixed(1).padStart(7)} minutes  ${search.name}`);
  }
  return totals;
}

async function runSlice(
  search: Search,
  ms: number,
  folder: string,
  deps: ExploreDeps,
): Promise<CheckRun> {
  const seed = randomInt(SEEDS);
  const check = { name: `${search.name}, seed ${seed}`, ...search.program(seed, ms) };
  deps.print(`  …      ${check.name}`);
  const run = await deps.run(check);
  const variables = Object.entries(check.env ?? {}).map(([name, value]) => `${name}=${value}`);
  const commands = check.steps.map((step) => [...variables, "node", ...step].join(" "));
  const report = [...commands, run.output].join("\n");
  const path = join(folder, `${search.name}-${seed}.${run.outcome}.log`);
  writeFileSync(path, report);
  deps.print(
    run.outcome === "passed"
      ? `  ok     ${check.name}`
      : `${report}\n  FAILED ${check.name}, saved in ${path}`,
  );
  return run;
}
