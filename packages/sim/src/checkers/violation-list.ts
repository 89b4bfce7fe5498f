/** Collects the violations of one checker. Only the first few are kept, because more add no information. */
import { type Evidence, evidenceOf, type Violation } from "./checker.ts";

const VIOLATIONS_MAX = 5;

/** A bounded list of violations of one property. */
export class ViolationList {
  readonly #checker: string;
  readonly #promise: string;
  readonly list: Violation[] = [];

  constructor(checker: string, promise: string) {
    this.#checker = checker;
    this.#promise = promise;
  }

  report(observed: string | Evidence): void {
    if (this.list.length === VIOLATIONS_MAX) return;
    this.list.push({ checker: this.#checker, promise: this.#promise, ...evidenceOf(observed) });
  }
}
