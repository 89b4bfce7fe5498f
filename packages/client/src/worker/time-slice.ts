/**
 * Limits how long a worker starts handlers without returning to the event loop. Handlers that compute, or that await
 * only settled promises, would otherwise run back to back while signals, timers and acknowledgements wait.
 */
import type { Timers } from "../api/transport.ts";
import { HostTime } from "../async/host-time.ts";
import { realTimers } from "../async/real-timers.ts";

const SLICE_MS = 10;

/** The time that one worker has spent in the current iteration of the event loop. */
export class TimeSlice {
  readonly #timers: Timers;
  readonly #resume: () => void;
  #state: "idle" | "running" | "exhausted" = "idle";
  #endsMs = 0;

  /** `resume` is called after an exhausted slice, once the event loop has polled for I/O and signals. */
  constructor(timers: Timers, resume: () => void) {
    this.#timers = timers;
    this.#resume = resume;
  }

  /** Returns whether another handler may start now. The first call in an iteration begins the slice. */
  hasTimeLeft(nowMs: number): boolean {
    // A test's virtual clock jumps between iterations, so yielding would delay handlers by an arbitrary time.
    if (!(this.#timers instanceof HostTime)) return true;
    if (this.#state === "idle") {
      this.#state = "running";
      this.#endsMs = nowMs + SLICE_MS;
      realTimers.setImmediate(this.#end);
    } else if (nowMs >= this.#endsMs) this.#state = "exhausted";
    return this.#state === "running";
  }

  readonly #end = (): void => {
    if (this.#state === "running") {
      this.#state = "idle";
      return;
    }
    // If the slice began in the poll phase, the event loop has not polled since then, so wait for one more iteration.
    realTimers.setImmediate(() => {
      this.#state = "idle";
      this.#resume();
    });
  };
}
