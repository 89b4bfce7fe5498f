/**
 * The handling side of a worker. The poller fills a bounded buffer of messages, handlers take messages from it, and the
 * leases of all held messages are renewed. Stopping cancels the polls, releases the messages that no handler has
 * started, and waits for the running handlers.
 *
 *     received -> waiting -> running -> tombstoned (handler returned) or released (handler threw)
 *                     \-> released (worker stopped), dropped (lease lost)
 */

import { KQueueyError } from "@kqueuey/contract";
import { whenAborted } from "./abort-listeners.ts";
import { DeadLetter, type DeadLetters, finalReason } from "./dead-letters.ts";
import { FailedWork } from "./failed-work.ts";
import { FetchAhead, SURPLUS_MS } from "./fetch-ahead.ts";
import { GroupPolls } from "./group-polls.ts";
import { GroupTurns } from "./group-turns.ts";
import type { Leased } from "./lease-batch.ts";
import { type KeeperParts, LeaseKeeper } from "./leases.ts";
import type { DeliveredMessage } from "./message.ts";
import { nothing } from "./nothing.ts";
import { isPromiseLike } from "./promise-like.ts";
import type { Receipts } from "./receipts.ts";
import type { Receiver } from "./receiver.ts";
import { isAbort, Running, RunningHandlers } from "./running.ts";
import { Settlements } from "./settlements.ts";
import type { Handler, Message, Worker, WorkerStats, WorkOptions } from "./types.ts";
import { warn } from "./warning.ts";
import { WorkerPolls } from "./worker-polls.ts";
import { type Settings, settingsOf } from "./worker-settings.ts";

/**
 * How long a redelivered message is held while its earlier handler still runs. An immediate release would bring it
 * straight back.
 */
const HOLD_MS = 1_000;
/** Handlers are aborted this long before the stop timeout, or a tenth of the timeout before it if that is less. */
const ABORT_GRACE_MS = 1_000;
/** Leases shorter than this cannot be renewed reliably. */
const LEASE_MIN_MS = 1_000;
/** How long `stop` waits for a node to confirm the cancellation of the last poll. */
export const LAST_POLL_MS = 1_000;
/** The `lastError` of a message whose handler was interrupted by `stop`. */
const CUT_OFF = "the worker stopped while it worked on this";

/** The collaborators of a worker. */
export interface WorkerParts extends KeeperParts {
  readonly receipts: Receipts;
  readonly receiver: Pick<Receiver, "receive" | "quiet">;
  readonly deadLetters: DeadLetters;
  /** On a FIFO queue, one response may have several messages of a group, which must run in sequence. */
  readonly isFifo: boolean;
  /** Returns a number in [0, 1). */
  random(): number;
  /** Whether the client has been closed, after which every call fails. */
  isClosed(): boolean;
}

/** The implementation of `Worker`. */
export class QueueWorker implements Worker {
  readonly finished: Promise<void>;
  readonly #handler: Handler;
  readonly #settings: Settings;
  readonly #parts: WorkerParts;
  readonly #keeper: LeaseKeeper;
  readonly #polls: WorkerPolls;
  readonly #running = new RunningHandlers();
  /** The running handlers that have lost their lease or timed out. */
  readonly #overdue = new Set<Running>();
  readonly #failedWork: FailedWork;
  readonly #settlements: Settlements;
  /** The messages that can start as soon as a handler is free. */
  #waiting: DeliveredMessage[] = [];
  #losesWaiting = false;
  /** Set for FIFO queues only. */
  readonly #turns: GroupTurns | undefined;
  readonly #groupPolls = new GroupPolls();
  /** The messages that are held back, each with the function that cancels its timer. */
  readonly #heldBack = new Map<DeliveredMessage, () => void>();
  #completed = 0;
  #failed = 0;
  #lost = 0;
  readonly #ahead: FetchAhead;
  #cancelSurplus: (() => void) | undefined;
  /** True during `stop` while the cancelled poll may still deliver messages. */
  #awaitsLastPoll = false;
  #starting = false;
  #stopping = false;
  #stopped = false;
  #cancelAbort: () => void = nothing;
  #cancelEnd: () => void = nothing;
  #endSignal: () => void = nothing;
  #finish: () => void = nothing;

  constructor(handler: Handler, options: WorkOptions, parts: WorkerParts) {
    this.#handler = handler;
    this.#settings = settingsOf(options, parts.random);
    this.#parts = parts;
    this.#turns = parts.isFifo ? new GroupTurns() : undefined;
    const { prefetch, concurrency } = this.#settings;
    this.#ahead = new FetchAhead(prefetch, concurrency, parts.timers.nowMs());
    const { blockedMaxMs, visibilityTimeoutMs } = this.#settings;
    const wishes = { blockedMaxMs, cuts: visibilityTimeoutMs === undefined };
    this.#keeper = new LeaseKeeper(parts, (message, error) => this.#lose(message, error), wishes);
    this.#failedWork = new FailedWork(this.#settings, (error, message) =>
      this.#report(error, message),
    );
    this.#settlements = new Settlements({
      receipts: parts.receipts,
      failed: (error, message) => this.#report(error, message),
      late: (error, message) => {
        this.#lost += 1;
        this.#report(error, message);
      },
      tombstoned: (message, isDeleted) => this.#endTurn(message, isDeleted),
      ended: () => this.#finishIfDone(),
    });
    this.#polls = new WorkerPolls(this.#settings, parts, {
      ahead: this.#ahead,
      turns: this.#turns,
      groupPolls: this.#groupPolls,
      running: () => this.#running.size,
      waiting: () => this.#waiting.length,
      done: () => this.#completed + this.#failed,
      hasLastTry: () => this.#hasLastTry(),
      firstLeaseMs: () => this.#keeper.firstLeaseMs,
      deliver: (messages, asked) => this.#deliver(messages, asked),
      failed: (error) => this.#pollFailed(error),
    });
    this.finished = new Promise((resolve) => {
      this.#finish = resolve;
    });
    const { signal } = this.#settings;
    if (signal?.aborted === true) {
      this.#beginStop();
      return;
    }
    this.#endSignal = whenAborted(signal, () => this.#beginStop());
    this.#polls.fill();
  }

  stats(): WorkerStats {
    return {
      running: this.#running.size,
      waiting: this.#waiting.length + (this.#turns?.behind ?? 0),
      completed: this.#completed,
      failed: this.#failed,
      lost: this.#lost,
    };
  }

  stop(): Promise<void> {
    this.#beginStop();
    return this.finished;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }

  #pollFailed(error: unknown): void {
    if (this.#stopping) this.#finishIfDone();
    else if (this.#parts.isClosed()) {
      this.#report(error, undefined);
      this.#beginStop();
    } else if (this.#polls.pauseAfter(error)) this.#report(error, undefined);
  }

  #deliver(messages: readonly DeliveredMessage[], asked: number): void {
    if (this.#stopping) {
      for (const message of messages) this.#giveBack(message);
      this.#finishIfDone();
      return;
    }
    const nowMs = this.#parts.timers.nowMs();
    // An aborted handler may still be running when its message is redelivered. The two must not run concurrently.
    const overdue = new Set([...this.#overdue].map(({ message }) => message.id));
    // Append all messages first, so that removing one also removes those behind it in its group.
    const turns = this.#turns;
    const firsts = turns && new Set(messages.filter((message) => turns.join(message)));
    if (firsts !== undefined) this.#groupPolls.note(messages.length, firsts.size, asked);
    for (const message of messages) {
      if (message.settled) continue;
      const isOverdue = overdue.size > 0 && overdue.has(message.id);
      const isFirst = firsts === undefined || firsts.has(message);
      if (isOver(message, nowMs)) this.#giveBack(message);
      else if (isFirst && isOverdue) this.#holdBack(message);
      else if (isFirst) this.#waiting.push(message);
      else if (isOverdue || this.#parts.deadLetters.isLastTry(message)) this.#giveBack(message);
    }
    const { concurrency, visibilityTimeoutMs } = this.#settings;
    if (this.#hasLastTry()) {
      const free = Math.max(0, concurrency - this.#running.size);
      for (const message of this.#waiting.splice(free)) this.#giveBack(message);
      this.#giveBackBehind();
    }
    if (turns !== undefined && this.#groupPolls.isSlow) this.#giveBackBehind();
    const kept = messages.filter(({ settled }) => !settled);
    this.#keeper.keep(kept, visibilityTimeoutMs);
    this.#startHandlers();
    this.#watchSurplus();
  }

  /** If the handlers become slower, releases surplus prefetched messages so that other workers can process them. */
  #watchSurplus(): void {
    if (this.#cancelSurplus !== undefined) return;
    if (this.#waiting.length <= this.#ahead.worthKeeping(0)) return;
    const { timers } = this.#parts;
    const before = this.#completed + this.#failed;
    this.#cancelSurplus = timers.schedule(SURPLUS_MS, () => {
      this.#cancelSurplus = undefined;
      const done = this.#completed + this.#failed;
      const surplus = this.#waiting.splice(this.#ahead.worthKeeping(done - before));
      if (surplus.length > 0) this.#ahead.look(done, timers.nowMs());
      for (const message of surplus) this.#giveBack(message);
      this.#watchSurplus();
    });
  }

  /**
   * Releases a message after a short delay, for another worker to take. It is not processed, so the receive is not
   * counted.
   */
  #holdBack(message: DeliveredMessage): void {
    const ms = Math.min(HOLD_MS, message.remainingMs() / 2);
    const end = this.#parts.timers.schedule(ms, () => {
      this.#heldBack.delete(message);
      this.#giveBack(message);
    });
    this.#heldBack.set(message, end);
  }

  /**
   * Whether a held message is on its last attempt. Prefetching then stops, so that a poison message that crashes the
   * process takes few other messages with it.
   */
  #hasLastTry(): boolean {
    const { deadLetters } = this.#parts;
    for (const { message } of this.#running.all) if (deadLetters.isLastTry(message)) return true;
    return this.#waiting.some((message) => deadLetters.isLastTry(message));
  }

  #lose(message: Leased, error: KQueueyError): void {
    this.#lost += 1;
    this.#leaveTurn(message);
    const running = this.#running.of(message);
    if (running !== undefined) {
      this.#overdue.add(running);
      running.abort(error);
      this.#report(error, running.message);
      return;
    }
    if (this.#losesWaiting) return;
    this.#losesWaiting = true;
    // Leases of one batch are usually lost together, so filter the waiting messages once for all of them.
    process.nextTick(() => {
      this.#losesWaiting = false;
      this.#waiting = this.#waiting.filter(({ batch }) => batch !== undefined);
      this.#polls.fill();
    });
  }

  /** FIFO only. If the message was deleted, starts the next one in its group. Otherwise releases those behind it. */
  #endTurn(message: DeliveredMessage, isDeleted: boolean): void {
    if (this.#turns === undefined) return;
    const next = isDeleted ? this.#turns.passed(message) : undefined;
    if (next === undefined) this.#leaveTurn(message);
    else {
      this.#waiting.push(next);
      this.#startHandlers();
    }
    this.#polls.fill();
  }

  #giveBackBehind(): void {
    for (const message of this.#turns?.leaveBehind() ?? []) this.#giveBack(message);
  }

  #leaveTurn(message: Leased): void {
    for (const behind of this.#turns?.leave(message) ?? []) this.#giveBack(behind);
  }

  /** Loops instead of recursing, because synchronous handlers would otherwise overflow the stack. */
  #startHandlers(): void {
    if (this.#starting) return;
    this.#starting = true;
    while (this.#running.size < this.#settings.concurrency) {
      const message = this.#waiting.shift();
      if (message === undefined) break;
      if (this.#keeper.isSafe(message)) this.#startHandler(message);
      else {
        this.#leaveTurn(message);
        if (this.#keeper.drop(message)) this.#lost += 1;
      }
    }
    this.#starting = false;
  }

  #startHandler(message: DeliveredMessage): void {
    const running = new Running(message, this.#keeper, this.#turns && this.#parts.timers.nowMs());
    this.#running.add(running);
    message.isBegun = true;
    if (this.#turns !== undefined) {
      message.whenSettled((isDeleted) => this.#endTurn(message, isDeleted));
    }
    const { handlerTimeoutMs } = this.#settings;
    if (handlerTimeoutMs !== undefined) {
      running.cancelTimeout = this.#parts.timers.schedule(handlerTimeoutMs, () => {
        this.#keeper.drop(message);
        this.#leaveTurn(message);
        const text = `the handler ran longer than ${handlerTimeoutMs} ms`;
        const details = { handlerTimeoutMs, messageId: message.id };
        const error = new KQueueyError("DEADLINE_EXCEEDED", text, { details });
        this.#overdue.add(running);
        this.#failed += 1;
        this.#report(error, message);
        running.abort(error);
      });
    }
    if (this.#settings.invalidData === "dead-letter" && message.misfit !== undefined) {
      this.#handlerThrew(running, message.misfit);
      return;
    }
    let result: Promise<void> | void;
    try {
      result = this.#handler(message, running);
    } catch (error) {
      this.#handlerThrew(running, error);
      return;
    }
    if (isPromiseLike(result)) {
      Promise.resolve(result).then(
        () => this.#handlerReturned(running),
        (error: unknown) => this.#handlerThrew(running, error),
      );
    } else this.#handlerReturned(running);
  }

  #handlerReturned(running: Running): void {
    const { message } = running;
    // A handler that timed out was already counted as failed. Its message is still deleted if the lease has not
    // expired.
    if (running.lost?.code !== "DEADLINE_EXCEEDED") this.#completed += 1;
    if (!message.settled) this.#settlements.tombstone(message, running.lost === undefined);
    this.#handlerEnded(running);
  }

  #handlerThrew(running: Running, error: unknown): void {
    const { message, lost } = running;
    const isCutOff = this.#isCutOff(running, error);
    // An aborted handler either has not failed or has already been reported.
    if (lost === undefined && !isCutOff) {
      this.#failed += 1;
      this.#report(error, message);
    }
    if (isCutOff && !message.settled) this.#release(message, 0, CUT_OFF);
    // A message whose lease is lost may belong to another worker, so it is left to expire.
    else if (!message.settled && lost?.code !== "RECEIPT_STALE") {
      const reason = this.#reasonToBury(message, error);
      if (reason !== undefined) {
        this.#bury(running, reason, error);
        return;
      }
      this.#retry(message, error);
    }
    this.#handlerEnded(running);
  }

  /** Whether the handler ended only because the worker is stopping, so that the message can be retried at once. */
  #isCutOff({ lost }: Running, error: unknown): boolean {
    if (!this.#stopping || (lost !== undefined && lost.code !== "CANCELLED")) return false;
    return isAbort(error, lost ?? this.#settings.signal?.reason);
  }

  /** Returns the reason for dead-lettering the message, or undefined if it should be retried. */
  #reasonToBury(message: DeliveredMessage, error: unknown): string | undefined {
    if (DeadLetter.is(error)) return error.message;
    const { misfit } = message;
    if (this.#settings.invalidData !== "dead-letter" || error !== misfit) return undefined;
    return misfit?.message;
  }

  /** The handler counts as running until the message is settled, so its lease is renewed and `stop` waits for it. */
  #bury(running: Running, reason: string, cause: unknown): void {
    running.cancelTimeout?.();
    const { message } = running;
    this.#parts.deadLetters.prepare(message, reason).then(
      (burial) => {
        if (burial === "final") {
          this.#leaveTurn(message);
          this.#settlements.bury(message, finalReason(reason));
        } else this.#settlements.tombstone(message, running.lost === undefined);
        this.#handlerEnded(running);
      },
      (error: unknown) => {
        this.#report(error, message);
        this.#retry(message, cause);
        this.#handlerEnded(running);
      },
    );
  }

  #handlerEnded(running: Running): void {
    running.cancelTimeout?.();
    this.#keeper.drop(running.message);
    this.#running.delete(running);
    this.#overdue.delete(running);
    if (this.#stopping) {
      this.#finishIfDone();
      return;
    }
    if (this.#turns !== undefined) {
      this.#groupPolls.took(this.#parts.timers.nowMs() - running.begunMs);
      if (this.#groupPolls.isSlow) this.#giveBackBehind();
    }
    this.#startHandlers();
    this.#polls.fill();
  }

  #release(message: DeliveredMessage, delayMs: number, failure?: string): void {
    this.#leaveTurn(message);
    this.#keeper.drop(message);
    this.#settlements.release(message, delayMs, failure);
  }

  #retry(message: DeliveredMessage, error: unknown): void {
    const { delayMs, text } = this.#failedWork.judge(message, error);
    this.#release(message, delayMs, text);
  }

  /** Releases a message that no handler started, without counting the receive. */
  #giveBack(message: DeliveredMessage): void {
    this.#leaveTurn(message);
    this.#keeper.drop(message);
    this.#settlements.giveBack(message);
  }

  #report(error: unknown, message: Message | undefined): void {
    if (this.#stopped) return;
    try {
      this.#settings.onError(error, message);
    } catch (thrown) {
      // An `onError` callback that throws must not stop the worker, so its error becomes a process warning.
      warn(thrown);
    }
  }

  #beginStop(): void {
    if (this.#stopping) return;
    this.#stopping = true;
    this.#endSignal();
    this.#cancelSurplus?.();
    this.#polls.stop();
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const end of this.#heldBack.values()) end();
    for (const message of [...waiting, ...this.#heldBack.keys()]) this.#giveBack(message);
    this.#giveBackBehind();
    this.#heldBack.clear();
    this.#settlements.hurry();
    const { timers, receiver } = this.#parts;
    const { stopTimeoutMs } = this.#settings;
    this.#awaitsLastPoll = true;
    const quiet = (): void => {
      cancelQuiet();
      this.#awaitsLastPoll = false;
      this.#finishIfDone();
    };
    const cancelQuiet = timers.schedule(Math.min(LAST_POLL_MS, stopTimeoutMs), quiet);
    void receiver.quiet().then(quiet);
    const abortMs = stopTimeoutMs - Math.min(ABORT_GRACE_MS, stopTimeoutMs / 10);
    this.#cancelAbort = timers.schedule(abortMs, () => this.#abortRunning());
    // Handlers and calls that outlast the timeout are abandoned, and their leases are no longer renewed.
    this.#cancelEnd = timers.schedule(stopTimeoutMs, () => this.#end());
    this.#finishIfDone();
  }

  #abortRunning(): void {
    const text = `the worker stops, and its ${this.#settings.stopTimeoutMs} ms are nearly over`;
    for (const running of [...this.#running.all])
      running.abort(new KQueueyError("CANCELLED", text));
  }

  #finishIfDone(): void {
    if (!this.#stopping || this.#awaitsLastPoll) return;
    if (this.#running.size === 0 && this.#settlements.open === 0) this.#end();
  }

  #end(): void {
    if (this.#stopped) return;
    this.#stopped = true;
    this.#cancelAbort();
    this.#cancelEnd();
    this.#running.clear();
    this.#keeper.close();
    this.#finish();
  }
}

/**
 * Whether the lease expired while this process was stalled, so that another worker may hold the message. Leases that
 * are too short to renew are exempt.
 */
function isOver({ leaseMs, deadlineMs }: DeliveredMessage, nowMs: number): boolean {
  return leaseMs >= LEASE_MIN_MS && deadlineMs <= nowMs;
}
