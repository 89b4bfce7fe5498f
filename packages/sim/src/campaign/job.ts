/** The messages exchanged with the simulator's worker threads: a job (one plan to run) and its outcome. */
import type { Violation } from "../checkers/checker.ts";
import type { Plan } from "../plan.ts";

/** A request to run one plan. */
export interface Job {
  readonly plan: Plan;
  /** Whether to run the plan a second time and require identical traces. */
  readonly twice: boolean;
  /** Whether to return the trace. */
  readonly trace: boolean;
}

/** The violations and statistics of a job. */
export interface Outcome {
  readonly violations: readonly Violation[];
  /** The features that took effect. */
  readonly features: readonly string[];
  /** The rare situations of topics that occurred. */
  readonly situations: readonly string[];
  readonly acknowledged: number;
  readonly tombstones: number;
  /** The number of faults that were injected. */
  readonly faults: number;
  /** The virtual duration of the first run. `steps` is its number of events. */
  readonly virtualMs: number;
  readonly steps: number;
  /** The real time of all runs of the job, in ms. */
  readonly ms: number;
  /** The number of runs: 1, or 2 with `twice`. */
  readonly runs: number;
  /** Empty unless the job requested it. */
  readonly trace: readonly string[];
}

/** Builds the outcome of a job that threw, hung or crashed its thread. */
export function failedOutcome(violation: Violation, ms: number): Outcome {
  const none = { acknowledged: 0, tombstones: 0, faults: 0, virtualMs: 0, steps: 0 };
  return { ...none, violations: [violation], features: [], situations: [], ms, runs: 1, trace: [] };
}
