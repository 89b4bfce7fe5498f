/**
 * Estimates whether items arrive one at a time or densely enough to be worth batching. Sparse items are handled
 * immediately. Doing that for dense items would cost a WAL write and a response for each, and slow all of them down.
 */

/** Arrivals are sparse if the average gap between them is at least this long. */
const SPARSE_GAP_MS = 1;
/** Longer gaps are capped at this value, so that a burst after an idle period is recognised quickly. */
const GAP_MAX_MS = 10;
/** The weight of the newest sample in the moving average. */
const SMOOTHING = 1 / 8;

/** Keeps an exponential moving average of the gaps between arrivals. */
export class ArrivalRate {
  #lastMs = Number.NEGATIVE_INFINITY;
  #meanMs = GAP_MAX_MS;

  /** Records that `count` items arrived at `nowMs`. */
  record(count: number, nowMs: number): void {
    const gapMs = Math.min(GAP_MAX_MS, nowMs - this.#lastMs) / count;
    this.#lastMs = nowMs;
    this.#meanMs += (gapMs - this.#meanMs) * SMOOTHING;
  }

  get isSparse(): boolean {
    return this.#meanMs >= SPARSE_GAP_MS;
  }
}
