/**
 * Records the outages and the steps of the wall clock that the timestamps of consecutive log entries reveal, until the
 * host reports them. The journal is not replicated, so no command may depend on it.
 */

/** Shorter outages and smaller steps are not recorded. A group with a timer writes an entry every ten seconds. */
export const CLOCK_JUMP_MS_MIN = 60_000;
/** The limit for each kind of record, in case no host takes them. */
const RECORDS_MAX = 1_024;

/** A change of the leader's wall clock relative to cluster time. */
export interface ClockStep {
  /** The index of the first entry after the step. */
  readonly index: number;
  /** The cluster time of the last entry before the step. */
  readonly afterMs: number;
  /** It is positive if the wall clock moved forward, which makes the existing deadlines late. */
  readonly steppedMs: number;
}

/** What the journal has recorded. */
export interface ClockEvents {
  readonly outages: { readonly countedMs: number; readonly endedAtWallMs: number }[];
  readonly steps: ClockStep[];
  /** The number of messages whose time to live ended in an outage, by queue. The name "" sums up further queues. */
  readonly expired: Map<string, number>;
}

/** The unreported clock events of one replica. */
export class ClockJournal {
  #events: ClockEvents | undefined;
  #isCatchingUp = false;

  /** Whether the timers that became due during an outage are still being processed. */
  get isCatchingUp(): boolean {
    return this.#isCatchingUp;
  }

  addOutage(countedMs: number, endedAtWallMs: number): void {
    const { outages } = this.#open();
    if (outages.length < RECORDS_MAX) outages.push({ countedMs, endedAtWallMs });
    this.#isCatchingUp = true;
  }

  endCatchUp(): void {
    this.#isCatchingUp = false;
  }

  addStep(step: ClockStep): void {
    const { steps } = this.#open();
    if (steps.length < RECORDS_MAX) steps.push(step);
  }

  /** Counts a message whose time to live has ended, if an outage is the cause. */
  addExpiry(queue: string): void {
    if (!this.#isCatchingUp) return;
    const { expired } = this.#open();
    const name = expired.size < RECORDS_MAX || expired.has(queue) ? queue : "";
    expired.set(name, (expired.get(name) ?? 0) + 1);
  }

  /** Returns the events since the previous call, or undefined if there are none. */
  take(): ClockEvents | undefined {
    const events = this.#events;
    this.#events = undefined;
    return events;
  }

  #open(): ClockEvents {
    this.#events ??= { outages: [], steps: [], expired: new Map() };
    return this.#events;
  }
}
