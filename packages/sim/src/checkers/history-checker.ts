/** Building blocks for checks that use only the client history, and therefore also apply to real clusters. */
import type { History } from "../history/history.ts";
import { type MessageHistory, messagesOf } from "../history/messages.ts";
import type { Checker, RunEnd, Violation } from "./checker.ts";
import { Verdicts } from "./violation-list.ts";

/** Checks one property of a complete history. */
export interface HistoryJudge {
  readonly name: string;
  readonly promise: string;
  /** Set if the check draws conclusions from missing deliveries, which is valid only after all queues were drained. */
  readonly onlyWhenDrained?: true;
  judge(history: History, broken: (what: string) => void): void;
}

/** Checks each message independently and returns a description of the violation, if any. */
export interface MessageJudge {
  readonly name: string;
  readonly promise: string;
  judgeMessage(message: MessageHistory): string | undefined;
}

/** Applies a per-message check to every message of a history. */
export function eachMessage(judge: MessageJudge): HistoryJudge {
  return {
    name: judge.name,
    promise: judge.promise,
    judge: (history, broken) => {
      for (const message of messagesOf(history).values()) {
        const what = judge.judgeMessage(message);
        if (what !== undefined) broken(`${message.body}: ${what}`);
      }
    },
  };
}

/** Like `eachMessage`, for properties that move tasks invalidate. It checks nothing if a task may have run. */
export function unlessMoved(judge: MessageJudge): HistoryJudge {
  const each = eachMessage(judge);
  return {
    ...each,
    judge: (history, broken) => {
      if (!mayHaveMoved(history)) each.judge(history, broken);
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
  readonly #judge: HistoryJudge;
  readonly #verdicts: Verdicts;

  constructor(judge: HistoryJudge) {
    this.name = judge.name;
    this.promise = judge.promise;
    this.#judge = judge;
    this.#verdicts = new Verdicts(judge.name, judge.promise);
  }

  get violations(): readonly Violation[] {
    return this.#verdicts.list;
  }

  ended(end: RunEnd): void {
    if (this.#judge.onlyWhenDrained === true && !end.drained) return;
    this.#judge.judge(end.history, (what) => this.#verdicts.broken(what));
  }
}
