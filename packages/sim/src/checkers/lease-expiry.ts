/**
 * Checks that a message is requeued within a bound after its lease expires. A stable leader must append an entry soon
 * after a deadline; otherwise the expiry would wait for an unrelated entry.
 */

import type { Auditor } from "../auditor/auditor.ts";
import type { Grant } from "../auditor/model.ts";
import { type Checker, type RunEnd, tooLate, unfinished, type Violation } from "./checker.ts";
import { oneLeaderBetween } from "./one-leader-between.ts";
import { ViolationList } from "./violation-list.ts";

/** The bound in ms of cluster time. A leader that has lost its quorum steps down within it. */
const BOUND_MS = 5_000;

/** Reports leases whose expiry was processed late or never. */
export class LeaseExpiry implements Checker {
  readonly name = "lease-expiry";
  readonly promise = "a message is requeued within a bound after its deadline";
  readonly #violations = new ViolationList(this.name, this.promise);
  readonly #auditor: Auditor;

  constructor(auditor: Auditor) {
    this.#auditor = auditor;
  }

  get violations(): readonly Violation[] {
    return this.#violations.list;
  }

  ended(end: RunEnd): void {
    for (const queue of this.#auditor.allQueues.values()) {
      for (const grant of queue.grants) this.#check(grant, end.drained);
    }
  }

  #check(grant: Grant, drained: boolean): void {
    const deadline = grant.deadlines.at(-1) ?? 0;
    const name = `${grant.message.body} with token ${grant.token}`;
    if (grant.end === undefined) {
      if (drained && this.#auditor.now > deadline + BOUND_MS) {
        this.#violations.report(
          unfinished(
            `${name}: the lease expired at ${deadline}, but the message was never requeued`,
          ),
        );
      }
      return;
    }
    const endedAt = grant.endedAt ?? 0;
    if (grant.end !== "deadline" || endedAt <= deadline + BOUND_MS) return;
    if (!oneLeaderBetween(this.#auditor, deadline, endedAt)) return;
    this.#violations.report(
      tooLate(
        `${name}: the lease expired at ${deadline}, but the message was requeued at ${endedAt}`,
      ),
    );
  }
}
