/** Implements `Queue.messages()`: an async iterator that prefetches messages and renews their leases. */

import { KQueueyError, RELAXED_LIMITS } from "@kqueuey/contract";
import { whenAborted } from "./abort-listeners.ts";
import { check } from "./arguments.ts";
import { LeaseKeeper } from "./leases.ts";
import type { DeliveredMessage } from "./message.ts";
import { nothing } from "./nothing.ts";
import { pauseAfterEmpty } from "./poll-pauses.ts";
import { settleWithin } from "./settle-within.ts";
import type { Message, MessagesOptions } from "./types.ts";
import type { WorkerParts } from "./worker.ts";

/** An active iteration, as its queue handle sees it. */
export interface Loop {
  /** Called when the client closes. It releases the prefetched messages and stops receiving. */
  leave(): void;
}

/** Yields messages until the loop exits, the signal is aborted or a poll fails. */
export async function* iterateMessages(
  parts: WorkerParts,
  options: MessagesOptions,
  loops: Set<Loop>,
): AsyncGenerator<Message, void, undefined> {
  const { receiveMessages, receiveWaitMs } = RELAXED_LIMITS;
  const prefetch = check("prefetch", options.prefetch ?? 10, 1, receiveMessages.max);
  const waitMs = check("waitMs", options.waitMs ?? 20_000, receiveWaitMs.min, receiveWaitMs.max);
  const fetcher = new Fetcher(parts, { ...options, prefetch, waitMs });
  loops.add(fetcher);
  try {
    for (;;) {
      const message = await fetcher.next();
      if (message === undefined) return;
      yield message;
      fetcher.passed(message);
    }
  } finally {
    loops.delete(fetcher);
    await fetcher.close();
  }
}

interface FetcherSettings extends MessagesOptions {
  readonly prefetch: number;
  readonly waitMs: number;
}

/** Polls ahead of the loop, holding at most `prefetch` messages that have not been yielded. */
class Fetcher implements Loop {
  readonly #parts: WorkerParts;
  readonly #settings: FetcherSettings;
  readonly #keeper: LeaseKeeper;
  readonly #ends = new AbortController();
  #ahead: DeliveredMessage[] = [];
  #poll: Promise<void> | undefined;
  #error: unknown;
  #closed = false;
  #endSignal: () => void = nothing;

  constructor(parts: WorkerParts, settings: FetcherSettings) {
    this.#parts = parts;
    this.#settings = settings;
    this.#keeper = new LeaseKeeper(parts, nothing);
    if (settings.signal?.aborted === true) this.#onSignal();
    else this.#endSignal = whenAborted(settings.signal, this.#onSignal);
  }

  readonly #onSignal = (): void => {
    this.#closed = true;
    this.#ends.abort();
  };

  /** Returns the next message, or undefined once the signal is aborted. Throws the error of a failed poll. */
  async next(): Promise<DeliveredMessage | undefined> {
    for (;;) {
      if (this.#closed) return undefined;
      const message = this.#takeSafe();
      if (this.#ahead.length <= this.#settings.prefetch / 2 && this.#error === undefined) {
        this.#poll ??= this.#startPoll();
      }
      if (message !== undefined) {
        message.isBegun = true;
        return message;
      }
      if (this.#error !== undefined) throw this.#error;
      await this.#poll;
    }
  }

  /** Stops renewing a message's lease, because the loop has moved on to the next one. */
  passed(message: DeliveredMessage): void {
    this.#keeper.drop(message);
  }

  leave(): void {
    this.#error ??= new KQueueyError("CANCELLED", "the client was closed");
    this.#ends.abort();
    for (const message of this.#ahead) {
      this.#keeper.drop(message);
      const { receipt } = message;
      this.#parts.receipts.add("giveBack", { receipt, ms: 0, settle: nothing });
    }
    this.#ahead = [];
  }

  /** Stops polling and releases the messages that were not yielded. */
  async close(): Promise<void> {
    this.#closed = true;
    this.#endSignal();
    this.#ends.abort();
    await this.#poll;
    this.#keeper.close();
    const entries = this.#ahead.map(({ receipt }) => ({ receipt, ms: 0 }));
    this.#ahead = [];
    if (entries.length === 0) return;
    // If this fails, the messages are redelivered when their leases expire. The loop's own error must not be masked.
    await this.#parts.receipts.all("giveBack", entries, {}).catch(nothing);
  }

  #takeSafe(): DeliveredMessage | undefined {
    for (;;) {
      const message = this.#ahead.shift();
      if (message === undefined || this.#keeper.isSafe(message)) return message;
      this.#keeper.drop(message);
    }
  }

  async #startPoll(): Promise<void> {
    const { prefetch, visibilityTimeoutMs: told, waitMs } = this.#settings;
    const visibilityTimeoutMs = told ?? this.#keeper.firstLeaseMs;
    const { timers, isFifo } = this.#parts;
    const maxMessages = isFifo ? 1 : Math.max(1, prefetch - this.#ahead.length);
    const signal = this.#ends.signal;
    const begunMs = timers.nowMs();
    try {
      const options = { maxMessages, visibilityTimeoutMs, waitMs, signal };
      const messages = await this.#parts.receiver.receive(options);
      this.#ahead.push(...messages);
      this.#keeper.keep(messages, told);
      const pauseMs = pauseAfterEmpty(begunMs, timers.nowMs());
      if (messages.length > 0 || pauseMs <= 0) return;
      await settleWithin(timers, { signal, timeoutMs: pauseMs }, nothing).catch(nothing);
    } catch (error) {
      if (!this.#closed) this.#error ??= error;
    } finally {
      this.#poll = undefined;
    }
  }
}
