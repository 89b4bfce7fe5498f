/**
 * Checks that every client response matches the auditor's outcome for the same request id. For example, a receipt
 * reported as stale was stale, a grant is the one in the log, and its body is the one that was sent.
 */
import type { Auditor, Execution } from "../auditor/auditor.ts";
import type { AuditedOutcome } from "../auditor/outcome.ts";
import type { Answer, GrantedMessage, Invoked, Operation } from "../history/event.ts";
import type { Call } from "../history/history.ts";
import type { Checker, RunEnd, Violation } from "./checker.ts";
import { Verdicts } from "./violation-list.ts";

/** The rejections that depend on replicated state: in-flight messages, string attributes and the last purge. */
const CHECKED_REJECTIONS: ReadonlySet<string> = new Set([
  "in-flight-limit",
  "not-as-expected",
  "purged-recently",
]);

/** Compares the responses in the history with the model. */
export class Answers implements Checker {
  readonly name = "answers";
  readonly promise = "client responses match the log";
  readonly #verdicts = new Verdicts(this.name, this.promise);
  readonly #auditor: Auditor;
  /** The executions of FIFO receives, keyed by queue and attempt id. */
  readonly #attempts = new Map<string, Execution[]>();

  constructor(auditor: Auditor) {
    this.#auditor = auditor;
  }

  get violations(): readonly Violation[] {
    return this.#verdicts.list;
  }

  ended(end: RunEnd): void {
    const calls = end.history.calls();
    for (const { invoked } of calls) this.#noteAttempt(invoked);
    for (const call of calls) {
      const what = this.#judge(call);
      if (what !== undefined) this.#verdicts.broken(`call ${call.invoked.call}: ${what}`);
    }
  }

  /** While two calls with the same attempt id are in flight, either may return the grants of the other. */
  #noteAttempt({ operation, requestKey }: Invoked): void {
    if (operation.kind !== "receive" || requestKey === undefined) return;
    const name = attemptOf(operation);
    const executions = this.#auditor.executions.get(requestKey);
    if (name === undefined || executions === undefined) return;
    this.#attempts.set(name, [...(this.#attempts.get(name) ?? []), ...executions]);
  }

  #judge({ invoked, answered }: Call): string | undefined {
    const { requestKey } = invoked;
    if (requestKey === undefined || answered === undefined) return undefined;
    const { answer } = answered;
    const attempt = attemptOf(invoked.operation);
    const own = this.#auditor.executions.get(requestKey) ?? [];
    const executions = attempt === undefined ? own : (this.#attempts.get(attempt) ?? []);
    switch (answer.kind) {
      case "sent":
      case "settled":
      case "done":
      case "task":
        if (executions.some((each) => isSame(each.outcome, answer))) return undefined;
        return `the response was ${describe(answer)}, but the log has ${describeAll(executions)}`;
      case "granted":
        return this.#judgeGrant(answer.messages, executions);
      case "refused":
        // The model knows nothing about requests that were rejected before they reached the log.
        if (!CHECKED_REJECTIONS.has(answer.reason)) return undefined;
        if (executions.some((each) => isRejection(each, answer.reason))) return undefined;
        return `the response was ${describe(answer)}, but the log has ${describeAll(executions)}`;
      case "unknown":
      case "described":
      case "found":
      case "listed":
        return undefined;
    }
  }

  #judgeGrant(
    messages: readonly GrantedMessage[],
    executions: readonly Execution[],
  ): string | undefined {
    const granted = executions.flatMap(({ outcome }) =>
      outcome.kind === "granted" ? outcome.grants : [],
    );
    for (const told of messages) {
      const grant = granted.find((each) => each.token === told.token);
      if (grant === undefined)
        return `${told.body} was granted with token ${told.token}, which is not in the log`;
      const { message } = grant;
      if (message.id !== told.messageId || message.body !== told.body) {
        return `the response has ${told.body} (${told.messageId}) instead of ${message.body} (${message.id})`;
      }
      if (grant.receiveCount !== told.receiveCount) {
        return `${told.body} has receive count ${grant.receiveCount}, but the response says ${told.receiveCount}`;
      }
      if (grant.failure !== (told.failure ?? "")) {
        return `${told.body} has last error "${grant.failure}", but the response says "${told.failure ?? ""}"`;
      }
      if (told.deadline !== undefined && !grant.deadlines.includes(told.deadline)) {
        return `${told.body} is leased until ${grant.deadlines.join(", ")}, but the response says ${told.deadline}`;
      }
      if (told.grantedAt !== undefined && told.grantedAt !== grant.grantedAt) {
        return `${told.body} was granted at ${grant.grantedAt}, but the response says ${told.grantedAt}`;
      }
    }
    return undefined;
  }
}

function attemptOf(operation: Operation): string | undefined {
  if (operation.kind !== "receive" || operation.attempt === undefined) return undefined;
  return `${operation.queue} ${operation.attempt}`;
}

function isSame(outcome: AuditedOutcome, answer: Answer): boolean {
  switch (answer.kind) {
    case "sent":
      return outcome.kind === "sent" && isEqual(outcome.messageIds, answer.messageIds);
    case "settled":
      return outcome.kind === "settled" && isEqual(outcome.results, answer.results);
    case "done":
      return outcome.kind === "done" && outcome.changed === answer.changed;
    case "task":
      return outcome.kind === "task" && outcome.moved === answer.moved;
    case "granted":
    case "refused":
    case "unknown":
    case "described":
    case "found":
    case "listed":
      return false;
  }
}

function isRejection({ outcome }: Execution, reason: string): boolean {
  return outcome.kind === "refused" && outcome.reason === reason;
}

function isEqual<T>(one: readonly T[], other: readonly T[]): boolean {
  return one.length === other.length && one.every((each, i) => each === other[i]);
}

function describe(answer: Answer | AuditedOutcome): string {
  switch (answer.kind) {
    case "sent":
      return `sent as ${answer.messageIds.join(" ")}`;
    case "settled":
      return `settled ${answer.results.join(" ")}`;
    case "done":
      return `done, ${answer.changed ? "changed" : "nothing to do"}`;
    case "task":
      return `a task, moved ${answer.moved}`;
    case "refused":
      return `rejected: ${answer.reason}`;
    case "granted":
    case "unknown":
    case "described":
    case "found":
    case "listed":
      return answer.kind;
  }
}

function describeAll(executions: readonly Execution[]): string {
  if (executions.length === 0) return "no such request";
  return executions.map((each) => `${describe(each.outcome)} at index ${each.index}`).join("; ");
}
