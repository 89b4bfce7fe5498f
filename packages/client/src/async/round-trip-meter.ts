/**
 * Measures how long the cluster takes to commit a call and respond, which includes the network and the disks. It is
 * given the calls on receipts, because the duration of a long poll also includes its wait for messages.
 *
 * The estimate errs on the low side, because a worker that overestimates it holds jobs that others could start:
 *
 * - It is the minimum of the latest samples, so a few slow responses do not raise it.
 * - A response that arrives within a few timer ticks counts as immediate. A handler that blocks the event loop also
 *   holds back the ticks, so it does not make a nearby cluster seem distant.
 * - After an immediate response, no call is measured for some seconds. That also makes the meter almost free.
 */
import type { Timers } from "../api/transport.ts";

const SAMPLES = 4;
const TICK_MS = 4;
/** A response that arrives before this many ticks have passed counts as immediate. */
const TICKS_MIN = 4;
/** How long the meter pauses after an immediate response. */
const PAUSE_MS = 5_000;

/** Estimates the round-trip time of one queue, by measuring one call at a time. */
export class RoundTripMeter {
  readonly #timers: Timers;
  readonly #samples: number[] = new Array<number>(SAMPLES).fill(0);
  /** When the next call may be measured. It is infinity while one is being measured. */
  #nextAtMs = Number.NEGATIVE_INFINITY;

  constructor(timers: Timers) {
    this.#timers = timers;
  }

  /** The estimate, which is 0 unless the latest responses were all slow. */
  get ms(): number {
    return Math.min(...this.#samples);
  }

  /** Measures a call that has just started, if a sample is due. Returns the same promise. */
  measure<Response>(call: Promise<Response>): Promise<Response> {
    const timers = this.#timers;
    const startedMs = timers.nowMs();
    if (startedMs < this.#nextAtMs) return call;
    this.#nextAtMs = Number.POSITIVE_INFINITY;
    let ticks = 0;
    const tick = (): void => {
      ticks += 1;
      if (ticks < TICKS_MIN) cancelTick = timers.schedule(TICK_MS, tick);
    };
    let cancelTick = timers.schedule(TICK_MS, tick);
    const record = (): void => {
      cancelTick();
      const nowMs = timers.nowMs();
      const isImmediate = ticks < TICKS_MIN;
      this.#samples.shift();
      this.#samples.push(isImmediate ? 0 : nowMs - startedMs);
      this.#nextAtMs = isImmediate ? nowMs + PAUSE_MS : nowMs;
    };
    call.then(record, record);
    return call;
  }
}
