/**
 * Decides when a worker makes the next call of its batch handler.
 *
 * No pattern of failures distinguishes an outage from several bad messages: two of those can fail both halves of a
 * batch. A suspected outage therefore only slows the bisection down, so that a wrong guess costs time and no attempts.
 */

import type { Timers } from "../../api/transport.ts";
import { TimeSlice } from "../time-slice.ts";

/** An outage is suspected when this many messages have failed alone since the last success. */
const OUTAGE_FAILURES = 3;
/** The backoff doubles with each further failure, within these bounds. */
const BACKOFF_FIRST_MS = 100;
const BACKOFF_MAX_MS = 1_000;

/** The backoff and the time slice that all batches of one worker share. */
export class CallPacer {
  readonly #timers: Timers;
  readonly #timeSlice: TimeSlice;
  readonly #yielded: (() => void)[] = [];
  #failures = 0;

  constructor(timers: Timers) {
    this.#timers = timers;
    this.#timeSlice = new TimeSlice(timers, () => {
      for (const resume of this.#yielded.splice(0)) resume();
    });
  }

  /** Whether a call may start without returning to the event loop first. If not, the caller awaits `nextSlice`. */
  hasTimeLeft(): boolean {
    return this.#timeSlice.hasTimeLeft(this.#timers.nowMs());
  }

  nextSlice(): Promise<void> {
    return new Promise((resolve) => this.#yielded.push(resolve));
  }

  recordSuccess(): void {
    this.#failures = 0;
  }

  /** Records that a message failed alone, and returns how long its slot should stay unused. */
  recordFailure(attempt: number): number {
    // A redelivery has already waited for its retry delay. Bad messages return together, and must not block the worker.
    if (attempt > 1) return 0;
    this.#failures += 1;
    const excess = this.#failures - OUTAGE_FAILURES;
    return excess < 0 ? 0 : Math.min(BACKOFF_MAX_MS, BACKOFF_FIRST_MS * 2 ** excess);
  }
}
