/** Measures the longest pause in a stream of events, and detects when the stream has resumed. */

/** A longer gap between two events interrupts a steady stream. */
const STEADY_GAP_MS_MAX = 400;

/** Tracks the gaps between the events of one stream. */
export class PauseMeter {
  #lastMs = performance.now();
  #steadySinceMs = this.#lastMs;
  #longestMs = 0;

  /** Forgets all earlier events. The first pause starts now. */
  reset(): void {
    this.#lastMs = performance.now();
    this.#steadySinceMs = this.#lastMs;
    this.#longestMs = 0;
  }

  record(): void {
    const nowMs = performance.now();
    const gapMs = nowMs - this.#lastMs;
    this.#longestMs = Math.max(this.#longestMs, gapMs);
    if (gapMs > STEADY_GAP_MS_MAX) this.#steadySinceMs = nowMs;
    this.#lastMs = nowMs;
  }

  /** How long the stream has been steady, or 0 during a pause. */
  get steadyMs(): number {
    const isPaused = performance.now() - this.#lastMs > STEADY_GAP_MS_MAX;
    return isPaused ? 0 : this.#lastMs - this.#steadySinceMs;
  }

  /** The longest pause, including one that has not ended. */
  get longestMs(): number {
    return Math.max(this.#longestMs, performance.now() - this.#lastMs);
  }
}
