/** The protocol of the worker thread that tests planted bugs. It receives trials (single runs) and posts verdicts. */
import { parentPort } from "node:worker_threads";
import { AssertionError } from "@kqueuey/base";
import type { Violation } from "../src/checkers/checker.ts";

/** A plan to run, with or without a bug. */
export interface Trial<Plan> {
  readonly plan: Plan;
  /** The name of the bug to activate. A control run has none. */
  readonly bug?: string;
  /** The run is aborted as soon as this checker reports a violation. */
  readonly stopsAt?: string | undefined;
}

/** The result of a trial. */
export interface Verdict {
  /** The first violation of each checker. Empty if the trial passed. */
  readonly violations: readonly Violation[];
}

/** Runs a plan and returns its violations. It may report them earlier to `onViolation`, which throws to abort. */
export type Runner<Plan> = (
  plan: Plan,
  onViolation: (violation: Violation) => void,
) => readonly Violation[] | Promise<readonly Violation[]>;

/** The global variable that holds the name of the active bug in a bundle that contains several. */
export const ACTIVE_BUG = "kqueueyPlantedBug";

/** Makes the calling worker thread answer trials with `run`. */
export function serveTrials<Plan>(run: Runner<Plan>): void {
  parentPort?.on("message", (trial: Trial<Plan>) => {
    void runTrial(run, trial).then((verdict) => parentPort?.postMessage(verdict));
  });
}

async function runTrial<Plan>(run: Runner<Plan>, trial: Trial<Plan>): Promise<Verdict> {
  Reflect.set(globalThis, ACTIVE_BUG, trial.bug);
  const byChecker = new Map<string, Violation>();
  const record = (violation: Violation): void => {
    if (!byChecker.has(violation.checker)) byChecker.set(violation.checker, violation);
  };
  const abort = new Error("the run is aborted because the bug has been caught");
  try {
    const violations = await run(trial.plan, (violation) => {
      record(violation);
      if (violation.checker === trial.stopsAt) throw abort;
    });
    for (const violation of violations) record(violation);
  } catch (error) {
    // Other errors than assertions must not count as catches, because an outdated patch may have thrown them.
    const checker = error instanceof AssertionError ? "assertion" : "exception";
    const what = error instanceof Error ? (error.stack ?? error.message) : String(error);
    if (error !== abort) record({ checker, promise: "the code throws no error", what });
  }
  return { violations: [...byChecker.values()] };
}
