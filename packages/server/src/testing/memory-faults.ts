/**
 * Seeded fault injection for an in-memory cluster: lost responses, delayed frames and leader crashes. A production
 * cluster can show each of these faults to its clients.
 */
import { between, Prng } from "@kqueuey/base";

/** The rate of each fault, as "one in N". 0 disables a fault. */
export interface FaultRates {
  /** Responses whose connection is reset before the client receives them. */
  readonly lostResponses: number;
  /** Frames that are delayed by up to half a second. */
  readonly lateFrames: number;
  /** Calls during which the leader crashes. */
  readonly deadLeaders: number;
}

const LATE_MS_MAX = 500;
const DOWN_MS_MIN = 50;
const DOWN_MS_MAX = 3_000;

/** Decides when each fault occurs. */
export class MemoryFaults {
  readonly #rates: FaultRates;
  readonly #responses: Prng;
  readonly #frames: Prng;
  readonly #leaders: Prng;

  constructor(rates: FaultRates, seed: number) {
    this.#rates = rates;
    // Each fault has its own random sequence, so disabling one does not change when the others occur.
    const random = new Prng(seed);
    this.#responses = random.fork();
    this.#frames = random.fork();
    this.#leaders = random.fork();
  }

  losesResponse(): boolean {
    return oneIn(this.#rates.lostResponses, this.#responses);
  }

  /** The delay of the next frame, which is usually 0. */
  delayMs(): number {
    return oneIn(this.#rates.lateFrames, this.#frames) ? between(this.#frames, 1, LATE_MS_MAX) : 0;
  }

  /** Decides whether the leader crashes now. Returns its downtime, or undefined if it does not crash. */
  leaderDownMs(): number | undefined {
    if (!oneIn(this.#rates.deadLeaders, this.#leaders)) return undefined;
    return between(this.#leaders, DOWN_MS_MIN, DOWN_MS_MAX);
  }
}

function oneIn(rate: number, random: Prng): boolean {
  return rate > 0 && between(random, 1, rate) === 1;
}
