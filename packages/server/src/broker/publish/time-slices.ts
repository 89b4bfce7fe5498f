/** Runs the filters of a topic in slices of time, because they can take seconds on the thread of the engine. */

import { type Host, yieldToEventLoop } from "../../host/host-port.ts";

const SLICE_MS = 10;

/** Runs all steps, and then `done`. Work that fits in one slice ends before this function returns. */
export function runInSlices(
  host: Host,
  steps: Iterator<void>,
  done: (hasYielded: boolean) => void,
): void {
  const runSlice = (hasYielded: boolean): void => {
    const slice = new TimeSlice(host);
    while (steps.next().done !== true) {
      if (!slice.isOver) continue;
      host.yield(() => runSlice(true));
      return;
    }
    done(hasYielded);
  };
  runSlice(false);
}

/** The time for which filters may run before they yield to the event loop. */
export class TimeSlice {
  readonly #host: Host;
  #endMs: number;

  constructor(host: Host) {
    this.#host = host;
    this.#endMs = host.monotonicMs() + SLICE_MS;
  }

  get isOver(): boolean {
    return this.#host.monotonicMs() >= this.#endMs;
  }

  /** Yields to the event loop, and starts the next slice. */
  async renew(): Promise<void> {
    await yieldToEventLoop(this.#host);
    this.#endMs = this.#host.monotonicMs() + SLICE_MS;
  }
}
