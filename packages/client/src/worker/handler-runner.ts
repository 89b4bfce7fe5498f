/**
 * Calls the handler for a message, enforces its timeout, and carries out the action that job-ending.ts chooses: the
 * message is acknowledged, completed with its outputs, retried, released or dead-lettered.
 */

import { KQueueyError } from "@kqueuey/contract";
import type { Timers } from "../api/transport.ts";
import type { Message } from "../api/types.ts";
import type { CallerContext } from "../async/caller-context.ts";
import { runInChildScope } from "../async/child-scope.ts";
import { isAbort } from "../async/is-abort.ts";
import { noop } from "../async/noop.ts";
import { isPromiseLike } from "../async/promise-like.ts";
import type { DeliveredMessage } from "../consumer/delivered-message.ts";
import type { Receipts } from "../consumer/receipts.ts";
import { Postpone } from "../failures/postpone.ts";
import {
  actionFor,
  type HandlerEnd,
  isRelease,
  isUnfinished,
  type Release,
  requestFor,
} from "../leases/job-ending.ts";
import type { LeaseManager } from "../leases/lease-manager.ts";
import { hasActiveHolder } from "../rpc/call.ts";
import { RETRYABLE_CODES } from "../rpc/running-call.ts";
import type { ActiveHandler } from "./active-handlers.ts";
import { type DeadLetters, deadLetterReason, finalReason } from "./dead-letters.ts";
import type { FailurePolicy } from "./failure-policy.ts";
import {
  discardedOutputsError,
  type HandlerOutputs,
  hasOutputs,
  ineffectiveCompletionError,
  lostOutputsError,
  type SlotControl,
  unfinishedError,
} from "./handler-outputs.ts";
import type { OverdueHandlers } from "./overdue-handlers.ts";
import type { Releaser } from "./releaser.ts";
import type { Retry, Settlements } from "./settlements.ts";
import type { Shutdown } from "./shutdown.ts";
import type { WorkerSettings } from "./worker-settings.ts";

/** The pause before the dead-letter policy is requested again from a cluster that did not answer. */
const DEAD_LETTER_PAUSE_MS = 100;

/** The user's handler, or the wrapper that traces it. */
export type WorkerHandler = (message: Message, running: ActiveHandler) => unknown;

interface HandlerRunnerDeps extends SlotControl<ActiveHandler> {
  readonly timers: Timers;
  readonly receipts: Pick<Receipts, "completions">;
  readonly deadLetters: DeadLetters;
  readonly context: CallerContext;
  readonly leases: LeaseManager;
  readonly outputs: HandlerOutputs;
  readonly overdue: OverdueHandlers;
  readonly failurePolicy: FailurePolicy;
  readonly settlements: Settlements;
  readonly releaser: Releaser;
  readonly shutdown: Pick<Shutdown, "hasBegun" | "hasEnded" | "countsInterruptions">;
  isPaused(): boolean;
  /** Passes an error to the worker's `onError`. */
  report(error: unknown, message: Message): void;
  /** Like `report`, but also after the worker has stopped. It is for work or outputs that the worker discards. */
  reportDiscarded(error: KQueueyError, message: Message): void;
  /** Called once for each handler, when its message needs no further attention. */
  ended(running: ActiveHandler): void;
}

/** Runs the handlers of one worker, and counts how they end. */
export class HandlerRunner {
  completed = 0;
  failed = 0;
  /** The number of `Complete` calls that are pending, or that failed unreported during the shutdown. */
  unconfirmedCompletions = 0;
  /** What a return of the handler shows. */
  readonly returnEnd: Extract<HandlerEnd, "returned" | "finished">;
  readonly #handler: WorkerHandler;
  readonly #settings: WorkerSettings;
  readonly #deps: HandlerRunnerDeps;

  constructor(handler: WorkerHandler, settings: WorkerSettings, deps: HandlerRunnerDeps) {
    this.returnEnd = settings.returnsOnlyWhenDone ? "finished" : "returned";
    this.#handler = handler;
    this.#settings = settings;
    this.#deps = deps;
  }

  /** Calls the handler. `ended` follows when its message needs no further attention. */
  run(running: ActiveHandler): void {
    const { message } = running;
    const { handlerTimeoutMs } = this.#settings;
    if (handlerTimeoutMs !== undefined) {
      running.cancelTimeout = this.#deps.timers.schedule(handlerTimeoutMs, () => {
        this.#deps.leases.drop(message);
        this.#deps.releaser.removeFromGroup(message);
        const text = `the handler timed out after ${handlerTimeoutMs} ms (handlerTimeoutMs)`;
        const details = { handlerTimeoutMs, messageId: message.id };
        const error = new KQueueyError("DEADLINE_EXCEEDED", text, { details });
        this.failed += 1;
        this.#deps.report(error, message);
        running.abort(error, "timeout");
        this.#deps.overdue.timedOut(running);
      });
    }
    if (this.#settings.invalidData === "dead-letter" && message.dataError !== undefined) {
      this.handlerThrew(running, message.dataError);
      return;
    }
    let value: unknown;
    try {
      value = this.#deps.context.run(
        message.hasParent ? this.#callChildHandler : this.#callHandler,
        message,
        running,
      );
    } catch (error) {
      this.discardAndFail(running, error);
      return;
    }
    if (value instanceof Promise) {
      value.then(
        (result: unknown) => this.#onReturn(running, result),
        (error: unknown) => this.discardAndFail(running, error),
      );
    } else this.#onReturn(running, value);
  }

  #onReturn(running: ActiveHandler, value: unknown): void {
    const { message, abortReason } = running;
    if (isUnfinished(this.returnEnd, running)) {
      running.span?.fail(abortReason);
      const error = unfinishedError(abortReason, hasOutputs(running, value));
      running.followUps = undefined;
      this.#deps.reportDiscarded(error, message);
      this.handlerThrew(running, abortReason);
      return;
    }
    // A job that has been released runs again, so its handler may have returned early.
    running.isFinished = !message.settled;
    // The acknowledgement would not reveal that a blocked handler has lost its last attempt, because the job is gone.
    if (message.isLastAttempt === true && !this.#deps.leases.isSafe(message))
      this.#deps.leases.checkLease(message);
    this.handlerSucceeded(running, value);
  }

  /** Returns the message of a handler that ignores its timeout, as if the handler had thrown. */
  abandon(running: ActiveHandler): void {
    const action = actionFor("threw", running, this.#deps.shutdown);
    if (action === "retry") this.#retry(running.message, running.abortReason);
    else if (isRelease(action)) this.#release(running.message, action);
  }

  /** Releases a message for another attempt after `error`. */
  #retry(message: DeliveredMessage, error: unknown, done: () => void = noop): void {
    if (this.#deps.isPaused() && Postpone.is(error) && error.delayMs === 0) {
      this.#deps.releaser.releaseUnprocessed(message);
      done();
    } else
      this.#deps.releaser.release(message, this.#deps.failurePolicy.evaluate(message, error), done);
  }

  #release(message: DeliveredMessage, release: Release): void {
    if (release === "releaseUncounted") this.#deps.releaser.releaseUnprocessed(message);
    else this.#deps.releaser.release(message, requestFor(release, message));
  }

  /** Returns a promise unless the handler is synchronous. A thenable's own code also runs in the handler's context. */
  readonly #callHandler = (message: Message, running: ActiveHandler): unknown => {
    const result = this.#handler(message, running);
    return isPromiseLike(result) ? Promise.resolve(result) : result;
  };

  readonly #callChildHandler = (message: Message, running: ActiveHandler): unknown =>
    runInChildScope(message, () => this.#handler(message, running));

  /** Returns a message that no call has got to the queue without counting the receive, unless it is already settled. */
  skip(running: ActiveHandler): void {
    running.hasEnded = true;
    if (!running.message.settled) this.#deps.releaser.releaseUnprocessed(running.message);
    this.#deps.ended(running);
  }

  /** Returns a message that its call has left undecided, and that this worker must not repeat. */
  withdraw(running: ActiveHandler): void {
    running.hasEnded = true;
    const action = actionFor("undecided", running, this.#deps.shutdown);
    if (isRelease(action)) this.#release(running.message, action);
    this.#deps.ended(running);
  }

  /** Returns a message of a failed batch to the queue. It ends afterwards, so that the next poll can receive it. */
  repeat(running: ActiveHandler, retry: Retry): void {
    running.hasEnded = true;
    const onSettled = (): void => this.#deps.ended(running);
    this.#deps.settlements.release(running.message, { onSettled, ...retry });
  }

  /** Acknowledges the message, together with its outputs. */
  handlerSucceeded(running: ActiveHandler, value: unknown): void {
    const { message } = running;
    running.hasEnded = true;
    if (hasOutputs(running, value)) {
      if (!message.settled) {
        this.#complete(running, value);
        return;
      }
      const isOwnChoice = message.ending === undefined;
      const error = isOwnChoice ? discardedOutputsError(running) : lostOutputsError(message);
      running.span?.fail(error);
      this.#deps.reportDiscarded(error, message);
    }
    // A handler that timed out was already counted as failed. Its message is still deleted if the lease has not
    // expired.
    if (running.abortCause !== "timeout") this.completed += 1;
    if (!message.settled) {
      const isAwaited = message.keepsResult && !message.isResultOptional;
      const endShared = isAwaited ? this.#deps.outputs.share(message) : undefined;
      this.#deps.settlements.tombstone(message, running.abortReason === undefined, endShared);
    }
    this.#deps.ended(running);
  }

  /** The worker tracks the handler until the call ends, so that the lease is renewed and `stop` waits for it. */
  #complete(running: ActiveHandler, value: unknown): void {
    const { message, abortCause } = running;
    running.cancelTimeout?.();
    message.settled = true;
    this.unconfirmedCompletions += 1;
    const completion = this.#deps.outputs.complete(running, value, this.#deps);
    if (this.#deps.shutdown.hasEnded) void this.#deps.receipts.completions.pending.add(completion);
    completion.then(
      (outcome) => {
        this.unconfirmedCompletions -= 1;
        if (abortCause !== "timeout") this.completed += 1;
        if (outcome !== "effective") {
          const error = ineffectiveCompletionError(running, outcome);
          running.span?.fail(error);
          if (abortCause !== undefined) this.#deps.reportDiscarded(error, message);
        }
        this.#deps.settlements.completed(message, outcome, abortCause === undefined);
        this.#deps.ended(running);
      },
      (error: unknown) => {
        message.settled = false;
        running.span?.fail(error);
        const isUnreported = this.#deps.shutdown.hasBegun && running.abortReason !== undefined;
        if (!isUnreported) this.unconfirmedCompletions -= 1;
        this.handlerThrew(running, error);
      },
    );
  }

  /** Whether an error shows that the shutdown has ended a handler, which may also use the worker's own signal. */
  isStopError(error: unknown): boolean {
    return this.#deps.shutdown.hasBegun && isAbort(error, this.#settings.signal?.reason);
  }

  /** Handles the error of a handler that has ended. `onError` may acknowledge the job, which must then send nothing. */
  discardAndFail(running: ActiveHandler, error: unknown): void {
    running.followUps = undefined;
    this.handlerThrew(running, error);
  }

  /** Retries, postpones or dead-letters the message. */
  handlerThrew(running: ActiveHandler, error: unknown): void {
    const { message } = running;
    const { shutdown } = this.#deps;
    running.hasEnded = true;
    running.hasThrown = true;
    if (this.isStopError(error)) running.abortCause ??= "stop";
    const isPostponed = Postpone.is(error);
    // Do not count or report an aborted handler. Either the worker is stopping, or the timeout or lost lease has
    // already been reported.
    if (running.abortCause === undefined && !isPostponed) {
      this.failed += 1;
      this.#deps.report(error, message);
    }
    const action = actionFor(isPostponed ? "postponed" : "threw", running, shutdown);
    if (action === "retry") {
      const reason = deadLetterReason(message, error, this.#settings.invalidData);
      running.cancelTimeout?.();
      if (reason === undefined) this.#retry(message, error, () => this.#deps.ended(running));
      else this.#deadLetter(running, reason, error);
      return;
    }
    if (action === "releaseLapsed") this.#returnLapsed(message, isPostponed ? error.delayMs : 0);
    else if (isRelease(action)) this.#release(message, action);
    this.#deps.ended(running);
  }

  /**
   * Returns a job whose handler was aborted because its lease had lapsed. The cluster accepts a postponement only if
   * the lease is still in force, so the job uses no attempt after an outage, but does if only this worker was cut off.
   */
  #returnLapsed(message: DeliveredMessage, ms: number): void {
    if (
      !message.settled &&
      message.grant?.requiresClaims === true &&
      this.#deps.leases.mayHold(message)
    )
      this.#deps.releaser.release(message, { postpone: true, ms });
  }

  /**
   * Dead-letters the handler's message. The handler counts as running until that is requested, so the lease is still
   * renewed and `stop` waits for it.
   */
  #deadLetter(running: ActiveHandler, reason: string, cause: unknown): void {
    const { message } = running;
    this.#deps.deadLetters.prepare(message, reason).then(
      () => {
        this.#deps.releaser.removeFromGroup(message);
        this.#deps.settlements.deadLetter(message, finalReason(reason));
        this.#deps.ended(running);
      },
      (error: unknown) => {
        if (hasActiveHolder(message) && RETRYABLE_CODES.has(KQueueyError.from(error).code)) {
          running.cancelTimeout = this.#deps.timers.schedule(DEAD_LETTER_PAUSE_MS, () =>
            this.#deadLetter(running, reason, cause),
          );
          return;
        }
        this.#deps.report(error, message);
        this.#retry(message, cause);
        this.#deps.ended(running);
      },
    );
  }
}
