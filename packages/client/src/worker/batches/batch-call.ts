/** Makes one call of a batch handler, with its signal, timeout and span, and gives a verdict on each message. */

import { setMaxListeners } from "node:events";
import { KQueueyError } from "@kqueuey/contract";
import type { BatchHandler } from "../../api/batch-handler-types.ts";
import type { Timers } from "../../api/transport.ts";
import type { CallerContext } from "../../async/caller-context.ts";
import { runInChildScope } from "../../async/child-scope.ts";
import { noop } from "../../async/noop.ts";
import { Postpone } from "../../failures/postpone.ts";
import { type AbortCause, isUnfinished } from "../../leases/job-ending.ts";
import type { LeaseManager } from "../../leases/lease-manager.ts";
import type { HandlerSpan, Tracing } from "../../tracing/tracing.ts";
import { hasOutputs, unfinishedError } from "../handler-outputs.ts";
import type { HandlerRunner } from "../handler-runner.ts";
import { GRACE_MS } from "../overdue-handlers.ts";
import { BatchMarks } from "./batch-marks.ts";
import type { BatchMember } from "./batch-member.ts";

/** The collaborators of a `BatchCall`. */
export interface BatchCallDeps {
  readonly queue: string;
  readonly timers: Timers;
  readonly context: CallerContext;
  readonly leases: LeaseManager;
  readonly tracing: Tracing | undefined;
  readonly runner: Pick<HandlerRunner, "returnEnd" | "isStopError">;
  /** Tells the worker's `onError` that the work of a call is discarded, even after the worker has stopped. */
  reportDiscarded(error: KQueueyError): void;
  /** Called if the handler ignores its timeout. `ended` resolves if it ever returns or throws. */
  abandoned(ended: Promise<void>): void;
}

/** What a call has shown about one message. An `undecided` message needs another call. */
export type Verdict =
  | { readonly kind: "succeeded"; readonly result: unknown }
  | { readonly kind: "failed"; readonly error: unknown }
  | { readonly kind: "undecided"; readonly error: unknown };

/** One call of a batch handler. */
export class BatchCall {
  readonly members: readonly BatchMember[];
  /** Whether the handler has returned, has thrown or has been abandoned. */
  hasEnded = false;
  /** Set if the handler threw, was abandoned, or may have returned early because of an abort. */
  thrown: { readonly error: unknown } | undefined;
  /** Like `thrown`, but not set if a cancellation, a lost lease or the shutdown had aborted the call. */
  ownError: BatchCall["thrown"];
  timeoutError: KQueueyError | undefined;
  span: HandlerSpan | undefined;
  readonly #deps: BatchCallDeps;
  readonly #marks: BatchMarks;
  readonly #controller = new AbortController();
  #abortCause: AbortCause | undefined;
  #hasTakenSignal = false;
  #cancelTimer: () => void = noop;

  constructor(members: readonly BatchMember[], deps: BatchCallDeps) {
    this.members = members;
    this.#deps = deps;
    // A handler passes the signal to the work for each message, which Node.js would report as a leak.
    setMaxListeners(Number.POSITIVE_INFINITY, this.#controller.signal);
    this.#marks = new BatchMarks(new Map(members.map((member) => [member.message, member])), this);
  }

  get signal(): AbortSignal {
    this.#hasTakenSignal = true;
    // A handler that blocks the event loop has no other way to learn that a lease is lost.
    const { leases, timers } = this.#deps;
    const nowMs = timers.nowMs();
    for (const { message } of this.members)
      if (!leases.isSafe(message, nowMs)) leases.checkLease(message);
    return this.#controller.signal;
  }

  get isAborted(): boolean {
    return this.#controller.signal.aborted;
  }

  /** Resolves when the call has ended, and never rejects. */
  run(handler: BatchHandler, timeoutMs: number | undefined): Promise<void> {
    const startedMs = Math.floor(this.#deps.timers.nowMs());
    for (const member of this.members) {
      member.message.isStarted = true;
      member.message.startedMs = startedMs;
      member.abortCall = this.#abort;
      member.cancelTimeout = this.#cancelTimeout;
    }
    return new Promise((resolve) => {
      const end = (thrown: BatchCall["thrown"]): void => {
        if (this.hasEnded) return;
        this.thrown = thrown;
        if (thrown !== undefined && this.#deps.runner.isStopError(thrown.error))
          for (const member of this.members) member.abortCause ??= "stop";
        else if (!this.isAborted || this.timeoutError !== undefined) this.ownError = thrown;
        // Work that the handler has left running must stop before its messages can be delivered again.
        if (this.#hasFailed) this.#controller.abort(failedCallError());
        this.hasEnded = true;
        if (thrown === undefined)
          for (const member of this.members)
            member.isFinished =
              !member.message.settled && !this.#marks.failures.has(member.message);
        this.#cancelTimer();
        resolve();
      };
      if (timeoutMs !== undefined) {
        this.#limitTime(timeoutMs, () => {
          this.span?.fail(this.timeoutError);
          end({ error: this.timeoutError });
          this.#deps.abandoned(ended);
        });
      }
      const ended = this.#deps.context.run(this.#invoke, handler, undefined).then(
        () => end(this.#judgeReturn()),
        (error: unknown) => end({ error: this.timeoutError ?? error }),
      );
    });
  }

  verdictOf({ message }: BatchMember): Verdict {
    const marked = this.#marks.failures.get(message);
    const failure = this.thrown ?? marked;
    if (failure === undefined)
      return { kind: "succeeded", result: this.#marks.results.get(message) };
    const { error } = failure;
    const isCertain = this.thrown === undefined ? marked?.isCertain : Postpone.is(error);
    if (isCertain || this.members.length === 1) return { kind: "failed", error };
    // A message that the handler has acknowledged or released itself cannot be repeated.
    return message.settled
      ? { kind: "succeeded", result: undefined }
      : { kind: "undecided", error };
  }

  /** Returns the error with which a call that has returned counts as thrown, if it does. */
  #judgeReturn(): BatchCall["thrown"] {
    if (this.#abortCause === undefined) return undefined;
    const call = { abortCause: this.#abortCause, hasTakenSignal: this.#hasTakenSignal };
    const hadOutputs = this.members.some((member) =>
      hasOutputs(member, this.#marks.results.get(member.message)),
    );
    // The call of an abandoned handler has failed already.
    const hasUnfinished = this.hasEnded
      ? hadOutputs
      : this.members.some(({ message }) =>
          isUnfinished(this.#deps.runner.returnEnd, { message, ...call }),
        );
    if (!hasUnfinished) return undefined;
    const { reason } = this.#controller.signal;
    if (!this.hasEnded) this.span?.fail(reason);
    this.#deps.reportDiscarded(unfinishedError(reason, hadOutputs));
    return { error: reason };
  }

  get #hasFailed(): boolean {
    if (this.thrown !== undefined) return true;
    return [...this.#marks.failures.values()].some(({ isCertain }) => !isCertain);
  }

  readonly #invoke = async (handler: BatchHandler): Promise<unknown> => {
    const messages = this.members.map(({ message }) => message);
    const plain = (): unknown => handler(messages, this.#marks);
    const hasChild = messages.some(({ hasParent }) => hasParent);
    const call = hasChild ? (): unknown => runInChildScope(undefined, plain) : plain;
    const { tracing, queue } = this.#deps;
    return tracing === undefined ? call() : tracing.batch(queue, messages, this, call);
  };

  readonly #abort = (reason: KQueueyError, cause: AbortCause): void => {
    if (this.hasEnded) return;
    this.#abortCause ??= cause;
    this.#controller.abort(reason);
  };

  readonly #cancelTimeout = (): void => this.#cancelTimer();

  /** The leases are still renewed after a timeout, because most of the messages are not at fault. */
  #limitTime(handlerTimeoutMs: number, abandon: () => void): void {
    const { timers } = this.#deps;
    this.#cancelTimer = timers.schedule(handlerTimeoutMs, () => {
      const text = `the handler timed out after ${handlerTimeoutMs} ms (handlerTimeoutMs)`;
      const details = { handlerTimeoutMs };
      this.timeoutError = new KQueueyError("DEADLINE_EXCEEDED", text, { details });
      this.#cancelTimer = timers.schedule(GRACE_MS, abandon);
      this.#abort(this.timeoutError, "timeout");
    });
  }
}

function failedCallError(): KQueueyError {
  return new KQueueyError(
    "CANCELLED",
    "the batch has failed, and its messages return to the queue",
  );
}
