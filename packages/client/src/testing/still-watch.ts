/**
 * Warns when a test appears to hang because it waits for something that requires the virtual clock to advance. Test
 * runners time out after five seconds without explaining that.
 */
import type { Timers } from "../transport.ts";

const LOOK_EVERY_MS = 1_000;
/** The warning is emitted after this many consecutive checks without activity. */
const STILL_LOOKS = 3;

/** Watches a test cluster for inactivity in real time. */
export class StillWatch {
  readonly #timers: Pick<Timers, "schedule">;
  readonly #state: () => number;
  readonly #warn: (text: string) => void;
  #cancel: () => void = () => undefined;
  #last = -1;
  #looks = 0;

  /** `timers` must be real timers. `state` must change whenever anything happens. The detector warns only once. */
  constructor(timers: Pick<Timers, "schedule">, state: () => number, warn: (text: string) => void) {
    this.#timers = timers;
    this.#state = state;
    this.#warn = warn;
    this.#later();
  }

  end(): void {
    this.#cancel();
  }

  #later(): void {
    this.#cancel = this.#timers.schedule(LOOK_EVERY_MS, () => this.#look());
  }

  #look(): void {
    const state = this.#state();
    this.#looks = state === this.#last ? this.#looks + 1 : 0;
    this.#last = state;
    if (this.#looks < STILL_LOOKS) {
      this.#later();
      return;
    }
    this.#warn(
      "nothing has happened in the test cluster for 3 s, and its time stands still. If the test waits for a lease, a " +
        "retry or the end of a poll, move time with advance() or until().",
    );
  }
}
