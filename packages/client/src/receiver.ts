/**
 * Receives messages from one queue. Compatible long polls share one call. Messages that arrive after their caller has
 * cancelled are released without counting the receive.
 */
import {
  decodeReceiveResponse,
  encodeReceiveRequest,
  isFifoQueueName,
  METHOD,
  RELAXED_LIMITS,
} from "@kqueuey/contract";
import type { Caller } from "./caller.ts";
import { DeliveredMessage, type MessageHome } from "./message.ts";
import { unpackMessages } from "./packed-message.ts";
import type { RequestIds } from "./request-ids.ts";
import { SharedPolls } from "./shared-polls.ts";
import type { ReceiveOptions } from "./types.ts";

/** How much longer than its wait time a receive may take before it times out. */
const TRANSIT_MS = 10_000;
/** The maximum number of distinct visibility timeouts for which polls are shared. */
const TERMS_MAX = 16;

/** Implements `receive` for one queue. */
export class Receiver {
  readonly #home: MessageHome;
  readonly #caller: Caller;
  readonly #ids: RequestIds;
  /** Shared polls by visibility timeout. The key undefined stands for the queue's default. */
  readonly #shared = new Map<number | undefined, SharedPolls>();

  /** The number of cancelled calls that may still get a response, plus the messages that are being released. */
  #late = 0;
  #whenQuiet: (() => void)[] = [];

  constructor(home: MessageHome, caller: Caller, ids: RequestIds) {
    this.#home = home;
    this.#caller = caller;
    this.#ids = ids;
  }

  /** `isUnshared` forces a separate call, for a worker that wants several concurrent polls. */
  receive(options: ReceiveOptions, isApart = false): Promise<DeliveredMessage[]> {
    if (isApart) return this.#receive(options);
    const { maxMessages = 1, waitMs = 0, maxBytes, attemptId, visibilityTimeoutMs } = options;
    // FIFO receives are never shared, because one response could give messages of the same group to two callers.
    const isPlain = maxBytes === undefined && attemptId === undefined;
    if (!isPlain || isFifoQueueName(this.#home.queue)) return this.#receive(options);
    if (!isShareable(maxMessages, 1, RELAXED_LIMITS.batchEntries.max / 10)) {
      return this.#receive(options);
    }
    if (!isShareable(waitMs, 1, RELAXED_LIMITS.receiveWaitMs.max)) return this.#receive(options);
    const { signal, timeoutMs } = options;
    return this.#sharedWith(visibilityTimeoutMs).poll(
      { maxMessages, waitMs },
      { signal, timeoutMs },
    );
  }

  get isQuiet(): boolean {
    return this.#late === 0;
  }

  /** Resolves when all cancelled calls have ended and any messages that they received have been released. */
  quiet(): Promise<void> {
    if (this.#late === 0) return Promise.resolve();
    return new Promise((resolve) => this.#whenQuiet.push(resolve));
  }

  #sharedWith(visibilityTimeoutMs: number | undefined): SharedPolls {
    let shared = this.#shared.get(visibilityTimeoutMs);
    if (shared === undefined) {
      // A program that keeps using new timeouts gains nothing from this cache.
      if (this.#shared.size >= TERMS_MAX) this.#shared.clear();
      shared = new SharedPolls({
        timers: this.#home.timers,
        receive: (terms, signal) => this.#receive({ visibilityTimeoutMs, signal, ...terms }),
        giveBack: (messages) => this.#giveBack(messages),
      });
      this.#shared.set(visibilityTimeoutMs, shared);
    }
    return shared;
  }

  #receive(options: ReceiveOptions): Promise<DeliveredMessage[]> {
    const { queue, timers } = this.#home;
    const { visibilityTimeoutMs, waitMs, maxBytes, attemptId, signal } = options;
    const waits = waitMs !== 0;
    const endsMs = timers.nowMs() + (waitMs ?? 0);
    // Recomputed for each attempt. It stays at least 1 ms, because 0 would turn a long poll into a short poll.
    const waitLeft = () =>
      waitMs && Math.min(waitMs, Math.max(1, Math.ceil(endsMs - timers.nowMs())));
    const newRequest = () => ({
      queue,
      maxMessages: options.maxMessages ?? 1,
      visibilityTimeoutMs,
      maxBytes,
      attemptId,
      bodiesAsData: true,
      packed: true,
      requestId: this.#ids.next(),
      waitMs: waitLeft(),
    });
    let request: ReturnType<typeof newRequest> | undefined;
    // The queue's default wait time is unknown here, so assume the maximum.
    const longestMs = (waitMs ?? RELAXED_LIMITS.receiveWaitMs.max) + TRANSIT_MS;
    return this.#caller.call<DeliveredMessage[]>(
      {
        method: METHOD.receive,
        queue,
        mutates: true,
        waits,
        turnTimeoutMs: waits ? longestMs : undefined,
        begin: () => {
          request = undefined;
        },
        // A second request with the same attempt id would get the messages that the first request is releasing.
        mayLeaveTurn: () =>
          waitMs !== undefined && attemptId === undefined && timers.nowMs() < endsMs,
        write: (writer) => {
          if (request === undefined) request = newRequest();
          else request.waitMs = waitLeft();
          encodeReceiveRequest(writer, request);
        },
        read: (bytes, start, { roundTripMs }) => {
          const { messages, packed } = decodeReceiveResponse(bytes, start);
          const all = packed === undefined ? messages : unpackMessages(packed);
          const answeredMs = this.#home.timers.nowMs() - roundTripMs;
          return all.map((hot) => new DeliveredMessage(hot, this.#home, answeredMs));
        },
        abandoned: () => {
          this.#late += 1;
        },
        late: (messages = []) => {
          this.#giveBack(messages);
          this.#ended();
        },
      },
      { signal, timeoutMs: options.timeoutMs ?? (waits ? undefined : longestMs) },
    );
  }

  /** If the release fails, the messages are redelivered when their leases expire. */
  #giveBack(messages: readonly DeliveredMessage[]): void {
    this.#late += messages.length;
    for (const { receipt } of messages) {
      this.#home.receipts.add("giveBack", { receipt, ms: 0, settle: () => this.#ended() });
    }
  }

  #ended(): void {
    this.#late -= 1;
    if (this.#late > 0) return;
    const waiting = this.#whenQuiet;
    this.#whenQuiet = [];
    for (const resolve of waiting) resolve();
  }
}

function isShareable(value: number, min: number, max: number): boolean {
  return Number.isInteger(value) && value >= min && value <= max;
}
