/**
 * Decides how many messages a consumer prefetches. With too few, fast handlers wait for polls. With too many, messages
 * wait behind slow handlers although another worker could process them.
 *
 * By default, a worker prefetches no more than its fast handlers have recently finished. A new, idle or slow worker
 * therefore requests only what it can start, and spends no tokens of a rate limit that it has not heard of.
 */
import type { Pacing } from "../consumer/receiver.ts";

/** A nearby worker prefetches as many messages as its handlers can finish in this time, which covers a few polls. */
const PREFETCH_WINDOW_MS = 50;
/**
 * The window of a distant worker covers this many round trips. The worker polls when half of the prefetched messages
 * are used up, so the other half must outlast one round trip.
 */
const WINDOW_ROUND_TRIPS = 3;
/** The longest window. A prefetched message must start well before the prefetch buffer releases it as stale. */
const WINDOW_MAX_MS = 500;
const PREFETCH_MAX = 1_000;
/** A handler is fast if it ends within this time. Fast handlers are counted in periods of the same length. */
const FAST_MS = 500;

/** Derives one worker's prefetch count from the throughput of its handlers and its distance from the cluster. */
export class PrefetchTuner {
  readonly #concurrency: number;
  readonly #minimum: number;
  readonly #isFixed: boolean;
  #count: number;
  #done = 0;
  #sinceMs: number;
  /** The time that the handlers in `#done` took, with overlapping handlers counted once. */
  #busyMs = 0;
  #lastEndMs = Number.NEGATIVE_INFINITY;
  /** The numbers of fast handlers that ended in the current and the previous period. */
  #fast = 0;
  #fastBefore = 0;
  #periodEndsMs = Number.NEGATIVE_INFINITY;
  #isFirstHandler = true;
  /** Whether prefetched messages have waited too long since the last fast handler. */
  #hasStalled = false;
  /** Only a response with messages shows whether the queue has limits or priorities. */
  #knowsPacing = false;

  /** If `configured` is set, the count is fixed. Otherwise its upper bound is tuned, and is at least `concurrency`. */
  constructor(configured: number | undefined, concurrency: number, nowMs: number) {
    this.#concurrency = concurrency;
    this.#isFixed = configured !== undefined;
    this.#minimum = configured ?? concurrency;
    this.#count = this.#minimum;
    this.#sinceMs = nowMs;
  }

  /** The upper bound of `allowance`. */
  get count(): number {
    return this.#count;
  }

  /** Whether the consumer prefetches at all. */
  get isActive(): boolean {
    return this.#isFixed ? !this.#hasStalled : this.#fast + this.#fastBefore > 0;
  }

  /**
   * Returns how many messages may be prefetched now. A tuned count needs no cap for priorities, because it already
   * limits how long an urgent message waits behind prefetched ones.
   */
  allowance(pacing: Pacing): number {
    if (pacing === "limited" || this.#hasStalled || !this.#knowsPacing) return 0;
    if (!this.#isFixed) return Math.min(this.#count, Math.max(this.#fast, this.#fastBefore));
    return pacing === "prioritized" ? Math.min(this.#count, this.#concurrency) : this.#count;
  }

  /** Records the end of a handler. */
  recordHandler(startedMs: number, nowMs: number): void {
    this.#advance(nowMs);
    this.#done += 1;
    this.#busyMs += nowMs - Math.max(startedMs, this.#lastEndMs);
    this.#lastEndMs = nowMs;
    if (nowMs - startedMs < FAST_MS) {
      // If the first handler is fast, the initial count applies at once.
      this.#fast += this.#isFirstHandler ? this.#minimum : 1;
      this.#hasStalled = false;
    }
    this.#isFirstHandler = false;
  }

  /** Stops prefetching until another handler is fast, because prefetched messages have waited too long. */
  reset(): void {
    this.#hasStalled = true;
    this.#fast = 0;
    this.#fastBefore = 0;
  }

  /** Forgets the handlers that did not end recently. */
  #advance(nowMs: number): void {
    if (nowMs < this.#periodEndsMs) return;
    this.#fastBefore = nowMs < this.#periodEndsMs + FAST_MS ? this.#fast : 0;
    this.#fast = 0;
    this.#periodEndsMs = nowMs + FAST_MS;
  }

  /** Updates the count after a response with `received` messages. `roundTripMs` must exclude a long poll's wait. */
  update(received: number, nowMs: number, roundTripMs = 0): void {
    this.#knowsPacing ||= received > 0;
    this.#advance(nowMs);
    const passedMs = nowMs - this.#sinceMs;
    if (this.#isFixed || passedMs < 1) return;
    // Concurrent polls end close together, before any handler could have ended.
    if (this.#done === 0 && passedMs < PREFETCH_WINDOW_MS) return;
    // Waiting for the cluster does not count. Slow responses would otherwise shrink the polls, and slow it further.
    const busyMs = Math.max(1, Math.min(passedMs, this.#busyMs));
    const distantMs = Math.min(WINDOW_ROUND_TRIPS * roundTripMs, WINDOW_MAX_MS);
    const wanted = Math.ceil((this.#done * Math.max(PREFETCH_WINDOW_MS, distantMs)) / busyMs);
    // At most double the count in one step, because a few fast handlers do not prove that later handlers will be fast.
    this.#count = Math.max(this.#minimum, Math.min(wanted, 2 * this.#count, PREFETCH_MAX));
    this.#done = 0;
    this.#busyMs = 0;
    this.#sinceMs = nowMs;
  }
}
