/** What a campaign needs from a simulator. The engine simulator and the stack simulator both implement it. */
import type { Violation } from "../checkers/checker.ts";
import type { BasePlan } from "../plan.ts";
import type { Simplification } from "../shrink/simplifications.ts";

/** The optional parts that the command line requires or excludes. The seed decides the others. */
export type Choices = Readonly<Record<string, boolean | undefined>>;

/** The violations, statistics and trace of one run. */
export interface RunReport {
  readonly violations: readonly Violation[];
  /** The features that took effect. */
  readonly features: readonly string[];
  /** The rare situations that occurred. */
  readonly situations?: readonly string[];
  /** The number of messages whose send the cluster confirmed. */
  readonly acknowledged: number;
  /** The number of messages that consumers deleted. */
  readonly tombstones: number;
  /** The number of faults that were injected. */
  readonly faults: number;
  readonly virtualMs: number;
  /** The number of simulated events. */
  readonly steps: number;
  /** Two runs of the same plan have identical traces. */
  readonly trace: readonly string[];
}

/** Generates, runs and simplifies plans of one type. */
export interface Simulator<P extends BasePlan> {
  /** The help text of each optional part. A part has the flags `--NAME` and `--no-NAME`. */
  readonly parts: Readonly<Record<string, string>>;
  /** Returns an error message if the choices contradict each other. */
  conflictOf?(choices: Choices): string | undefined;
  /** Without `faultyMs`, the seed decides the length of the fault phase. */
  planOfSeed(seed: number, choices: Choices, faultyMs?: number): P;
  /** A value with the fields that every saved plan must have, apart from its faults. */
  readonly sample: object;
  readonly execute: (plan: P) => RunReport | Promise<RunReport>;
  /** The steps of shrinking other than the removal of faults, in the order in which they are tried. */
  readonly simplifications: readonly Simplification<P>[];
  describeSize(plan: P): string;
  /** The features that a large default campaign must reach. */
  readonly features: readonly string[];
  /** Returns the rare situations whose counts a campaign prints. */
  situationsOf?(choices: Choices): readonly string[];
}

/** A simulator as a command-line program. */
export interface Program<P extends BasePlan> extends Simulator<P> {
  /** The name of the npm script. */
  readonly script: string;
  /** The first line of the help text. */
  readonly summary: string;
  /** The module that the worker threads run. It must call `serveJobs`. */
  readonly worker: URL;
  /** The list of the plans that have failed before. */
  readonly regressions: URL;
}
