/** Runs the filters of a topic in slices of time, because they can take seconds on the thread of the engine. */
import { setImmediate } from "node:timers";

const SLICE_MS = 10;

/** Runs all steps, and then `done`. Work that fits in one slice ends before this function returns. */
export function runInSlices(
  monotonicMs: () => number,
  steps: Iterator<void>,
  done: (hasYielded: boolean) => void,
): void {
  const runSlice = (hasYielded: boolean): void => {
    const slice = new TimeSlice(monotonicMs);
    while (steps.next().done !== true) {
      if (!slice.isOver) continue;
      setImmediate(runSlice, true);
      return;
    }
    done(hasYielded);
  };
  runSlice(false);
}

/** The time for which filters may run before they yield to the event loop. */
export class TimeSlice {
  readonly #monotonicMs: () => number;
  #endMs: number;

  constructor(monotonicMs: () => number) {
    this.#monotonicMs = monotonicMs;
    this.#endMs = monotonicMs() + SLICE_MS;
  }

  get isOver(): boolean {
    return this.#monotonicMs() >= this.#endMs;
  }

  /** Yields to the event loop, and starts the next slice. */
  async renew(): Promise<void> {
    await new Promise((resolve) => setImmediate(resolve));
    this.#endMs = this.#monotonicMs() + SLICE_MS;
  }
}
