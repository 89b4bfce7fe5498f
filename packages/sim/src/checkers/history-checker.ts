/** Building blocks for checks that use only the client history, and therefore also apply to real clusters. */
import type { History } from "../history/history.ts";
import { type MessageHistory, messagesOf } from "../history/messages.ts";
import type { Checker, RunEnd, Violation } from "./checker.ts";
import { ViolationList } from "./violation-list.ts";

/** Checks one property of a complete history. */
export interface HistoryCheck {
  readonly name: string;
  readonly promise: string;
  /** Set if the check draws conclusions from missing deliveries, which is valid only after all queues were drained. */
  readonly onlyWhenDrained?: true;
  check(history: History, report: (what: string) => void): void;
}

/** Checks each message independently and returns a description of the violation, if any. */
export interface MessageCheck {
  readonly name: string;
  readonly promise: string;
  checkMessage(message: MessageHistory): string | undefined;
}

/** Applies a per-message check to every message of a history. */
export function eachMessage(check: MessageCheck): HistoryCheck {
  return {
    name: check.name,
    promise: check.promise,
    check: (history, report) => {
      for (const message of messagesOf(history).values()) {
        const what = check.checkMessage(message);
        if (what !== undefined) report(`${message.body}: ${what}`);
      }
    },
  };
}

/** Like `eachMessage`, for properties that move tasks invalidate. It checks nothing if a task may have run. */
export function unlessMoved(check: MessageCheck): HistoryCheck {
  const each = eachMessage(check);
  return {
    ...each,
    check: (history, report) => {
      if (!mayHaveMoved(history)) each.check(history, report);
    },
  };
}

/** Whether any client requested a move task. */
export function mayHaveMoved(history: History): boolean {
  for (const { invoked } of history.calls()) {
    if (invoked.operation.kind === "start-move") return true;
  }
  return false;
}

/** Adapts a history check to the `Checker` interface by running it at the end of a run. */
export class HistoryChecker implements Checker {
  readonly name: string;
  readonly promise: string;
  readonly #check: HistoryCheck;
  readonly #violations: ViolationList;

  constructor(check: HistoryCheck) {
    this.name = check.name;
    this.promise = check.promise;
    this.#check = check;
    this.#violations = new ViolationList(check.name, check.promise);
  }

  get violations(): readonly Violation[] {
    return this.#violations.list;
  }

  ended(end: RunEnd): void {
    if (this.#check.onlyWhenDrained === true && !end.drained) return;
    this.#check.check(end.history, (what) => this.#violations.report(what));
  }
}
