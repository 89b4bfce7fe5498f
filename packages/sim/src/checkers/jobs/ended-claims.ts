/**
 * Checks that no claim outlives its parent. Clients cannot see such a leak, so this checker runs the invariants of the
 * state machine after each entry that ends a parent with claims. It looks at the first replica that applies the entry.
 */
import type { NodeId } from "@kqueuey/base";
import type { QueueMachine } from "@kqueuey/queue";
import type { Entry } from "@kqueuey/raft";
import type { Auditor } from "../../auditor/auditor.ts";
import type { Checker, Violation } from "../checker.ts";
import { ViolationList } from "../violation-list.ts";

/** Observes one Raft group. */
export class EndedClaims implements Checker {
  readonly name = "ended-claims";
  readonly promise = "the claims of a parent are removed when it stops waiting";
  readonly #violations = new ViolationList(this.name, this.promise);
  readonly #auditor: Auditor;
  #index = 0;

  constructor(auditor: Auditor) {
    this.#auditor = auditor;
  }

  get violations(): readonly Violation[] {
    return this.#violations.list;
  }

  applied(_node: { readonly id: NodeId }, { index }: Entry, machine: QueueMachine): void {
    if (index <= this.#index || index !== this.#auditor.index) return;
    this.#index = index;
    const body = this.#parentEndedAt(index);
    const broken = body === undefined ? undefined : machine.checkInvariants();
    if (broken !== undefined)
      this.#violations.report(`after the end of ${body} at index ${index}: ${broken}`);
  }

  #parentEndedAt(index: number): string | undefined {
    for (const { jobs } of this.#auditor.rules.touched) {
      for (const { body, total, sentTotal, end } of jobs.parents.values())
        if (end?.index === index && total > sentTotal) return body;
    }
    return undefined;
  }
}
