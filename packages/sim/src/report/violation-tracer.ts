/** Writes each violation into the trace when it is detected, so that a reader sees the events that preceded it. */
import type { Checker, NodeView, Violation } from "../checkers/checker.ts";
import { VIOLATION_PREFIX } from "./timeline.ts";

/** An observer that polls the other checkers after each step. */
export class ViolationTracer implements Checker {
  readonly name: string = "watch";
  readonly promise: string = "a violation is traced when it occurs";
  readonly violations: readonly Violation[] = [];
  readonly #checkers: readonly Checker[];
  /** Each checker's append-only list of violations, cached to make the poll at every step cheap. */
  readonly #lists: readonly (readonly Violation[])[];
  readonly #log: (node: NodeView["id"], what: string) => void;
  #seen = 0;

  constructor(checkers: readonly Checker[], log: (node: NodeView["id"], what: string) => void) {
    this.#checkers = checkers;
    this.#lists = checkers.map((checker) => checker.violations);
    this.#log = log;
  }

  stepped(node: NodeView): void {
    let found = 0;
    for (const list of this.#lists) found += list.length;
    if (found === this.#seen) return;
    this.#seen = found;
    for (const { name, violations } of this.#checkers) {
      const last = violations.at(-1);
      if (last !== undefined)
        this.#log(node.id, `${VIOLATION_PREFIX}${last.promise} (${name}): ${last.what}`);
    }
  }
}
