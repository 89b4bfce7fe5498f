/**
 * Estimates whether items, such as sends, arrive often enough to be worth batching. The batcher sends infrequent
 * ("sparse") items immediately. Sending frequent items that way would cost the cluster one WAL write and one response
 * per item, and would slow all of them down.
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
