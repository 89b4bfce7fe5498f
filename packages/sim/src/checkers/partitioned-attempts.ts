/**
 * Checks that a retried FIFO receive attempt finds the partition that granted it, whichever node takes the retry.
 * `receive-attempts` checks what that partition then returns.
 */
import type { LeaseEnd } from "../auditor/model.ts";
import type { Completed, Invoked } from "../history/event.ts";
import type { CalmPeriods } from "./calm-periods.ts";
import type { Checker, RunEnd, Violation } from "./checker.ts";
import type { ObservedGroups } from "./observed-groups.ts";
import { ViolationList } from "./violation-list.ts";

/** A worker settles its messages only after its last retry, but these can end a lease before that. */
const ENDED_BY_OTHERS: ReadonlySet<LeaseEnd | undefined> = new Set([
  "purged",
  "deleted",
  "expired",
  "undelivered",
]);
/** Allows for the drift of clocks. */
const MARGIN_MS = 20;

/** A call that was granted messages, and the time until which their leases were certainly in force. */
interface Held {
  readonly call: number;
  readonly partition: number;
  readonly untilMs: number;
}

/** Compares consecutive calls that share an attempt id. */
export class PartitionedAttempts implements Checker {
  readonly name = "partitioned-attempts";
  readonly promise = "a retried receive attempt returns to the partition that granted it";
  readonly #violations = new ViolationList(this.name, this.promise);
  readonly #groups: ObservedGroups;
  readonly #calm: CalmPeriods;

  constructor(groups: ObservedGroups, calm: CalmPeriods) {
    this.#groups = groups;
    this.#calm = calm;
  }

  get violations(): readonly Violation[] {
    return this.#violations.list;
  }

  ended({ history }: RunEnd): void {
    const attempts = new Map<string, Held | undefined>();
    for (const { invoked, completed } of history.calls()) {
      const { operation, call, atMs } = invoked;
      if (operation.kind !== "receive" || operation.attempt === undefined) continue;
      const name = `${operation.queue} ${operation.attempt}`;
      const before = attempts.get(name);
      attempts.set(name, completed && this.#heldBy(invoked, completed, operation.queue));
      if (before === undefined || completed?.partition === undefined) continue;
      if (completed.partition === before.partition || completed.atMs >= before.untilMs) continue;
      // A partition that does not respond is left out.
      if (!this.#calm.covers({ fromMs: atMs, untilMs: completed.atMs })) continue;
      this.#violations.report(
        `${name}: call ${before.call} holds messages of partition ${before.partition}, but call ${call} ` +
          `received from partition ${completed.partition}`,
      );
    }
  }

  #heldBy({ call }: Invoked, completed: Completed, queue: string): Held | undefined {
    const { response, partition, raftGroup, attemptAtMs = 0 } = completed;
    if (response.kind !== "granted" || partition === undefined) return undefined;
    const audit = [...this.#groups.audits].find(([group]) => group === raftGroup)?.[1];
    let untilMs = Number.POSITIVE_INFINITY;
    for (const { token, grantedAt, deadline } of response.messages) {
      if (grantedAt === undefined || deadline === undefined) return undefined;
      if (ENDED_BY_OTHERS.has(audit?.auditor.grantOf(queue, token)?.end)) return undefined;
      untilMs = Math.min(untilMs, attemptAtMs + deadline - grantedAt - MARGIN_MS);
    }
    return { call, partition, untilMs };
  }
}
