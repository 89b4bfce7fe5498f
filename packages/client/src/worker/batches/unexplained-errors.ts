/**
 * Reports the error of a failed call, unless one of its messages soon fails and is reported itself. Without this, a
 * handler that fails for every large batch would go unnoticed.
 */

import type { Timers } from "../../api/transport.ts";
import type { DeliveredMessage } from "../../consumer/delivered-message.ts";

/** How long an error waits for the outcomes of its messages, which may be delayed or go to other workers. */
const WAIT_MS = 10_000;

/** The collaborators of `UnexplainedErrors`. */
export interface UnexplainedErrorsDeps {
  readonly timers: Timers;
  /** Passes an error that belongs to no message to the worker's `onError`. */
  report(error: unknown): void;
}

interface FailedCall {
  readonly error: unknown;
  /** The ids of the messages that have no outcome yet. */
  readonly ids: Set<string>;
  readonly cancelWait: () => void;
}

/** The errors that one worker has yet to report. */
export class UnexplainedErrors {
  readonly #deps: UnexplainedErrorsDeps;
  readonly #byMessageId = new Map<string, FailedCall>();

  constructor(deps: UnexplainedErrorsDeps) {
    this.#deps = deps;
  }

  /** Records a failed call, unless it repeats messages of one that is already recorded. */
  add(error: unknown, messages: readonly DeliveredMessage[]): void {
    const ids = messages.map(({ id }) => id);
    if (ids.some((id) => this.#byMessageId.has(id))) return;
    const cancelWait = this.#deps.timers.schedule(WAIT_MS, () => this.#report(call));
    const call: FailedCall = { error, ids: new Set(ids), cancelWait };
    for (const id of ids) this.#byMessageId.set(id, call);
    if (ids.length === 0) this.#report(call);
  }

  recordOutcome(message: DeliveredMessage, hasFailed: boolean): void {
    const call = this.#byMessageId.size > 0 ? this.#byMessageId.get(message.id) : undefined;
    if (call === undefined) return;
    this.#byMessageId.delete(message.id);
    call.ids.delete(message.id);
    if (hasFailed) this.#forget(call);
    else if (call.ids.size === 0) this.#report(call);
  }

  /** Reports all errors now, because the worker has stopped receiving. */
  flush(): void {
    for (const call of this.#byMessageId.values()) this.#report(call);
  }

  #report(call: FailedCall): void {
    this.#forget(call);
    this.#deps.report(call.error);
  }

  #forget({ ids, cancelWait }: FailedCall): void {
    cancelWait();
    for (const id of ids) this.#byMessageId.delete(id);
  }
}
