/**
 * Combines entries, such as messages to send or receipts to acknowledge, into batches.
 *
 * A partial batch is normally sent at the end of the current event-loop iteration, so an occasional caller never waits.
 * If another batch is in flight, the partial batch lingers (waits for more entries) until that batch completes or has
 * been in flight for `lingerMs`. Concurrent callers therefore share requests. Entries that arrive one at a time, far
 * apart, do not linger, because other entries are unlikely to join them.
 *
 * An entry that no caller awaits may be marked as deferrable. It then waits for others, so that many such entries cost
 * the cluster a few WAL writes instead of one each. That keeps the disks free for calls that are awaited.
 */

import type { Timers } from "../api/transport.ts";
import { ArrivalRate } from "./arrival-rate.ts";

/** The size and concurrency limits of a batcher. */
export interface BatcherConfig {
  readonly maxEntries: number;
  readonly maxBytes: number;
  readonly lingerMs: number;
  /** Whether entries linger even when they arrive one at a time. Default: false. */
  readonly alwaysLingers?: boolean;
  readonly maxInFlight: number;
  /** The maximum number of bytes that may wait to be sent. */
  readonly maxPendingBytes: number;
  /** The length of a brief deferral, from the start of the previous batch. With the default, 0, nothing is deferred. */
  readonly deferMs?: number;
}

/**
 * Deferrable entries stop waiting once there are this many. That bounds the acknowledgements that a crash loses, and so
 * the messages that are processed again.
 */
const DEFERRED_MAX = 10;
/** An adaptive deferral lasts this multiple of the last response time, because a slow response shows a busy cluster. */
const DEFER_RESPONSE_TIMES = 5;
const DEFER_MS_MAX = 100;

/**
 * How long an entry may wait for others: not at all, for `deferMs` (`brief`), or from `deferMs` to `DEFER_MS_MAX`,
 * depending on how slowly the cluster responds (`adaptive`).
 */
export type Deferral = "none" | "brief" | "adaptive";

/** Sends one batch and calls `done` once when it has succeeded or failed. */
export type StartBatch<E> = (entries: E[], done: () => void) => void;

/** Batches one kind of request for one queue. */
export class Batcher<E> {
  readonly #timers: Timers;
  readonly #config: BatcherConfig;
  readonly #start: StartBatch<E>;
  readonly #maxInFlight: () => number;
  #entries: E[] = [];
  #sizes: number[] = [];
  #bytes = 0;
  readonly #arrivals = new ArrivalRate();
  #inFlight = 0;
  #isFlushScheduled = false;
  #lastStartMs = Number.NEGATIVE_INFINITY;
  /** Whether a waiting entry must be sent without the delay for deferrable entries. */
  #isUrgent = false;
  #lingerEndsMs = 0;
  /** How long the batch that completed last was in flight. */
  #lastResponseMs = 0;
  /** The number of entries in the previous batch. */
  #lastCount = 0;
  #cancelLinger: (() => void) | undefined;
  #whenIdle: (() => void)[] = [];

  /** `maxInFlight` replaces the configured limit with one that can change. */
  constructor(
    timers: Timers,
    config: BatcherConfig,
    start: StartBatch<E>,
    maxInFlight: () => number = () => config.maxInFlight,
  ) {
    this.#timers = timers;
    this.#config = config;
    this.#start = start;
    this.#maxInFlight = maxInFlight;
  }

  /** The entries that have not been sent yet. */
  get waiting(): readonly E[] {
    return this.#entries;
  }

  /** Adds an entry of the given size. Returns false, and adds nothing, if too many bytes are already waiting. */
  add(entry: E, bytes: number, deferral: Deferral = "none"): boolean {
    if (this.#bytes + bytes > this.#config.maxPendingBytes && this.#entries.length > 0) {
      return false;
    }
    this.#entries.push(entry);
    this.#sizes.push(bytes);
    this.#bytes += bytes;
    const { lingerMs, deferMs = 0 } = this.#config;
    const isDeferrable = deferral !== "none" && deferMs > 0;
    if (isDeferrable && !this.#isUrgent && this.#entries.length < DEFERRED_MAX) {
      const adaptiveMs = Math.min(DEFER_RESPONSE_TIMES * this.#lastResponseMs, DEFER_MS_MAX);
      this.#linger(deferral === "brief" ? deferMs : Math.max(deferMs, adaptiveMs));
      return true;
    }
    this.#isUrgent = true;
    if (this.#inFlight === 0 || this.#isLoneEntry()) this.#flushOnNextTick();
    else if (this.#isFull()) this.#sendFullBatches();
    else this.#linger(lingerMs);
    return true;
  }

  /** Flushes, and resolves when no entry is waiting or in flight. */
  idle(): Promise<void> {
    this.flush();
    if (this.#inFlight === 0 && this.#entries.length === 0) return Promise.resolve();
    return new Promise((resolve) => this.#whenIdle.push(resolve));
  }

  #isFull(): boolean {
    return this.#entries.length >= this.#config.maxEntries || this.#bytes >= this.#config.maxBytes;
  }

  #isLoneEntry(): boolean {
    if (this.#config.alwaysLingers === true) return false;
    return this.#lastCount === 1 && this.#entries.length === 1 && this.#arrivals.isSparse;
  }

  #flushOnNextTick(): void {
    if (this.#isFlushScheduled) return;
    this.#isFlushScheduled = true;
    // Flush after pending promises have run, so that the callers of a batch that just completed can join the next one.
    process.nextTick(() => {
      this.#isFlushScheduled = false;
      this.flush();
    });
  }

  /**
   * Schedules a flush for `ms` after the start of the previous batch, or for this iteration if that time has passed.
   */
  #linger(ms: number): void {
    const endsMs = this.#lastStartMs + ms;
    if (this.#cancelLinger !== undefined && this.#lingerEndsMs <= endsMs) return;
    const delayMs = endsMs - this.#timers.nowMs();
    if (delayMs <= 0) {
      this.#flushOnNextTick();
      return;
    }
    this.#cancelLinger?.();
    this.#lingerEndsMs = endsMs;
    this.#cancelLinger = this.#timers.schedule(delayMs, () => {
      this.#cancelLinger = undefined;
      this.flush();
    });
  }

  #sendFullBatches(): void {
    while (this.#isFull() && this.#inFlight < this.#maxInFlight()) this.#startOne();
  }

  /**
   * Sends the waiting entries, including deferrable ones, up to `maxInFlight`. The rest is sent as batches complete.
   */
  flush(): void {
    this.#isUrgent = this.#entries.length > 0;
    while (this.#entries.length > 0 && this.#inFlight < this.#maxInFlight()) this.#startOne();
  }

  #startOne(): void {
    const { maxEntries, maxBytes } = this.#config;
    let count = 0;
    let bytes = 0;
    while (count < this.#entries.length && count < maxEntries) {
      const size = this.#sizes[count] ?? 0;
      if (count > 0 && bytes + size > maxBytes) break;
      bytes += size;
      count += 1;
    }
    const batch = this.#entries.splice(0, count);
    this.#sizes.splice(0, count);
    this.#bytes -= bytes;
    this.#inFlight += 1;
    this.#lastStartMs = this.#timers.nowMs();
    this.#arrivals.record(count, this.#lastStartMs);
    this.#lastCount = count;
    if (this.#entries.length === 0) {
      this.#isUrgent = false;
      this.#cancelLinger?.();
      this.#cancelLinger = undefined;
    }
    const startedMs = this.#lastStartMs;
    let ended = false;
    this.#start(batch, () => {
      if (ended) return;
      ended = true;
      this.#lastResponseMs = this.#timers.nowMs() - startedMs;
      this.#onBatchDone();
    });
  }

  #onBatchDone(): void {
    this.#inFlight -= 1;
    // The entries that arrived while this batch was in flight form the next one.
    if (this.#isUrgent) this.#flushOnNextTick();
    if (this.#inFlight > 0 || this.#entries.length > 0) return;
    const waiting = this.#whenIdle;
    this.#whenIdle = [];
    for (const resolve of waiting) resolve();
  }
}
