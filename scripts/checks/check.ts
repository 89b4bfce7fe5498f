/**
 * Runs one check: a sequence of Node programs whose exit status says whether it passed. Each program has its own
 * process group, so that everything it started can be killed with it.
 *
 * A check has no time budget, because machines differ too much in speed. It is killed only when it stops producing
 * output, which indicates a hang.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { writeFileSync } from "node:fs";
import { constants, setPriority } from "node:os";
import { takeChildCpuMs } from "./child-cpu.ts";

/** Longer than any single test's timeout, and than the installation of any one external tool. */
const SILENCE_MS_MAX = 25 * 60_000;

/** One line of the test summary, such as "build" or "core system tests". */
export interface Check {
  readonly name: string;
  /** Arguments to `node`, one list for each program. They run in order until one fails. */
  readonly steps: readonly (readonly string[])[];
  /** Additional environment variables. */
  readonly env?: Readonly<Record<string, string>>;
  /** Where the check writes Vitest's JSON report. Its tests are then counted individually. */
  readonly reportPath?: string;
  /** Where the check keeps a short text that says how far it is. */
  readonly progressPath?: string;
  /** The Vitest projects of the check. Each must run at least one test, or the check fails. */
  readonly kinds?: readonly TestKind[];
  /** Whether to show the output while the check runs, instead of only after a failure. */
  readonly live?: boolean;
  /** Whether the check gets only the CPU time that other processes leave. Its own limits must then count CPU time. */
  readonly isLowPriority?: boolean;
}

/** The name of a project in `vitest.config.ts`. */
export type TestKind =
  | "unit"
  | "smoke"
  | "slow-unit"
  | "mock"
  | "property"
  | "campaign"
  | "system"
  | "boundary"
  | "extended";

export interface CheckRun {
  readonly outcome: "passed" | "failed" | "hung";
  readonly output: string;
  readonly durationMs: number;
  /** The CPU time of the steps and of the processes that they waited for. It is 0 except on Linux. */
  readonly cpuMs: number;
}

const running = new Set<ChildProcess>();

/** Kills every running check, with everything it started. */
export function killRunning(): void {
  for (const child of running) killGroup(child);
}

/** Runs the steps of `check` in the folder `root`. A failure is reported in the result and never thrown. */
export async function runCheck(
  check: Check,
  root: string,
  silenceMsMax: number = SILENCE_MS_MAX,
): Promise<CheckRun> {
  const startedMs = performance.now();
  let output = "";
  const onOutput = (text: string): void => {
    output += text;
    if (check.live === true) process.stdout.write(text);
  };
  let outcome: CheckRun["outcome"] = "passed";
  let cpuMs = 0;
  for (const step of check.steps) {
    outcome = await runStep(step, { ...check, root, silenceMsMax, onOutput });
    cpuMs += takeChildCpuMs();
    if (outcome !== "passed") break;
  }
  return { outcome, output, cpuMs, durationMs: performance.now() - startedMs };
}

interface StepOptions extends Pick<Check, "env" | "isLowPriority"> {
  readonly root: string;
  readonly silenceMsMax: number;
  onOutput(text: string): void;
}

function runStep(args: readonly string[], options: StepOptions): Promise<CheckRun["outcome"]> {
  return new Promise((resolve) => {
    const child = spawn(process.execPath, args, {
      cwd: options.root,
      stdio: ["ignore", "pipe", "pipe"],
      detached: true,
      env: { ...process.env, ...options.env, FORCE_COLOR: "0", NO_COLOR: "1" },
    });
    running.add(child);
    if (options.isLowPriority === true && child.pid !== undefined) lowerPriority(child.pid);
    const finish = (outcome: CheckRun["outcome"]): void => {
      if (!running.delete(child)) return;
      clearTimeout(watchdog);
      // Processes that a step leaves behind must not disturb the next one.
      killGroup(child);
      resolve(outcome);
    };
    const watchdog = setTimeout(() => finish("hung"), options.silenceMsMax);
    for (const stream of [child.stdout, child.stderr]) {
      stream.setEncoding("utf8").on("data", (text: string) => {
        if (running.has(child)) watchdog.refresh();
        options.onOutput(text);
      });
    }
    child.once("error", (error) => {
      options.onOutput(`${error.message}\n`);
      finish("failed");
    });
    child.once("exit", (code) => finish(code === 0 ? "passed" : "failed"));
  });
}

function lowerPriority(pid: number): void {
  const { PRIORITY_LOW } = constants.priority;
  setPriority(pid, PRIORITY_LOW);
  try {
    // Linux may first divide the CPU among autogroups, and each detached process has its own.
    writeFileSync(`/proc/${pid}/autogroup`, String(PRIORITY_LOW));
  } catch {
    // This system has no autogroups, or does not let us change them.
  }
}

function killGroup(child: ChildProcess): void {
  if (child.pid === undefined) return;
  try {
    process.kill(-child.pid, "SIGKILL");
  } catch {
    // The process group has already exited.
  }
}
