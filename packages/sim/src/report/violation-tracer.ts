/** Reports each violation when it is detected, so that a reader of the trace sees the events that preceded it. */

import type { Checker, Violation } from "../checkers/checker.ts";
import type { NodeView } from "../cluster/observer.ts";

type Report = (node: NodeView["id"], violation: Violation) => void;

/** An observer that polls the other checkers after each step. */
export class ViolationTracer implements Checker {
  readonly name: string = "watch";
  readonly promise: string = "a violation is traced when it occurs";
  readonly violations: readonly Violation[] = [];
  /** Each checker's append-only list of violations, cached to make the poll at every step cheap. */
  readonly #lists: readonly (readonly Violation[])[];
  readonly #report: Report;
  #seen = 0;

  constructor(checkers: readonly Checker[], report: Report) {
    this.#lists = checkers.map((checker) => checker.violations);
    this.#report = report;
  }

  stepped(node: NodeView): void {
    let found = 0;
    for (const list of this.#lists) found += list.length;
    if (found === this.#seen) return;
    this.#seen = found;
    for (const list of this.#lists) {
      const last = list.at(-1);
      if (last !== undefined) this.#report(node.id, last);
    }
  }
}
