/**
 * The messages exchanged with the worker thread that tests a planted bug: a trial (one simulation run) and its result.
 */
import type { Violation } from "../src/checkers/checker.ts";
import type { Plan } from "../src/plan.ts";
import type { ScenarioName } from "./scenario-name.ts";

/** A plan to run, with an optional scripted scenario. */
export interface Trial {
  readonly plan: Plan;
  readonly scenario: ScenarioName | undefined;
  /** The run is aborted as soon as this checker reports a violation. */
  readonly stopsAt?: string | undefined;
}

/** The result of a trial. */
export interface Verdict {
  /** The first violation of each checker. Empty if the trial passed. */
  readonly violations: readonly Violation[];
}
