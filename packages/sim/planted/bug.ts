/**
 * The definition of a planted bug: a text substitution in the product's source. The bug exists only in a temporary
 * bundle that is built to test the checkers, never in the shipped code.
 */
import type { Plan } from "../src/plan.ts";
import type { ScenarioName } from "./scenario-name.ts";

/** One substitution in one file. `find` must occur exactly once. */
export interface Patch {
  /** The path relative to `packages/`. */
  readonly file: string;
  readonly find: string;
  readonly replace: string;
}

/** A deliberate bug and the checkers that must catch it. */
export interface Bug {
  /** What the code does wrong, in kebab case. */
  readonly name: string;
  /** The property that the bug violates. */
  readonly promise: string;
  readonly patches: readonly Patch[];
  /**
   * The checkers of which at least one must catch the bug, most specific first. Each is a name from `src/checkers`, or
   * `run`, `nemesis` or `scenario` for the checks that those perform themselves, or `assertion`.
   */
  readonly caughtBy: readonly string[];
  /** The search for a new pin gives up after this many seeds. */
  readonly seedsMax: number;
}

/** A bug in the engine, with the run that exposes it. */
export interface PlantedBug extends Bug {
  /** Adjusts the seed's plan so that the bug is triggered. By default the plan is unchanged. */
  readonly plan?: (plan: Plan) => Plan;
  /** A scripted scenario that triggers the bug and replaces the fault phase. */
  readonly scenario?: ScenarioName;
}
