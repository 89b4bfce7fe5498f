/**
 * Tunes how many messages a worker prefetches when `prefetch` is not set. With too few, fast handlers wait for polls.
 * With too many, messages wait behind slow handlers although another worker could process them.
 */
import type { Pacing } from "../consumer/receiver.ts";

/** The worker prefetches as many messages as its handlers finish in this time, which covers a few polls. */
const PREFETCH_WINDOW_MS = 50;
const PREFETCH_MAX = 1_000;
/** Prefetched messages beyond what the handlers finish in this time are released. */
export const SURPLUS_MS = 500;

/** Derives one worker's prefetch count from the throughput of its handlers. */
export class PrefetchTuner {
  readonly #concurrency: number;
  readonly #minimum: number;
  readonly #isFixed: boolean;
  #count: number;
  #done = 0;
  #sinceMs: number;

  /** If `configured` is set, the count is fixed. Otherwise it is tuned and never falls below `concurrency`. */
  constructor(configured: number | undefined, concurrency: number, nowMs: number) {
    this.#concurrency = concurrency;
    this.#isFixed = configured !== undefined;
    this.#minimum = configured ?? concurrency;
    this.#count = this.#minimum;
    this.#sinceMs = nowMs;
  }

  get count(): number {
    return this.#count;
  }

  /**
   * Returns the most messages that the queue's features allow the worker to prefetch. A tuned count needs no cap for
   * priorities, because it already limits how long an urgent message waits behind prefetched ones.
   */
  cap(pacing: Pacing): number {
    if (pacing === "limited") return 0;
    return pacing === "prioritized" && this.#isFixed ? this.#concurrency : Number.POSITIVE_INFINITY;
  }

  /** Updates the count. `done` is the total number of handlers that have finished since the worker started. */
  update(done: number, nowMs: number): void {
    const passedMs = nowMs - this.#sinceMs;
    if (this.#isFixed || passedMs < 1) return;
    const wanted = Math.ceil(((done - this.#done) * PREFETCH_WINDOW_MS) / passedMs);
    // At most double the count in one step, because a few fast handlers do not prove that later handlers will be fast.
    this.#count = Math.max(this.#minimum, Math.min(wanted, 2 * this.#count, PREFETCH_MAX));
    this.#done = done;
    this.#sinceMs = nowMs;
  }

  /** Returns how many waiting messages to keep, given that `done` handlers finished within SURPLUS_MS. */
  worthKeeping(done: number): number {
    return this.#isFixed ? Number.POSITIVE_INFINITY : Math.max(this.#minimum, done);
  }
}
