/**
 * The interface of all checkers. A checker observes a run, keeps its own model of what is allowed, and reports
 * violations of one property. It never modifies what it observes and does not know which faults were injected.
 */
import type { NodeView, Observer } from "../cluster/observer.ts";
import type { History } from "../history/history.ts";

/** A violation of a property. `promise` states the property and `what` describes the evidence. */
export interface Violation {
  /** The name of the checker, which is also its file name. */
  readonly checker: string;
  readonly promise: string;
  readonly what: string;
}

/** The cluster at the end of a run. `drained` is false if it did not finish its work in time after healing. */
export interface RunEnd {
  readonly drained: boolean;
  readonly nodes: readonly NodeView[];
  readonly history: History;
}

/** Checks one property. All hooks are optional, and `violations` is read at the end of the run. */
export interface Checker extends Observer {
  readonly name: string;
  readonly promise: string;
  /** Called at the end of the run. */
  ended?(end: RunEnd): void;
  /** The violations so far. It must be the same append-only array throughout the run. */
  readonly violations: readonly Violation[];
}
