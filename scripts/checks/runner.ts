/** Runs stages of checks, continues after a failure, and prints a summary. */
import { existsSync, readFileSync, rmSync } from "node:fs";
import { relative } from "node:path";
import { type Check, killRunning, runCheck } from "./check.ts";
import { readReport, slowestOf, type TimedFile } from "./report.ts";

export interface Totals {
  readonly passed: number;
  readonly failed: number;
}

interface CheckResult extends Totals {
  readonly name: string;
  readonly durationMs: number;
  readonly cpuMs: number;
  readonly note: string;
  readonly failures: readonly string[];
  readonly files: readonly TimedFile[];
}

const HEARTBEAT_MS = 10_000;

/** Runs `stages` in order, and up to `concurrency` checks of a stage at a time. Prints progress while it runs. */
export async function runStages(
  stages: readonly (readonly Check[])[],
  options: { readonly root: string; readonly concurrency: number },
): Promise<Totals> {
  const startedMs = performance.now();
  const current = new Map<Check, number>();
  const heartbeat = setInterval(() => {
    for (const [check, sinceMs] of current) {
      const elapsed = seconds(performance.now() - sinceMs);
      console.log(`  …      ${check.name}: ${progressOf(check) || "running"} after ${elapsed}`);
    }
  }, HEARTBEAT_MS);
  const onSignal = (): void => {
    killRunning();
    process.exit(130);
  };
  process.once("SIGINT", onSignal);
  process.once("SIGTERM", onSignal);
  const results: CheckResult[] = [];
  for (const stage of stages) {
    const waiting = [...stage];
    const work = async (): Promise<void> => {
      for (let check = waiting.shift(); check !== undefined; check = waiting.shift()) {
        current.set(check, performance.now());
        results.push(await runAndReport(check, options.root));
        current.delete(check);
      }
    };
    await Promise.all(Array.from({ length: options.concurrency }, work));
  }
  clearInterval(heartbeat);
  process.off("SIGINT", onSignal);
  process.off("SIGTERM", onSignal);
  printSlowest(results, options.root);
  printTimes(results);
  return summarise(results, performance.now() - startedMs);
}

function progressOf({ progressPath: path }: Check): string {
  return path !== undefined && existsSync(path) ? readFileSync(path, "utf8") : "";
}

async function runAndReport(check: Check, root: string): Promise<CheckResult> {
  // A check that crashes must not be judged by the report of an earlier run.
  for (const path of [check.reportPath, check.progressPath]) {
    if (path !== undefined) rmSync(path, { force: true });
  }
  const run = await runCheck(check, root);
  const result = count(check, run.outcome === "passed");
  const ok = result.failed === 0;
  const note = run.outcome === "hung" ? "killed, because it stopped producing output" : result.note;
  console.log(
    `  ${ok ? "ok    " : "FAILED"} ${check.name} ${seconds(run.durationMs)}${note && ` (${note})`}`,
  );
  if (!ok && check.live !== true) console.log(indent(run.output));
  return { ...result, name: check.name, durationMs: run.durationMs, cpuMs: run.cpuMs, note };
}

/** A check with a test report counts its tests; any other check counts as one test. */
function count(
  check: Check,
  succeeded: boolean,
): Omit<CheckResult, "name" | "durationMs" | "cpuMs"> {
  if (check.reportPath === undefined) {
    return {
      passed: succeeded ? 1 : 0,
      failed: succeeded ? 0 : 1,
      note: "",
      failures: [],
      files: [],
    };
  }
  const counts = readReport(check.reportPath, check.kinds ?? []);
  const notes = [`${counts.passed} passed`, ...counts.problems];
  if (counts.skipped > 0) notes.push(`${counts.skipped} skipped`);
  let { failed } = counts;
  if (!succeeded && failed === 0) {
    failed = 1;
    notes.push("the test runner itself failed");
  }
  if (failed > 0) notes.push(`${failed} failed`);
  return {
    passed: counts.passed,
    failed,
    note: notes.join(", "),
    failures: counts.failures,
    files: counts.files,
  };
}

function printSlowest(results: readonly CheckResult[], root: string): void {
  const slowest = slowestOf(results.flatMap(({ files }) => files));
  if (slowest.length > 0) console.log("\nSlowest test files:");
  for (const { name, durationMs } of slowest) {
    console.log(`${seconds(durationMs).padStart(9)}  ${relative(root, name)}`);
  }
}

function printTimes(results: readonly CheckResult[]): void {
  console.log(`\n${"Elapsed".padStart(9)}${"CPU".padStart(10)}  Check`);
  for (const { name, durationMs, cpuMs } of results) {
    const cpu = cpuMs > 0 ? seconds(cpuMs) : "unknown";
    console.log(`${seconds(durationMs).padStart(9)}${cpu.padStart(10)}  ${name}`);
  }
}

function summarise(results: readonly CheckResult[], durationMs: number): Totals {
  let passed = 0;
  let failed = 0;
  for (const result of results) {
    passed += result.passed;
    failed += result.failed;
  }
  const bad = results.filter((result) => result.failed > 0);
  if (bad.length > 0) console.log(`\nFailed: ${bad.map(({ name }) => name).join(", ")}`);
  // The failures are repeated here, because a reader may have only the end of the log.
  for (const failure of bad.flatMap(({ failures }) => failures)) console.log(`  ${failure}`);
  console.log(`\n${results.length} checks in ${seconds(durationMs)}`);
  return { passed, failed };
}

function seconds(ms: number): string {
  return `${(ms / 1_000).toFixed(1)} s`;
}

function indent(text: string): string {
  return text
    .trimEnd()
    .split("\n")
    .map((line) => `         ${line}`)
    .join("\n");
}
