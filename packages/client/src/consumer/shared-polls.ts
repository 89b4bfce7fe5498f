/**
 * Combines concurrent long polls for the same queue and visibility timeout into shared receive calls. A shared call
 * requests as many messages as its callers want in total. The messages are distributed in the callers' order, and a
 * caller that gets none keeps waiting until its own wait time ends.
 */

import { RELAXED_LIMITS } from "@kqueuey/contract";
import type { Timers } from "../api/transport.ts";
import type { CallOptions } from "../api/types.ts";
import { reusableAbortController } from "../async/abort-listeners.ts";
import { noop } from "../async/noop.ts";
import { withDeadline } from "../rpc/with-deadline.ts";
import type { DeliveredMessage } from "./delivered-message.ts";

/** The maximum number of calls in flight. Callers that arrive beyond it share the next call. */
const CALLS_MAX = 4;
/** A wait with less than this left counts as ended, because the node's clock may differ slightly from the client's. */
const WAIT_ENDS_MS = 10;

/** What one poll requests. */
export interface PollRequest {
  readonly maxMessages: number;
  readonly waitMs: number;
}

/** The collaborators of `SharedPolls`. */
export interface SharedPollsDeps {
  readonly timers: Timers;
  /** Makes one receive call, which the signal can cancel. */
  receive(request: PollRequest, signal: AbortSignal): Promise<DeliveredMessage[]>;
  /** Releases messages that no caller is waiting for any more. */
  releaseUnprocessed(messages: readonly DeliveredMessage[]): void;
}

interface Waiter {
  readonly maxMessages: number;
  /** The end of the caller's wait, in monotonic milliseconds. */
  readonly endsMs: number;
  readonly resolve: (messages: DeliveredMessage[]) => void;
  readonly reject: (error: unknown) => void;
  isCancelled: boolean;
  /** Cancels the shared call if no other caller is still waiting for it. */
  onCancel: () => void;
}

/** The long polls of one queue with one visibility timeout. */
export class SharedPolls {
  readonly #deps: SharedPollsDeps;
  #waiting: Waiter[] = [];
  #calls = 0;
  /** The controller of an earlier call that was not cancelled. Creating one takes several microseconds. */
  #spareAbort: AbortController | undefined;
  #isStartScheduled = false;
  #cancelExpiry: (() => void) | undefined;

  constructor(deps: SharedPollsDeps) {
    this.#deps = deps;
  }

  /** Resolves to at most `maxMessages` messages, or to none after `waitMs`. Rejects if the shared call fails. */
  poll(request: PollRequest, options: CallOptions): Promise<DeliveredMessage[]> {
    const { timers } = this.#deps;
    let own: Waiter | undefined;
    return withDeadline<DeliveredMessage[]>(
      timers,
      options,
      (resolve, reject) => {
        const endsMs = timers.nowMs() + request.waitMs;
        const { maxMessages } = request;
        own = { maxMessages, endsMs, resolve, reject, isCancelled: false, onCancel: noop };
        this.#waiting.push(own);
        this.#startOnNextTick();
      },
      () => {
        if (own === undefined) return;
        own.isCancelled = true;
        own.onCancel();
      },
    );
  }

  #startOnNextTick(): void {
    if (this.#isStartScheduled) return;
    this.#isStartScheduled = true;
    process.nextTick(() => {
      this.#isStartScheduled = false;
      this.#start();
    });
  }

  #start(): void {
    while (this.#calls < CALLS_MAX) {
      const callers = this.#takeCallers();
      if (callers.length === 0) break;
      this.#call(callers);
    }
    this.#watchExpiry();
  }

  /** Ends the waits of queued callers on time, even if the calls in flight wait longer. */
  #watchExpiry(): void {
    this.#cancelExpiry?.();
    this.#cancelExpiry = undefined;
    if (this.#waiting.length === 0) return;
    const { timers } = this.#deps;
    const endsMs = this.#waiting.reduce(
      (least, each) => Math.min(least, each.endsMs),
      Number.POSITIVE_INFINITY,
    );
    this.#cancelExpiry = timers.schedule(Math.max(1, endsMs - timers.nowMs()), () => {
      const nowMs = timers.nowMs();
      const expired = this.#waiting.filter((waiter) => waiter.endsMs <= nowMs);
      this.#waiting = this.#waiting.filter((waiter) => waiter.endsMs > nowMs);
      for (const waiter of expired) waiter.resolve([]);
      this.#watchExpiry();
    });
  }

  /** Dequeues as many callers as fit into one call. */
  #takeCallers(): Waiter[] {
    const active = this.#waiting.filter((waiter) => !waiter.isCancelled);
    let wanted = 0;
    let count = 0;
    for (const { maxMessages } of active) {
      if (count > 0 && wanted + maxMessages > RELAXED_LIMITS.batchEntries.max) break;
      wanted += maxMessages;
      count += 1;
    }
    this.#waiting = active.slice(count);
    return active.slice(0, count);
  }

  #call(callers: readonly Waiter[]): void {
    const nowMs = this.#deps.timers.nowMs();
    let maxMessages = 0;
    let waitMs = Number.POSITIVE_INFINITY;
    for (const caller of callers) {
      maxMessages += caller.maxMessages;
      waitMs = Math.min(waitMs, Math.max(1, Math.ceil(caller.endsMs - nowMs)));
    }
    const abort = this.#spareAbort ?? reusableAbortController();
    this.#spareAbort = undefined;
    const onCancel = (): void => {
      if (callers.every(({ isCancelled }) => isCancelled)) abort.abort();
    };
    for (const caller of callers) caller.onCancel = onCancel;
    this.#calls += 1;
    this.#deps.receive({ maxMessages, waitMs }, abort.signal).then(
      (messages) => {
        this.#calls -= 1;
        this.#distribute(messages, callers);
        if (!abort.signal.aborted) this.#spareAbort = abort;
        this.#start();
      },
      (error: unknown) => {
        this.#calls -= 1;
        for (const caller of callers) caller.reject(error);
        this.#start();
      },
    );
  }

  #distribute(messages: readonly DeliveredMessage[], callers: readonly Waiter[]): void {
    const left = [...messages];
    const nowMs = this.#deps.timers.nowMs();
    const queue = [...callers, ...this.#waiting];
    this.#waiting = [];
    for (const caller of queue) {
      if (caller.isCancelled) continue;
      caller.onCancel = noop;
      if (left.length > 0) caller.resolve(left.splice(0, caller.maxMessages));
      else if (caller.endsMs - nowMs < WAIT_ENDS_MS) caller.resolve([]);
      else this.#waiting.push(caller);
    }
    if (left.length > 0) this.#deps.releaseUnprocessed(left);
  }
}
