/**
 * Checks FIFO receive attempts: a receive that is retried with the same attempt id returns the same messages and
 * receipts, provided that all its leases are still within their visibility timeout and none was extended.
 */

import type { Auditor, Execution } from "../auditor/auditor.ts";
import type { Grant, Queue } from "../auditor/model.ts";
import type { GrantedMessage } from "../history/event.ts";
import type { Call, History } from "../history/history.ts";
import { messagesOf } from "../history/messages.ts";
import type { Checker, RunEnd, Violation } from "./checker.ts";
import { ViolationList } from "./violation-list.ts";

/** One call of an attempt, as recorded in the log and as seen by its client. */
interface AttemptCall {
  readonly call: number;
  readonly index: number;
  readonly grants: readonly Grant[];
  /** Empty if the client received no response. */
  readonly observed: readonly GrantedMessage[];
}

/** Compares consecutive calls that share an attempt id. */
export class ReceiveAttempts implements Checker {
  readonly name = "receive-attempts";
  readonly promise = "a retried receive attempt returns the same messages and receipts";
  readonly #violations = new ViolationList(this.name, this.promise);
  readonly #auditor: Auditor;

  constructor(auditor: Auditor) {
    this.#auditor = auditor;
  }

  get violations(): readonly Violation[] {
    return this.#violations.list;
  }

  ended(end: RunEnd): void {
    const attempts = this.#callsOf(end.history);
    if (attempts.size === 0) return;
    const extended = extendedTokens(end.history);
    for (const [name, calls] of attempts) {
      const ordered = [...calls].sort((a, b) => a.index - b.index);
      for (let i = 1; i < ordered.length; i++) {
        const [before, after] = [ordered[i - 1], ordered[i]];
        if (before === undefined || after === undefined) continue;
        if (!this.#isUntouched(before, after, extended)) continue;
        this.#compare(name, before, after);
      }
    }
  }

  /** Groups the calls by queue, partition and attempt id. */
  #callsOf(history: History): Map<string, AttemptCall[]> {
    const attempts = new Map<string, AttemptCall[]>();
    for (const call of history.calls()) {
      const { operation } = call.invoked;
      if (operation.kind !== "receive" || operation.attempt === undefined) continue;
      for (const queue of this.#auditor.queuesNamed(operation.queue)) {
        const made = this.#attemptCallOf(call, queue);
        if (made === undefined) continue;
        const where = queue.id === queue.publicId ? "" : ` in partition ${queue.id}`;
        const name = `${operation.queue} ${operation.attempt}${where}`;
        attempts.set(name, [...(attempts.get(name) ?? []), made]);
      }
    }
    return attempts;
  }

  #attemptCallOf({ invoked, completed }: Call, queue: Queue): AttemptCall | undefined {
    const executions = this.#auditor.executions.get(invoked.requestKey ?? "") ?? [];
    const execution = executions.find((each) => isGrantOf(queue, each));
    if (execution?.outcome.kind !== "granted") return undefined;
    const isOwn = (completed?.partition ?? queue.id) === queue.id;
    const observed =
      isOwn && completed?.response.kind === "granted" ? completed.response.messages : [];
    const { grants } = execution.outcome;
    return { call: invoked.call, index: execution.index, grants, observed };
  }

  /** Whether every lease of `before` was still active and unchanged when `after` was executed. */
  #isUntouched(before: AttemptCall, after: AttemptCall, extended: ReadonlySet<string>): boolean {
    const now = this.#auditor.at(after.index)?.now ?? 0;
    return before.grants.every(
      (grant) =>
        Math.min(grant.endedAt ?? Number.POSITIVE_INFINITY, graceStartOf(grant)) > now &&
        !extended.has(`${grant.message.queue.name} ${grant.token}`),
    );
  }

  #compare(name: string, before: AttemptCall, after: AttemptCall): void {
    const tokens = new Set(before.grants.map(({ token }) => token));
    const other = after.observed.find(({ token }) => !tokens.has(token));
    if (other === undefined) return;
    const first = before.grants.map(({ message, token }) => `${message.body} with token ${token}`);
    this.#violations.report(
      `${name}: call ${before.call} was granted ${first.join(", ")}, but call ${after.call} ` +
        `returned ${other.body} with token ${other.token}`,
    );
  }
}

/** Returns the end of the visibility timeout if a grace has kept the lease beyond it, and otherwise infinity. */
function graceStartOf({ deadlines, worker }: Grant): number {
  const graces = worker?.graces ?? 0;
  return (graces === 0 ? undefined : deadlines.at(-1 - graces)) ?? Number.POSITIVE_INFINITY;
}

function isGrantOf(queue: Queue, { outcome }: Execution): boolean {
  return outcome.kind === "granted" && outcome.grants[0]?.message.queue === queue;
}

/** Returns the leases that any client extended or tried to extend. */
function extendedTokens(history: History): Set<string> {
  const tokens = new Set<string>();
  for (const { receiptUses } of messagesOf(history).values()) {
    for (const { action, queue, token } of receiptUses) {
      if (action === "extend") tokens.add(`${queue} ${token}`);
    }
  }
  return tokens;
}
