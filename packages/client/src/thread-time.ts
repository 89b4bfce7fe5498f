/** Between the client's time and the one that all threads share, which stops while the machine is suspended. */
import type { Timers } from "./transport.ts";

/** The two are not read at one moment. */
const APART_MS = 250;
/** The thread tells of a renewal within seconds of sending it, so few can come in between. */
const SUSPENSIONS_MAX = 16;

interface Suspension {
  /** Shared time by which it was over. */
  readonly overMs: number;
  /** What shared time was ahead of the client's until then. */
  readonly aheadMs: number;
}

export class ThreadTime {
  readonly #timers: Pick<Timers, "nowMs">;
  readonly #sharedMs: () => number;
  readonly #suspensions: Suspension[] = [];
  #aheadMs = Number.NEGATIVE_INFINITY;

  constructor(timers: Pick<Timers, "nowMs">, sharedMs: () => number = hrtimeMs) {
    this.#timers = timers;
    this.#sharedMs = sharedMs;
  }

  /** A point of the client's time as every thread has it. */
  toShared(ms: number): number {
    return ms + this.#look();
  }

  /** A point of shared time as the client has it; it was reckoned at `reckonedMs`, maybe before a suspension. */
  toClient(ms: number, reckonedMs: number): number {
    const aheadMs = this.#look();
    return ms - (this.#suspensions.find(({ overMs }) => reckonedMs <= overMs)?.aheadMs ?? aheadMs);
  }

  #look(): number {
    const sharedMs = this.#sharedMs();
    const aheadMs = sharedMs - this.#timers.nowMs();
    if (aheadMs < this.#aheadMs - APART_MS) {
      this.#suspensions.push({ overMs: sharedMs, aheadMs: this.#aheadMs });
      if (this.#suspensions.length > SUSPENSIONS_MAX) this.#suspensions.shift();
    }
    this.#aheadMs = aheadMs;
    return aheadMs;
  }
}

function hrtimeMs(): number {
  const [seconds, nanoseconds] = process.hrtime();
  return seconds * 1_000 + nanoseconds / 1e6;
}
