/**
 * Checks that every client response matches the outcome of the same request in the auditor's reference model. For
 * example, a receipt reported as stale really was stale, and a delivered message has the body, fencing token and
 * deadline that the log gives it.
 */
import type { Auditor, Execution } from "../auditor/auditor.ts";
import type { AuditedOutcome } from "../auditor/outcome.ts";
import type {
  ClientResponse,
  GrantedMessage,
  Invoked,
  MessageId,
  Operation,
} from "../history/event.ts";
import type { Call } from "../history/history.ts";
import type { Checker, RunEnd, Violation } from "./checker.ts";
import { ViolationList } from "./violation-list.ts";

/** The rejections that depend on replicated state: in-flight messages, string attributes, purges and generations. */
const CHECKED_REJECTIONS: ReadonlySet<string> = new Set([
  "in-flight-limit",
  "not-as-expected",
  "purged-recently",
  "limit-reached",
]);

/** Compares the responses in the history with the model. */
export class Responses implements Checker {
  readonly name = "responses";
  readonly promise = "client responses match the log";
  readonly #violations = new ViolationList(this.name, this.promise);
  readonly #auditor: Auditor;
  /** The executions of FIFO receives, keyed by queue and attempt id. */
  readonly #attempts = new Map<string, Execution[]>();
  readonly #occupants: ReadonlyMap<MessageId, MessageId>;

  /** By the end of the run, `occupants` must hold the result of `occupantsOfFollowUps`. */
  constructor(auditor: Auditor, occupants: ReadonlyMap<MessageId, MessageId> = new Map()) {
    this.#occupants = occupants;
    this.#auditor = auditor;
  }

  get violations(): readonly Violation[] {
    return this.#violations.list;
  }

  ended(end: RunEnd): void {
    const calls = end.history.calls();
    for (const { invoked } of calls) this.#recordAttempt(invoked);
    for (const call of calls) {
      const what = this.#check(call);
      if (what !== undefined) this.#violations.report(`call ${call.invoked.call}: ${what}`);
    }
  }

  /** While two calls with the same attempt id are in flight, either may return the grants of the other. */
  #recordAttempt({ operation, requestKey }: Invoked): void {
    if (operation.kind !== "receive" || requestKey === undefined) return;
    const name = attemptOf(operation);
    const executions = this.#auditor.executions.get(requestKey);
    if (name === undefined || executions === undefined) return;
    this.#attempts.set(name, [...(this.#attempts.get(name) ?? []), ...executions]);
  }

  #check({ invoked, completed }: Call): string | undefined {
    const { requestKey } = invoked;
    if (requestKey === undefined || completed === undefined) return undefined;
    const { response } = completed;
    const attempt = attemptOf(invoked.operation);
    const own = this.#auditor.executions.get(requestKey) ?? [];
    const executions = attempt === undefined ? own : (this.#attempts.get(attempt) ?? []);
    switch (response.kind) {
      case "sent":
      case "settled":
      case "done":
      case "task":
      case "job":
        if (
          executions.some((each) => isSame(this.#afterDelivery(each.outcome, response), response))
        )
          return undefined;
        return `the response was ${describe(response)}, but the log has ${describeAll(executions)}`;
      case "granted":
        return this.#checkGrant(response.messages, executions);
      case "rejected":
        // The model knows nothing about requests that were rejected before they reached the log.
        if (!CHECKED_REJECTIONS.has(response.reason)) return undefined;
        if (executions.some((each) => isRejection(each, response.reason))) return undefined;
        return `the response was ${describe(response)}, but the log has ${describeAll(executions)}`;
      case "unknown":
      case "described":
      case "found":
      case "listed":
      case "result":
        return undefined;
    }
  }

  /** A leader adds what another group has decided on a message from its outbox, if it learns that in time. */
  #afterDelivery(outcome: AuditedOutcome, response: ClientResponse): AuditedOutcome {
    if (outcome.kind !== "job" || response.kind !== "job") return outcome;
    if (response.result === "slot-conflict" && outcome.departure?.hasCollided)
      return { ...outcome, result: response.result };
    const messageIds = outcome.messageIds.map((id, at) =>
      id === response.messageIds[at] ? id : (this.#occupants.get(id) ?? id),
    );
    return { ...outcome, messageIds };
  }

  #checkGrant(
    messages: readonly GrantedMessage[],
    executions: readonly Execution[],
  ): string | undefined {
    const granted = executions.flatMap(({ outcome }) =>
      outcome.kind === "granted" ? outcome.grants : [],
    );
    for (const observed of messages) {
      const grant = granted.find((each) => each.token === observed.token);
      if (grant === undefined)
        return `${observed.body} was granted with token ${observed.token}, which is not in the log`;
      const { message } = grant;
      if (message.id !== observed.messageId || message.body !== observed.body) {
        return `the response has ${observed.body} (${observed.messageId}) instead of ${message.body} (${message.id})`;
      }
      if (grant.receiveCount !== observed.receiveCount) {
        return `${observed.body} has receive count ${grant.receiveCount}, but the response says ${observed.receiveCount}`;
      }
      const lastAttempt =
        grant.worker && Number(grant.worker.isLastAttempt) + Number(grant.worker.isSuspect);
      // A replayed response reflects the dead-letter policy at the time of the retry.
      const isReplayed = observed.grantedAt === undefined;
      if (
        isReplayed
          ? typeof lastAttempt !== typeof observed.lastAttempt
          : lastAttempt !== observed.lastAttempt
      ) {
        return `${observed.body} has the last-attempt value ${lastAttempt}, but the response says ${observed.lastAttempt}`;
      }
      if (grant.failure !== (observed.failure ?? "")) {
        return `${observed.body} has last error "${grant.failure}", but the response says "${observed.failure ?? ""}"`;
      }
      if (observed.deadline !== undefined && !grant.deadlines.includes(observed.deadline)) {
        return `${observed.body} is leased until ${grant.deadlines.join(", ")}, but the response says ${observed.deadline}`;
      }
      if (observed.grantedAt !== undefined && observed.grantedAt !== grant.grantedAt) {
        return `${observed.body} was granted at ${grant.grantedAt}, but the response says ${observed.grantedAt}`;
      }
    }
    return undefined;
  }
}

function attemptOf(operation: Operation): string | undefined {
  if (operation.kind !== "receive" || operation.attempt === undefined) return undefined;
  return `${operation.queue} ${operation.attempt}`;
}

function isSame(outcome: AuditedOutcome, response: ClientResponse): boolean {
  switch (response.kind) {
    case "sent":
      return outcome.kind === "sent" && isEqual(outcome.messageIds, response.messageIds);
    case "settled":
      return outcome.kind === "settled" && isEqual(outcome.results, response.results);
    case "done":
      return outcome.kind === "done" && outcome.changed === response.changed;
    case "task":
      return outcome.kind === "task" && outcome.moved === response.moved;
    case "job":
      return (
        outcome.kind === "job" &&
        outcome.result === response.result &&
        isEqual(outcome.messageIds, response.messageIds)
      );
    case "result":
    case "granted":
    case "rejected":
    case "unknown":
    case "described":
    case "found":
    case "listed":
      return false;
  }
}

function isRejection({ outcome }: Execution, reason: string): boolean {
  return outcome.kind === "rejected" && outcome.reason === reason;
}

function isEqual<T>(one: readonly T[], other: readonly T[]): boolean {
  return one.length === other.length && one.every((each, i) => each === other[i]);
}

function describe(response: ClientResponse | AuditedOutcome): string {
  switch (response.kind) {
    case "sent":
      return `sent as ${response.messageIds.join(" ")}`;
    case "settled":
      return `settled ${response.results.join(" ")}`;
    case "done":
      return `done, ${response.changed ? "changed" : "nothing to do"}`;
    case "task":
      return `a task, moved ${response.moved}`;
    case "job":
      return [response.result, ...response.messageIds].join(" ");
    case "result":
      return response.status;
    case "rejected":
      return `rejected: ${response.reason}`;
    case "granted":
    case "unknown":
    case "described":
    case "found":
    case "listed":
      return response.kind;
  }
}

function describeAll(executions: readonly Execution[]): string {
  if (executions.length === 0) return "no such request";
  return executions.map((each) => `${describe(each.outcome)} at index ${each.index}`).join("; ");
}
