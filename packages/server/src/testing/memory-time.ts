/** The simulated clock and timers of an in-memory cluster. Time advances only when `moveTo` is called. */
import { assert, Heap } from "@kqueuey/base";

interface Timer {
  readonly atMs: number;
  readonly order: number;
  /** Undefined once the timer has run or was cancelled. */
  run: (() => void) | undefined;
}

/** Simulated time, in whole milliseconds since the start. */
export class MemoryTime {
  #nowMs = 0;
  #order = 0;
  readonly #timers = new Heap<Timer>(
    (a, b) => a.atMs < b.atMs || (a.atMs === b.atMs && a.order < b.order),
  );

  get nowMs(): number {
    return this.#nowMs;
  }

  /** When the next timer is due, or undefined if there is none. */
  get nextMs(): number | undefined {
    for (;;) {
      const next = this.#timers.peek();
      if (next === undefined || next.run !== undefined) return next?.atMs;
      this.#timers.pop();
    }
  }

  /** Calls `run` once after `delayMs`. Returns a function that cancels the timer. */
  after(delayMs: number, run: () => void): () => void {
    this.#order += 1;
    // Round up, so that a timer never fires early.
    const atMs = this.#nowMs + Math.max(0, Math.ceil(delayMs));
    const timer: Timer = { atMs, order: this.#order, run };
    this.#timers.push(timer);
    return () => {
      timer.run = undefined;
    };
  }

  /** Advances to `toMs` and runs the due timers in order. Returns the number of timers that ran. */
  moveTo(toMs: number): number {
    assert(toMs >= this.#nowMs, "time only moves forward");
    this.#nowMs = toMs;
    let count = 0;
    for (let atMs = this.nextMs; atMs !== undefined && atMs <= toMs; atMs = this.nextMs) {
      const timer = this.#timers.pop();
      const run = timer?.run;
      if (timer !== undefined) timer.run = undefined;
      run?.();
      count += 1;
    }
    return count;
  }
}
