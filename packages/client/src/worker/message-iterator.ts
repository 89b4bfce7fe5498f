/** Implements `QueueHandle.messages()`: an async iterator that prefetches messages and renews their leases. */

import { KQueueyError, RELAXED_LIMITS } from "@kqueuey/contract";
import type { Message, MessagesOptions } from "../api/types.ts";
import { whenAborted } from "../async/abort-listeners.ts";
import { noop } from "../async/noop.ts";
import type { DeliveredMessage } from "../consumer/delivered-message.ts";
import { LeaseManager } from "../leases/lease-manager.ts";
import { withDeadline } from "../rpc/with-deadline.ts";
import { checkRange } from "../validation/arguments.ts";
import { pauseAfterEmpty } from "./poll-backoff.ts";
import { PrefetchTuner } from "./prefetch.ts";
import { PrefetchBuffer } from "./prefetch-buffer.ts";
import { flagStopping, type LeaseOwner } from "./stopping-leases.ts";
import type { WorkerDeps } from "./worker.ts";

/** Yields messages until the loop exits, the signal is aborted or a poll fails. */
export async function* iterateMessages(
  deps: WorkerDeps,
  options: MessagesOptions,
): AsyncGenerator<Message, void, undefined> {
  const { receiveMessages, receiveWaitMs } = RELAXED_LIMITS;
  const prefetch = checkRange("prefetch", options.prefetch ?? 10, 1, receiveMessages.max);
  const waitMs = checkRange(
    "waitMs",
    options.waitMs ?? 20_000,
    receiveWaitMs.min,
    receiveWaitMs.max,
  );
  const fetcher = new Fetcher(deps, { ...options, prefetch, waitMs });
  deps.leaseOwners.add(fetcher);
  try {
    for (;;) {
      const message = await fetcher.next();
      if (message === undefined) return;
      yield message;
      fetcher.moveOn(message);
    }
  } finally {
    deps.leaseOwners.delete(fetcher);
    await fetcher.close();
  }
}

interface FetcherSettings extends MessagesOptions {
  readonly prefetch: number;
  readonly waitMs: number;
}

/** Polls ahead of the loop, holding at most `prefetch` messages that have not been yielded. */
class Fetcher implements LeaseOwner {
  readonly #deps: WorkerDeps;
  readonly #settings: FetcherSettings;
  readonly #leases: LeaseManager;
  #abort = new AbortController();
  readonly #prefetched: PrefetchBuffer;
  readonly #tuner: PrefetchTuner;
  /** When the current message was yielded. */
  #yieldedMs = 0;
  #current: DeliveredMessage | undefined;
  #poll: Promise<void> | undefined;
  #error: unknown;
  #closed = false;
  #endSignal: () => void = noop;

  constructor(deps: WorkerDeps, settings: FetcherSettings) {
    this.#deps = deps;
    this.#settings = settings;
    const load = () => ({ running: Number(this.#current?.settled === false), aborted: 0 });
    this.#leases = new LeaseManager(deps, noop, { source: { concurrency: 1, load } });
    const { timers } = deps;
    this.#prefetched = new PrefetchBuffer({
      timers,
      release: (message) => this.#release(message),
      stalled: () => this.#stopPrefetching(),
    });
    this.#tuner = new PrefetchTuner(settings.prefetch, settings.prefetch, timers.nowMs());
    // A loop has a count by default, so it waits for a fast iteration before it prefetches.
    this.#tuner.reset();
    if (settings.signal?.aborted === true) this.#onSignal();
    else this.#endSignal = whenAborted(settings.signal, this.#onSignal);
  }

  readonly #onSignal = (): void => {
    this.#closed = true;
    this.#abort.abort();
  };

  /** Returns the next message, or undefined once the signal is aborted. Throws the error of a failed poll. */
  async next(): Promise<DeliveredMessage | undefined> {
    for (;;) {
      if (this.#closed) return undefined;
      const nowMs = this.#deps.timers.nowMs();
      const message = this.#takeSafe(nowMs);
      const allowance = this.#allowance;
      const needsMore =
        allowance > 0 ? this.#prefetched.length <= allowance / 2 : message === undefined;
      if (needsMore && this.#error === undefined) this.#poll ??= this.#startPoll();
      if (message !== undefined) {
        message.isStarted = true;
        message.startedMs = Math.floor(nowMs);
        this.#current = message;
        this.#yieldedMs = nowMs;
        return message;
      }
      if (this.#error !== undefined) throw this.#error;
      await this.#poll;
    }
  }

  /** Stops renewing a message's lease, because the loop has moved on to the next one. */
  moveOn(message: DeliveredMessage): void {
    this.#current = undefined;
    this.#tuner.recordHandler(this.#yieldedMs, this.#deps.timers.nowMs());
    this.#leases.drop(message);
  }

  shutDown(): void {
    this.#error ??= new KQueueyError("CANCELLED", "the client was closed");
    this.#abort.abort();
    for (const message of this.#prefetched.clear()) this.#release(message);
    if (this.#current?.settled === false && this.#deps.countsInterruptions())
      flagStopping(this.#deps.receipts, this.#current);
  }

  /** Stops polling and releases the messages that were not yielded. */
  async close(): Promise<void> {
    this.#closed = true;
    this.#endSignal();
    this.#abort.abort();
    await this.#poll;
    this.#leases.close();
    const receipts = this.#prefetched.clear().map(({ receipt }) => receipt);
    if (receipts.length === 0) return;
    // If this fails, the messages are redelivered when their leases expire. The loop's own error must not be masked.
    await this.#deps.receipts.all("releaseUnprocessed", receipts, { ms: 0 }, {}).catch(noop);
  }

  get #allowance(): number {
    return this.#tuner.allowance(this.#deps.pacing());
  }

  #stopPrefetching(): void {
    this.#tuner.reset();
    this.#abort.abort();
    this.#abort = new AbortController();
  }

  #release(message: DeliveredMessage): void {
    message.settled = true;
    this.#leases.drop(message);
    const { receipt } = message;
    this.#deps.receipts.add("releaseUnprocessed", { receipt, ms: 0, settle: noop });
  }

  #takeSafe(nowMs: number): DeliveredMessage | undefined {
    for (;;) {
      const message = this.#prefetched.take(nowMs);
      if (message === undefined || this.#leases.isSafe(message, nowMs)) return message;
      if (message.deadlineMs > nowMs) this.#release(message);
      else this.#leases.drop(message);
    }
  }

  async #startPoll(): Promise<void> {
    const { visibilityTimeoutMs: configuredMs, waitMs } = this.#settings;
    const visibilityTimeoutMs = configuredMs ?? this.#leases.firstLeaseMs;
    const { timers, isFifo } = this.#deps;
    const maxMessages = isFifo ? 1 : Math.max(1, this.#allowance - this.#prefetched.length);
    const signal = this.#abort.signal;
    const startedMs = timers.nowMs();
    try {
      const options = { maxMessages, visibilityTimeoutMs, waitMs, signal };
      const messages = await this.#deps.receiver.receive(options);
      const nowMs = timers.nowMs();
      this.#tuner.update(messages.length, nowMs);
      for (const message of messages) this.#prefetched.push(message);
      this.#prefetched.limitWait(messages, nowMs);
      this.#leases.track(messages, configuredMs);
      const pauseMs = pauseAfterEmpty(startedMs, nowMs);
      if (messages.length > 0 || pauseMs <= 0) return;
      await withDeadline(timers, { signal, timeoutMs: pauseMs }, noop).catch(noop);
    } catch (error) {
      if (!signal.aborted) this.#error ??= error;
    } finally {
      this.#poll = undefined;
    }
  }
}
