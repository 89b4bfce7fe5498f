/**
 * Warns when a test appears to hang because it waits for something that requires the virtual clock to advance. Without
 * the warning, the test runner would time out after five seconds and give no reason.
 */
import type { Timers } from "../api/transport.ts";

const CHECK_INTERVAL_MS = 1_000;
/** The warning is emitted after this many consecutive checks without activity. */
const IDLE_CHECKS = 3;

/** Watches a test cluster for inactivity in real time. */
export class HangDetector {
  readonly #timers: Pick<Timers, "schedule">;
  readonly #state: () => number;
  readonly #warn: (text: string) => void;
  #cancel: () => void = () => undefined;
  #last = -1;
  #idleChecks = 0;

  /** `timers` must be real timers. `state` must change whenever anything happens. The detector warns only once. */
  constructor(timers: Pick<Timers, "schedule">, state: () => number, warn: (text: string) => void) {
    this.#timers = timers;
    this.#state = state;
    this.#warn = warn;
    this.#scheduleCheck();
  }

  end(): void {
    this.#cancel();
  }

  #scheduleCheck(): void {
    this.#cancel = this.#timers.schedule(CHECK_INTERVAL_MS, () => this.#check());
  }

  #check(): void {
    const state = this.#state();
    this.#idleChecks = state === this.#last ? this.#idleChecks + 1 : 0;
    this.#last = state;
    if (this.#idleChecks < IDLE_CHECKS) {
      this.#scheduleCheck();
      return;
    }
    this.#warn(
      "the test cluster has been idle for 3 s and its virtual clock is not advancing. If the test " +
        "is waiting for a lease to expire, a retry or the end of a long poll, call advance() or " +
        "until().",
    );
  }
}
