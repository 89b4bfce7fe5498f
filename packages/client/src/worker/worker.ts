/**
 * The handling side of a worker. The poller fills a bounded buffer of messages, handlers take messages from it, and the
 * leases of all held messages are renewed. Stopping cancels the polls, releases the messages that no handler has
 * started, and waits for the running handlers.
 *
 *     received -> waiting -> running -> tombstoned (handler returned) or released (handler threw)
 *                     \-> released (waited too long, worker stopped), dropped (lease lost)
 */

import { KQueueyError } from "@kqueuey/contract";
import type { Message, Worker, WorkerStats, WorkOptions } from "../api/types.ts";
import { whenAborted } from "../async/abort-listeners.ts";
import { CallerContext } from "../async/caller-context.ts";
import { isAbort } from "../async/is-abort.ts";
import { noop } from "../async/noop.ts";
import { isPromiseLike } from "../async/promise-like.ts";
import { offers } from "../compatibility/feature-levels.ts";
import type { DeliveredMessage } from "../consumer/delivered-message.ts";
import type { Leased } from "../consumer/lease-batch.ts";
import type { Receipts } from "../consumer/receipts.ts";
import type { Pacing, Receiver } from "../consumer/receiver.ts";
import { Postpone } from "../failures/postpone.ts";
import { LeaseManager, type LeaseManagerDeps } from "../leases/lease-manager.ts";
import { ActiveHandler, ActiveHandlers } from "./active-handlers.ts";
import { type DeadLetters, deadLetterReason, finalReason } from "./dead-letters.ts";
import { FailurePolicy } from "./failure-policy.ts";
import { GroupPrefetch } from "./group-prefetch.ts";
import { GroupSequencer } from "./group-sequencer.ts";
import {
  discardedOutputsError,
  HandlerOutputs,
  type HandlerOutputsDeps,
  hasOutputs,
  lostOutputsError,
} from "./handler-outputs.ts";
import { OverdueHandlers } from "./overdue-handlers.ts";
import { Poller } from "./poller.ts";
import { PrefetchTuner } from "./prefetch.ts";
import { hasExpired, PrefetchBuffer } from "./prefetch-buffer.ts";
import { type Retry, Settlements } from "./settlements.ts";
import { Shutdown } from "./shutdown.ts";
import { TimeSlice } from "./time-slice.ts";
import { settingsOf, type WorkerSettings } from "./worker-settings.ts";

/**
 * How long a redelivered message is held before it is released, if an earlier handler for the same message is still
 * running. After an immediate release, this worker would receive the message again at once.
 */
const HOLD_MS = 1_000;
/** The release of a message whose handler was interrupted by `stop`. */
const INTERRUPTED: Retry = { ms: 0, failure: "the worker stopped while processing this message" };

/** The collaborators of a worker. */
export interface WorkerDeps extends LeaseManagerDeps, HandlerOutputsDeps {
  readonly queue: string;
  readonly receipts: Receipts;
  readonly receiver: Pick<Receiver, "receive" | "drained">;
  readonly deadLetters: DeadLetters;
  /** On a FIFO queue, one response may have several messages of a group, which must run in sequence. */
  readonly isFifo: boolean;
  /** Returns a number in [0, 1). */
  random(): number;
  pacing(): Pacing;
  /** Whether the client has been closed, after which every call fails. */
  isClosed(): boolean;
}

type RunHandler = (message: Message, running: ActiveHandler) => unknown;

/** The implementation of `Worker`. */
export class QueueWorker implements Worker {
  readonly finished: Promise<void>;
  readonly #handler: RunHandler;
  readonly #outputs: HandlerOutputs;
  readonly #settings: WorkerSettings;
  readonly #deps: WorkerDeps;
  readonly #leases: LeaseManager;
  readonly #poller: Poller;
  readonly #running = new ActiveHandlers();
  readonly #overdue: OverdueHandlers;
  readonly #timeSlice: TimeSlice;
  readonly #context = new CallerContext();
  readonly #failurePolicy: FailurePolicy;
  readonly #settlements: Settlements;
  readonly #waiting: PrefetchBuffer;
  #isPruneScheduled = false;
  /** Set for FIFO queues only. */
  readonly #groups: GroupSequencer | undefined;
  readonly #groupPrefetch = new GroupPrefetch();
  /** The redelivered messages that are waiting for `HOLD_MS` to pass, each with the function that cancels its timer. */
  readonly #heldBack = new Map<DeliveredMessage, () => void>();
  #completed = 0;
  #failed = 0;
  #lost = 0;
  readonly #prefetchTuner: PrefetchTuner;
  readonly #shutdown: Shutdown;
  #starting = false;
  #isPaused = false;
  #endSignal: () => void = noop;
  #finish: () => void = noop;

  constructor(handler: RunHandler, options: WorkOptions, deps: WorkerDeps) {
    this.#handler = handler;
    this.#settings = settingsOf(deps.queue, options, deps.random);
    this.#deps = deps;
    this.#groups = deps.isFifo ? new GroupSequencer() : undefined;
    const { prefetch, concurrency } = this.#settings;
    this.#prefetchTuner = new PrefetchTuner(prefetch, concurrency, deps.timers.nowMs());
    this.#leases = this.#createLeases();
    const report = (error: unknown, message: Message): void => this.#report(error, message);
    this.#outputs = new HandlerOutputs(deps, this.#leases, report);
    this.#overdue = new OverdueHandlers(concurrency, {
      timers: deps.timers,
      isFull: () => this.#occupiedSlots >= concurrency,
      abandoned: (running) => this.#onAbandoned(running),
    });
    this.#timeSlice = new TimeSlice(deps.timers, () => this.#resume());
    this.#failurePolicy = new FailurePolicy(
      this.#settings,
      this.#context,
      report,
      deps.featureLevel,
    );
    this.#settlements = new Settlements({
      receipts: deps.receipts,
      failed: report,
      late: (error, message) => {
        this.#lost += 1;
        this.#report(error, message);
      },
      tombstoned: (message, isDeleted) => this.#advanceGroup(message, isDeleted),
      ended: () => this.#shutdown.endIfIdle(),
    });
    this.#poller = new Poller(this.#settings, deps, {
      prefetchTuner: this.#prefetchTuner,
      groups: this.#groups,
      groupPrefetch: this.#groupPrefetch,
      running: () => this.#occupiedSlots,
      isSuspended: () => this.#isPaused || this.#overdue.isStuck,
      waiting: () => this.#waiting.length,
      hasLastAttempt: () => this.#countUntilLastAttempt() !== undefined,
      firstLeaseMs: () => this.#leases.firstLeaseMs,
      deliver: (messages, requested) => this.#deliver(messages, requested),
      failed: (error) => this.#pollFailed(error),
    });
    this.#waiting = this.#createBuffer();
    this.#shutdown = this.#createShutdown();
    this.finished = new Promise((resolve) => {
      this.#finish = resolve;
    });
    const { signal } = this.#settings;
    if (signal?.aborted === true) {
      this.#beginStop();
      return;
    }
    this.#endSignal = whenAborted(signal, () => this.#beginStop());
    this.#poller.fill();
  }

  stats(): WorkerStats {
    return {
      running: this.#running.size,
      waiting: this.#waiting.length + (this.#groups?.blocked ?? 0),
      completed: this.#completed,
      failed: this.#failed,
      lost: this.#lost,
    };
  }

  stop(): Promise<void> {
    this.#beginStop();
    return this.finished;
  }

  pause(): void {
    this.#isPaused = true;
    this.#poller.stopPrefetching();
    this.#releaseWaiting();
  }

  resume(): void {
    this.#isPaused = false;
    this.#poller.fill();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }

  #createLeases(): LeaseManager {
    return new LeaseManager(this.#deps, (message, error) => this.#onLeaseLost(message, error), {
      blockedMaxMs: this.#settings.blockedMaxMs,
      shortensLeases: this.#settings.visibilityTimeoutMs === undefined,
      usesRetryPolicy: () => this.#failurePolicy.usesRetryPolicy,
      cancellations: {
        isSupported: () => offers(this.#deps.featureLevel(), "cancelRunning"),
        cancelled: (message) => this.#running.cancel(message),
      },
    });
  }

  get #occupiedSlots(): number {
    return this.#running.size - this.#overdue.freedSlots;
  }

  #pollFailed(error: unknown): void {
    if (this.#shutdown.hasBegun) this.#shutdown.endIfIdle();
    else if (this.#deps.isClosed()) {
      this.#report(error, undefined);
      this.#beginStop();
    } else if (this.#poller.pauseAfter(error)) this.#report(error, undefined);
  }

  #deliver(messages: readonly DeliveredMessage[], requested: number): void {
    if (this.#shutdown.hasBegun || this.#isPaused || this.#overdue.isStuck) {
      for (const message of messages) this.#releaseUnprocessed(message);
      this.#shutdown.endIfIdle();
      return;
    }
    const nowMs = this.#deps.timers.nowMs();
    // An aborted handler may still be running when its message is redelivered. A second handler must not start for the
    // same message.
    const overdue = this.#overdue.messageIds();
    // Append all messages to their groups first, so that releasing a message also releases the later messages of its
    // group.
    const groups = this.#groups;
    const heads = groups && new Set(messages.filter((message) => groups.append(message)));
    if (heads !== undefined)
      this.#groupPrefetch.recordResponse(messages.length, heads.size, requested);
    for (const message of messages) {
      if (message.settled) continue;
      const isOverdue = overdue.size > 0 && overdue.has(message.id);
      const isHead = heads === undefined || heads.has(message);
      if (hasExpired(message, nowMs)) this.#releaseUnprocessed(message);
      else if (isHead && isOverdue) this.#holdBack(message);
      else if (isHead) this.#waiting.push(message);
      else if (isOverdue || this.#deps.deadLetters.isLastAttempt(message))
        this.#releaseUnprocessed(message);
    }
    const { concurrency, visibilityTimeoutMs } = this.#settings;
    const free = Math.max(0, concurrency - this.#occupiedSlots);
    // The poll may have been sent before the handlers became slow.
    const isSlow = free === 0 && !this.#prefetchTuner.isActive;
    const untilLast = isSlow ? 0 : this.#countUntilLastAttempt();
    if (untilLast !== undefined) {
      // Releasing the last attempt itself would resume prefetching, which would receive it again at once.
      this.#waiting.releaseBeyond(Math.max(free, untilLast));
      this.#releaseBlocked();
    } else if (this.#groupPrefetch.isSlow) this.#releaseBlocked();
    const kept = messages.filter(({ settled }) => !settled);
    this.#leases.track(kept, visibilityTimeoutMs);
    // Only a blocked event loop can delay messages that all have a free handler. A release would waste their tokens.
    const keepsTokens =
      this.#deps.pacing() === "limited" &&
      this.#waiting.length <= free &&
      (groups?.blocked ?? 0) === 0;
    if (!keepsTokens) this.#waiting.limitWait(kept, nowMs);
    this.#startHandlers();
  }

  #createBuffer(): PrefetchBuffer {
    return new PrefetchBuffer({
      timers: this.#deps.timers,
      blocked: () => this.#groups?.listBlocked() ?? [],
      release: (message) => this.#releaseUnprocessed(message),
      stalled: () => this.#poller.stopPrefetching(),
    });
  }

  /**
   * Releases a message after a short delay, so that another worker can take it. No handler starts for the message, so
   * the receive is not counted.
   */
  #holdBack(message: DeliveredMessage): void {
    const ms = Math.min(HOLD_MS, message.remainingMs() / 2);
    const end = this.#deps.timers.schedule(ms, () => {
      this.#heldBack.delete(message);
      this.#releaseUnprocessed(message);
    });
    this.#heldBack.set(message, end);
  }

  /**
   * Counts the waiting messages up to the first that is on its last attempt: 0 if it runs, and undefined if there is
   * none. Prefetching stops there, so if it crashes the process, few other messages use up an attempt with it.
   */
  #countUntilLastAttempt(): number | undefined {
    const { deadLetters } = this.#deps;
    for (const running of this.#running.all)
      if (!this.#overdue.isAbandoned(running) && deadLetters.isLastAttempt(running.message))
        return 0;
    return this.#waiting.countThrough((message) => deadLetters.isLastAttempt(message));
  }

  #onLeaseLost(message: Leased, error: KQueueyError): void {
    this.#lost += 1;
    this.#removeFromGroup(message);
    const running = this.#running.of(message);
    if (running !== undefined) {
      this.#overdue.lostLease(running);
      running.abort(error);
      this.#report(error, running.message);
      return;
    }
    if (this.#isPruneScheduled) return;
    this.#isPruneScheduled = true;
    // Leases of one batch are usually lost together, so filter the waiting messages once for all of them.
    process.nextTick(() => {
      this.#isPruneScheduled = false;
      this.#waiting.remove(({ batch }) => batch === undefined);
      this.#poller.fill();
    });
  }

  /**
   * FIFO queues only. If the message was deleted, starts the next message of its group. Otherwise releases the later
   * messages of the group.
   */
  #advanceGroup(message: DeliveredMessage, isDeleted: boolean): void {
    if (this.#groups === undefined) return;
    const next = isDeleted ? this.#groups.advanceGroup(message) : undefined;
    if (next === undefined) this.#removeFromGroup(message);
    else {
      this.#waiting.push(next);
      this.#startHandlers();
    }
    this.#poller.fill();
  }

  #releaseBlocked(): void {
    for (const message of this.#groups?.removeBlocked() ?? []) this.#releaseUnprocessed(message);
  }

  #removeFromGroup(message: Leased): void {
    for (const blocked of this.#groups?.remove(message) ?? []) this.#releaseUnprocessed(blocked);
  }

  /**
   * Starts handlers for waiting messages, up to the concurrency limit. This loops and does not recurse, because
   * synchronous handlers would otherwise overflow the stack.
   */
  #startHandlers(): void {
    if (this.#starting) return;
    this.#starting = true;
    const { concurrency } = this.#settings;
    while (this.#occupiedSlots < concurrency && this.#waiting.length > 0) {
      const nowMs = this.#deps.timers.nowMs();
      if (!this.#timeSlice.hasTimeLeft(nowMs)) {
        // The next handler may block for longer than the leases of the finished messages last.
        this.#deps.receipts.flush();
        break;
      }
      const message = this.#waiting.take(nowMs);
      if (message === undefined) break;
      if (this.#leases.isSafe(message, nowMs)) this.#startHandler(message, nowMs);
      else {
        this.#removeFromGroup(message);
        if (this.#leases.drop(message)) this.#lost += 1;
      }
    }
    this.#starting = false;
    this.#overdue.reclaimSlots();
  }

  #resume(): void {
    this.#startHandlers();
    this.#poller.fill();
  }

  #onAbandoned({ message, abortReason }: ActiveHandler): void {
    if (!message.settled && abortReason?.code !== "RECEIPT_STALE")
      this.#retry(message, abortReason);
    if (this.#overdue.isStuck) {
      this.#releaseWaiting();
      this.#report(this.#overdue.stuckError(), undefined);
    } else this.#resume();
  }

  #startHandler(message: DeliveredMessage, nowMs: number): void {
    const running = new ActiveHandler(message, this.#leases, this.#outputs, nowMs);
    this.#running.add(running);
    message.isStarted = true;
    if (this.#groups !== undefined) {
      message.whenSettled((isDeleted) => this.#advanceGroup(message, isDeleted));
    }
    const { handlerTimeoutMs } = this.#settings;
    if (handlerTimeoutMs !== undefined) {
      running.cancelTimeout = this.#deps.timers.schedule(handlerTimeoutMs, () => {
        this.#leases.drop(message);
        this.#removeFromGroup(message);
        const text = `the handler timed out after ${handlerTimeoutMs} ms (handlerTimeoutMs)`;
        const details = { handlerTimeoutMs, messageId: message.id };
        const error = new KQueueyError("DEADLINE_EXCEEDED", text, { details });
        this.#failed += 1;
        this.#report(error, message);
        running.abort(error);
        this.#overdue.timedOut(running);
      });
    }
    if (this.#settings.invalidData === "dead-letter" && message.dataError !== undefined) {
      this.#handlerThrew(running, message.dataError);
      return;
    }
    let value: unknown;
    try {
      value = this.#context.run(this.#callHandler, message, running);
    } catch (error) {
      this.#handlerThrew(running, error);
      return;
    }
    if (value instanceof Promise) {
      value.then(
        (result: unknown) => this.#handlerReturned(running, result),
        (error: unknown) => this.#handlerThrew(running, error),
      );
    } else this.#handlerReturned(running, value);
  }

  /** Returns a promise unless the handler is synchronous. A thenable's own code also runs in the handler's context. */
  readonly #callHandler = (message: Message, running: ActiveHandler): unknown => {
    const result = this.#handler(message, running);
    return isPromiseLike(result) ? Promise.resolve(result) : result;
  };

  #handlerReturned(running: ActiveHandler, value: unknown): void {
    const { message } = running;
    running.hasEnded = true;
    if (hasOutputs(running, value)) {
      if (!message.settled) {
        this.#complete(running, value);
        return;
      }
      const error = discardedOutputsError(message);
      running.span?.fail(error);
      if (running.abortReason === undefined) this.#report(error, message);
    }
    // A handler that timed out was already counted as failed. Its message is still deleted if the lease has not
    // expired.
    if (running.abortReason?.code !== "DEADLINE_EXCEEDED") this.#completed += 1;
    if (!message.settled) this.#settlements.tombstone(message, running.abortReason === undefined);
    this.#handlerEnded(running);
  }

  /** The handler counts as running until the call ends, so that the lease is renewed and `stop` waits for it. */
  #complete(running: ActiveHandler, value: unknown): void {
    const { message, abortReason } = running;
    running.cancelTimeout?.();
    message.settled = true;
    this.#outputs.complete(running, value).then(
      (outcome) => {
        if (abortReason?.code !== "DEADLINE_EXCEEDED") this.#completed += 1;
        if (outcome !== "effective") running.span?.fail(lostOutputsError(message));
        this.#settlements.completed(message, outcome, abortReason === undefined);
        this.#handlerEnded(running);
      },
      (error: unknown) => {
        message.settled = false;
        running.span?.fail(error);
        this.#handlerThrew(running, error);
      },
    );
  }

  #handlerThrew(running: ActiveHandler, error: unknown): void {
    const { message, abortReason } = running;
    running.hasEnded = true;
    const isInterrupted = this.#isInterrupted(running, error);
    const isPostponed = Postpone.is(error);
    // Do not count or report an aborted handler. Either the worker is stopping, or the timeout or lost lease has
    // already been reported.
    if (abortReason === undefined && !isInterrupted && !isPostponed) {
      this.#failed += 1;
      this.#report(error, message);
    }
    // A message whose lease is lost may already belong to another worker, so it is not released.
    if (!message.settled && abortReason?.code !== "RECEIPT_STALE") {
      const reason = deadLetterReason(message, error, this.#settings.invalidData);
      if (!isInterrupted || isPostponed) {
        running.cancelTimeout?.();
        if (reason === undefined) this.#retry(message, error, () => this.#handlerEnded(running));
        else this.#deadLetter(running, reason, error);
        return;
      }
      // The attempt counts, unless that could dead-letter the message.
      if (this.#shutdown.hasBegun && message.isLastAttempt === false)
        this.#release(message, INTERRUPTED);
      else this.#releaseUnprocessed(message);
    }
    this.#handlerEnded(running);
  }

  /** Whether a shutdown or cancellation ended the handler. Libraries wrap abort errors, so any error qualifies. */
  #isInterrupted({ abortReason }: ActiveHandler, error: unknown): boolean {
    if (abortReason !== undefined) return abortReason.code === "CANCELLED";
    return this.#shutdown.hasBegun && isAbort(error, this.#settings.signal?.reason);
  }

  /**
   * Dead-letters the handler's message. The handler counts as running until that is requested, so the lease is still
   * renewed and `stop` waits for it.
   */
  #deadLetter(running: ActiveHandler, reason: string, cause: unknown): void {
    const { message } = running;
    this.#deps.deadLetters.prepare(message, reason).then(
      (method) => {
        if (method === "final") {
          this.#removeFromGroup(message);
          this.#settlements.deadLetter(message, finalReason(reason));
        } else this.#settlements.tombstone(message, running.abortReason === undefined);
        this.#handlerEnded(running);
      },
      (error: unknown) => {
        this.#report(error, message);
        this.#retry(message, cause);
        this.#handlerEnded(running);
      },
    );
  }

  #handlerEnded(running: ActiveHandler): void {
    running.span?.end();
    running.cancelTimeout?.();
    this.#leases.drop(running.message);
    this.#running.delete(running);
    this.#overdue.delete(running);
    if (this.#shutdown.hasBegun) {
      this.#shutdown.endIfIdle();
      return;
    }
    const nowMs = this.#deps.timers.nowMs();
    this.#prefetchTuner.recordHandler(running.startedMs, nowMs);
    if (this.#groups !== undefined) {
      this.#groupPrefetch.recordDuration(nowMs - running.startedMs);
      if (this.#groupPrefetch.isSlow) this.#releaseBlocked();
    }
    this.#resume();
  }

  /** Calls `done` at once, or when a hold is in force, because an earlier poll could get a message of its group. */
  #release(message: DeliveredMessage, retry: Retry, done = noop): void {
    this.#removeFromGroup(message);
    this.#leases.drop(message);
    if (retry.holdGroupMs === undefined) {
      this.#settlements.release(message, retry);
      done();
      return;
    }
    // The group's prefetched messages must not start either. Releasing them before the hold would redeliver them.
    const held = this.#waiting.remove(({ groupId }) => groupId === message.groupId);
    this.#settlements.release(message, {
      onSettled: () => {
        for (const other of held) this.#releaseUnprocessed(other);
        done();
      },
      ...retry,
    });
  }

  #retry(message: DeliveredMessage, error: unknown, done = noop): void {
    if (this.#isPaused && Postpone.is(error) && error.delayMs === 0) {
      this.#releaseUnprocessed(message);
      done();
    } else this.#release(message, this.#failurePolicy.evaluate(message, error), done);
  }

  /** Releases a message that no handler started, or whose handler was interrupted, without counting the receive. */
  #releaseUnprocessed(message: DeliveredMessage): void {
    this.#removeFromGroup(message);
    this.#leases.drop(message);
    this.#settlements.releaseUnprocessed(message);
  }

  #report(error: unknown, message: Message | undefined): void {
    if (this.#shutdown.hasEnded) return;
    this.#context.run(this.#settings.onError, error, message);
  }

  /** Releases every message that no handler has started. */
  #releaseWaiting(): void {
    const waiting = this.#waiting.clear();
    for (const end of this.#heldBack.values()) end();
    for (const message of [...waiting, ...this.#heldBack.keys()]) this.#releaseUnprocessed(message);
    this.#releaseBlocked();
    this.#heldBack.clear();
  }

  #beginStop(): void {
    if (this.#shutdown.hasBegun) return;
    this.#endSignal();
    this.#poller.stop();
    this.#shutdown.begin(this.#settings.stopTimeoutMs);
    this.#releaseWaiting();
    this.#settlements.flush();
  }

  #createShutdown(): Shutdown {
    return new Shutdown({
      timers: this.#deps.timers,
      drained: () => this.#deps.receiver.drained(),
      isIdle: () => this.#running.size === 0 && this.#settlements.pending === 0,
      abortHandlers: (reason) => {
        for (const running of [...this.#running.all]) running.abort(reason);
      },
      giveUpOnHandlers: () => this.#postponeLastAttempts(),
      ended: () => this.#end(),
    });
  }

  /**
   * The leases of handlers that outlast the shutdown are left to expire, unless that would dead-letter the message. It
   * is then postponed for the rest of its lease, because its handler is still running.
   */
  #postponeLastAttempts(): void {
    for (const { message, abortReason } of this.#running.all) {
      if (abortReason?.code === "CANCELLED" && message.isLastAttempt === true && !message.settled)
        this.#release(message, { postpone: true, ms: message.remainingMs() });
    }
  }

  #end(): void {
    if (this.#settlements.pending > 0 || this.#running.size > 0) this.#deps.receipts.limitDrain();
    // The timers of handlers that are still running would keep the process alive.
    for (const running of this.#running.all) running.cancelTimeout?.();
    this.#running.clear();
    this.#leases.close();
    this.#finish();
  }
}
