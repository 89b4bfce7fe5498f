/**
 * The interface of all checkers. A checker observes a run, keeps its own model of what is allowed, and reports
 * violations of one property. It never modifies what it observes and does not know which faults were injected.
 */
import type { NodeView, Observer } from "../cluster/observer.ts";
import type { History } from "../history/history.ts";

/**
 * The class of a check. A safety check fails if something happened that must never happen. A convergence check fails if
 * work was still unfinished long after all faults had ended. A time bound fails if something took too long.
 */
export type CheckClass = "safety" | "convergence" | "time bound";

/** What a check has observed. One checker can have checks of several classes. */
export interface Evidence {
  readonly what: string;
  /** The default is safety, which is the strictest class. */
  readonly checkClass?: CheckClass;
}

/** A violation of a property, which `promise` states. */
export interface Violation extends Evidence {
  /** The name of the checker, which is also its file name. */
  readonly checker: string;
  readonly promise: string;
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

/** Returns the evidence of a failed convergence check. */
export function unfinished(what: string): Evidence {
  return { what, checkClass: "convergence" };
}

/** Returns the evidence of an exceeded time bound. */
export function tooLate(what: string): Evidence {
  return { what, checkClass: "time bound" };
}

/** Converts a plain text, which describes a safety violation, to evidence. */
export function evidenceOf(observed: string | Evidence): Evidence {
  return typeof observed === "string" ? { what: observed } : observed;
}

/** Describes a violation in one line, which begins with its class. */
export function describeViolation(violation: Violation): string {
  const { checkClass = "safety", promise, checker, what } = violation;
  return `[${checkClass}] ${promise}, found by ${checker}: ${what}`;
}
