/**
 * A worker: polls fill a bounded hand of messages; handlers take from it; the lease of everything in the hand is kept.
 * Stopping ends the polls, gives back what no handler began, and waits for the handlers that run.
 *
 *   polled -> waiting -> running -> tombstoned (handler returned) or released (handler threw)
 *                 \-> released (stop), dropped (lease lost)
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

/** How long a message is held back whose handler still runs: given back at once, it would come again at once. */
const HOLD_MS = 1_000;
/** Handlers are told to end so long before `stop` ends, or a tenth of its time. */
const ABORT_GRACE_MS = 1_000;
/** Shorter leases can't be kept. */
const LEASE_MIN_MS = 1_000;
/** How long `stop` waits for a node's last word on the poll that it ended. */
export const LAST_POLL_MS = 1_000;
/** What the next worker reads of a handler that was ended so. */
const CUT_OFF = "the worker stopped while it worked on this";

/** What a worker works with. */
export interface WorkerParts extends KeeperParts {
  readonly receipts: Receipts;
  readonly receiver: Pick<Receiver, "receive" | "quiet">;
  readonly deadLetters: DeadLetters;
  /** One answer may have several messages of a group, which are for one after the other. */
  readonly isFifo: boolean;
  /** A number in [0, 1). */
  random(): number;
  /** Whether the client was closed: nothing can be done any more. */
  isClosed(): boolean;
}

/** The one implementation of `Worker`. */
export class QueueWorker implements Worker {
  readonly finished: Promise<void>;
  readonly #handler: Handler;
  readonly #settings: Settings;
  readonly #parts: WorkerParts;
  readonly #keeper: LeaseKeeper;
  readonly #polls: WorkerPolls;
  readonly #running = new RunningHandlers();
  /** Those among them that lost their message. */
  readonly #overdue = new Set<Running>();
  readonly #failedWork: FailedWork;
  readonly #settlements: Settlements;
  /** Those whose turn it is. */
  #waiting: DeliveredMessage[] = [];
  #losesWaiting = false;
  /** Of a FIFO queue. */
  readonly #turns: GroupTurns | undefined;
  readonly #groupPolls = new GroupPolls();
  /** Those that are held back, and what ends that. */
  readonly #heldBack = new Map<DeliveredMessage, () => void>();
  #completed = 0;
  #failed = 0;
  #lost = 0;
  readonly #ahead: FetchAhead;
  #cancelSurplus: (() => void) | undefined;
  /** While it stops: what the last poll was granted may be on its way here. */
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
    // A handler that was told to end may go on with a message that is back by now: it is not run beside itself.
    const overdue = new Set([...this.#overdue].map(({ message }) => message.id));
    // All stand in line before one has to leave it, with those behind.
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

  /** Should the handlers turn out to be slower than they were, others may have what waits for them. */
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

  /** Another worker may have it a little later. Nobody works on it meanwhile, so that is no try. */
  #holdBack(message: DeliveredMessage): void {
    const ms = Math.min(HOLD_MS, message.remainingMs() / 2);
    const end = this.#parts.timers.schedule(ms, () => {
      this.#heldBack.delete(message);
      this.#giveBack(message);
    });
    this.#heldBack.set(message, end);
  }

  /** Then nothing is fetched ahead: should that message end the process, few others go with it. */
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
    // Leases that came together are lost together: one look at all that wait does for them.
    process.nextTick(() => {
      this.#losesWaiting = false;
      this.#waiting = this.#waiting.filter(({ batch }) => batch !== undefined);
      this.#polls.fill();
    });
  }

  /** Of a FIFO queue: once it is deleted the next of its group may begin; else those behind it come again after it. */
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

  /** A loop, not a recursion: handlers that return at once would pile up on the stack. */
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
    // What ran out of time has failed, and was told so. Its work is done all the same if nobody has the message yet.
    if (running.lost?.code !== "DEADLINE_EXCEEDED") this.#completed += 1;
    if (!message.settled) this.#settlements.tombstone(message, running.lost === undefined);
    this.#handlerEnded(running);
  }

  #handlerThrew(running: Running, error: unknown): void {
    const { message, lost } = running;
    const isCutOff = this.#isCutOff(running, error);
    // A handler that ends because it was asked to is no failure, or one that was told already.
    if (lost === undefined && !isCutOff) {
      this.#failed += 1;
      this.#report(error, message);
    }
    if (isCutOff && !message.settled) this.#release(message, 0, CUT_OFF);
    // A message that may be another's by now is left alone; its deadline brings it back.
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

  /** Whether the handler only ended because the worker stops: another may go on at once. */
  #isCutOff({ lost }: Running, error: unknown): boolean {
    if (!this.#stopping || (lost !== undefined && lost.code !== "CANCELLED")) return false;
    return isAbort(error, lost ?? this.#settings.signal?.reason);
  }

  /** Undefined: it is tried again. */
  #reasonToBury(message: DeliveredMessage, error: unknown): string | undefined {
    if (DeadLetter.is(error)) return error.message;
    const { misfit } = message;
    if (this.#settings.invalidData !== "dead-letter" || error !== misfit) return undefined;
    return misfit?.message;
  }

  /** The handler counts as running until the message can go: its lease is kept, and `stop` waits for it. */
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

  /** No handler began it. */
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
      // A reporter that fails must not stop the work; it is told of like any other error nobody takes.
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
    // Handlers and calls that go on regardless are on their own: their leases are kept no longer.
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

/** It came while this process stood still, and may be another's by now. Not for leases too short to be kept. */
function isOver({ leaseMs, deadlineMs }: DeliveredMessage, nowMs: number): boolean {
  return leaseMs >= LEASE_MIN_MS && deadlineMs <= nowMs;
}
