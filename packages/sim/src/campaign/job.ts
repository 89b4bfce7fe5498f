/** The messages exchanged with the simulator's worker threads: a job (one plan to run) and its outcome. */
import type { Violation } from "../checkers/checker.ts";
import type { Plan } from "../plan.ts";
import type { RunReport } from "./simulator.ts";

/** A request to run one plan. */
export interface Job<P = Plan> {
  readonly plan: P;
  /** Whether to run the plan a second time and require identical traces. */
  readonly twice: boolean;
  /** Whether to return the trace. */
  readonly trace: boolean;
}

/** The report of a job's first run, and the cost of all its runs. */
export interface Outcome extends Required<RunReport> {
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
