/** One direction of a network link in virtual time. Like TCP, it keeps the order of frames and loses none. */
import type { Timers } from "../api/transport.ts";

/** Delays frames, and holds them while the link is cut. */
export class Link {
  latencyMs = 0;
  readonly #timers: Timers;
  readonly #held: (() => void)[] = [];
  #isCut = false;
  #inFlight = 0;
  #lastArrivalMs = 0;

  constructor(timers: Timers) {
    this.#timers = timers;
  }

  carry(deliver: () => void): void {
    if (this.#isCut) {
      this.#held.push(deliver);
      return;
    }
    if (this.latencyMs === 0 && this.#inFlight === 0) {
      deliver();
      return;
    }
    const nowMs = this.#timers.nowMs();
    this.#lastArrivalMs = Math.max(this.#lastArrivalMs, nowMs + this.latencyMs);
    this.#inFlight += 1;
    this.#timers.schedule(this.#lastArrivalMs - nowMs, () => {
      this.#inFlight -= 1;
      deliver();
    });
  }

  cut(): void {
    this.#isCut = true;
  }

  /** Ends all faults. The held frames arrive now, long after their senders have retried elsewhere. */
  heal(): void {
    this.#isCut = false;
    this.latencyMs = 0;
    for (const deliver of this.#held.splice(0)) this.carry(deliver);
  }
}
