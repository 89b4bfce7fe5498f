/** Runs one plan for a campaign. On request it runs the plan twice and compares the traces, to check determinism. */
import { parentPort } from "node:worker_threads";
import type { Violation } from "../checkers/checker.ts";
import type { BasePlan } from "../plan.ts";
import { failedOutcome, type Job, type Outcome } from "./job.ts";
import type { RunReport, Simulator } from "./simulator.ts";

/** Makes the current worker thread run the jobs that its pool sends, one at a time. */
export function serveJobs<P extends BasePlan>(execute: Simulator<P>["execute"]): void {
  parentPort?.on("message", (job: Job<P>) => {
    void runJob(job, execute).then((outcome) => parentPort?.postMessage(outcome));
  });
}

/** Runs a job on the current thread. An exception counts as a violation, because it would stop a real process. */
export async function runJob<P extends BasePlan>(
  job: Job<P>,
  execute: Simulator<P>["execute"],
): Promise<Outcome> {
  const began = performance.now();
  try {
    const first = await execute(job.plan);
    const violations = [...first.violations];
    if (job.twice) violations.push(...compare(first, await execute(job.plan)));
    const { features, situations = [], acknowledged, tombstones, faults, virtualMs, steps } = first;
    const trace = job.trace ? first.trace : [];
    const ms = performance.now() - began;
    const runs = job.twice ? 2 : 1;
    return {
      violations,
      features,
      situations,
      acknowledged,
      tombstones,
      faults,
      virtualMs,
      steps,
      ms,
      runs,
      trace,
    };
  } catch (error) {
    const what = error instanceof Error ? (error.stack ?? error.message) : String(error);
    const promise = "no assertion in the code fails";
    return failedOutcome({ checker: "assertion", promise, what }, performance.now() - began);
  }
}

function compare(first: RunReport, second: RunReport): Violation[] {
  const length = Math.max(first.trace.length, second.trace.length);
  for (let at = 0; at < length; at++) {
    const [one, other] = [first.trace[at], second.trace[at]];
    if (one !== other)
      return [differs(`the traces differ at line ${at + 1}: "${one}" versus "${other}"`)];
  }
  if (first.steps === second.steps) return [];
  return [
    differs(`the traces are equal, but the runs had ${first.steps} and ${second.steps} events`),
  ];
}

function differs(what: string): Violation {
  const promise = "the same plan always produces the same trace";
  return { checker: "determinism", promise, what };
}
