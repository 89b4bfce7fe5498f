/**
 * Entry point of the bundle's worker thread, which receives trials and posts their results. Everything that it imports
 * is inside the bundle, with or without the planted bug.
 */
import { parentPort } from "node:worker_threads";
import type { Violation } from "../src/checkers/checker.ts";
import { execute } from "../src/run.ts";
import { SCENARIOS } from "./scenarios.ts";
import type { Trial, Verdict } from "./trial-messages.ts";

function runTrial({ plan, scenario, stopsAt }: Trial): Verdict {
  const expected: Violation[] = [];
  const onViolation = (violation: Violation): void => {
    if (violation.checker !== stopsAt) return;
    expected.push(violation);
    throw new Error("the run is aborted because the bug has been caught");
  };
  try {
    const script = scenario === undefined ? undefined : SCENARIOS[scenario];
    return { violations: oneEach(execute(plan, script, { onViolation }).violations) };
  } catch (error) {
    if (expected.length > 0) return { violations: expected };
    // An assertion in the product failed, which would stop a real process.
    const what = error instanceof Error ? (error.stack ?? error.message) : String(error);
    const promise = "no assertion in the code fails";
    return { violations: [{ checker: "assertion", promise, what }] };
  }
}

/** Keeps the first violation of each checker. */
function oneEach(violations: readonly Violation[]): Violation[] {
  const seen = new Set<string>();
  return violations.filter(({ checker }) => seen.size < seen.add(checker).size);
}

parentPort?.on("message", (trial: Trial) => parentPort?.postMessage(runTrial(trial)));
