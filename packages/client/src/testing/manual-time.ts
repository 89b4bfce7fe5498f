/** A virtual clock for tests, which advances only when the test moves it. */
import type { Timers } from "../api/transport.ts";

interface Timer {
  readonly atMs: number;
  readonly callback: () => void;
}

/** A clock whose timers fire only during {@link ManualTime.advance}. */
export class ManualTime implements Timers {
  #nowMs = 1_000;
  /** The timers in the order of their creation, which decides between those that are due together. */
  readonly #timers = new Set<Timer>();

  nowMs(): number {
    return this.#nowMs;
  }

  schedule(delayMs: number, callback: () => void): () => void {
    const timer = { atMs: this.#nowMs + Math.max(0, delayMs), callback };
    this.#timers.add(timer);
    return () => {
      this.#timers.delete(timer);
    };
  }

  /** Runs all work that does not require time to pass. */
  async settle(): Promise<void> {
    // One event-loop iteration runs all microtasks, including those that they queue.
    await new Promise<void>((resolve) => setImmediate(resolve));
  }

  /** Advances time by `ms`. Timers fire in order, and the work that each triggers runs before the next fires. */
  async advance(ms: number): Promise<void> {
    const untilMs = this.#nowMs + ms;
    await this.settle();
    for (;;) {
      const next = this.#nextBy(untilMs);
      if (next === undefined) break;
      this.#timers.delete(next);
      this.#nowMs = Math.max(this.#nowMs, next.atMs);
      next.callback();
      await this.settle();
    }
    this.#nowMs = untilMs;
  }

  /**
   * Advances the clock without firing timers, as if the process had stalled. Overdue timers fire at the next `advance`.
   */
  jump(ms: number): void {
    this.#nowMs += ms;
  }

  #nextBy(untilMs: number): Timer | undefined {
    let first: Timer | undefined;
    for (const timer of this.#timers) {
      if (timer.atMs > untilMs) continue;
      if (first === undefined || timer.atMs < first.atMs) first = timer;
    }
    return first;
  }
}
