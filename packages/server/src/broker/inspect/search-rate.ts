/**
 * The token bucket that all searches of a node share. The unit of work is one small message. Searches run on the
 * thread that also serves sends, so the bucket refills more slowly while the node is applying many log entries.
 */

const BURST_WORK = 3_000;
const IDLE_WORK_PER_MS = 5;
const BUSY_WORK_PER_MS = 1;
/** A node is busy if it applies this many log entries per second, measured over at least `WINDOW_MS`. */
const BUSY_ENTRIES_PER_SECOND = 30;
const WINDOW_MS = 200;

/** Limits the rate of searches. Its times are monotonic. */
export class SearchRate {
  #tokens = BURST_WORK;
  #chargedAtMs = 0;
  #workPerMs = IDLE_WORK_PER_MS;
  #window = { startMs: Number.NEGATIVE_INFINITY, entries: 0 };

  /** Returns how long the next step must wait. */
  waitMs(nowMs: number): number {
    return Math.max(0, -this.#tokensAt(nowMs) / this.#workPerMs);
  }

  /** Charges the work of a step. `entries` is the number of log entries that the node has applied so far. */
  charge(work: number, nowMs: number, entries: number): void {
    this.#tokens = this.#tokensAt(nowMs) - work;
    this.#chargedAtMs = nowMs;
    const elapsedMs = nowMs - this.#window.startMs;
    if (elapsedMs < WINDOW_MS) return;
    const perSecond = (1_000 * (entries - this.#window.entries)) / elapsedMs;
    this.#workPerMs = perSecond >= BUSY_ENTRIES_PER_SECOND ? BUSY_WORK_PER_MS : IDLE_WORK_PER_MS;
    this.#window = { startMs: nowMs, entries };
  }

  #tokensAt(nowMs: number): number {
    return Math.min(BURST_WORK, this.#tokens + (nowMs - this.#chargedAtMs) * this.#workPerMs);
  }
}
