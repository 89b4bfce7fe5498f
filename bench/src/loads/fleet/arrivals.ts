/** Generates the arrivals of independent jobs. They are pseudo-random, so that every system gets the same ones. */

/** When a job is sent, and by which producer. */
export interface Arrival {
  /** The time since the start of the sample. */
  readonly atMs: number;
  readonly producer: number;
}

/** The parameters of the MINSTD generator, whose products are exact in a double. */
const MULTIPLIER = 48_271;
const MODULUS = 2_147_483_647;
const SEED = 20_270_104;

/** Returns `rate` arrivals per second for `ms` milliseconds, in the order of their times, and at least one. */
export function randomArrivals(rate: number, ms: number, producers: number): Arrival[] {
  let state = SEED;
  const random = (): number => {
    state = (state * MULTIPLIER) % MODULUS;
    return state / MODULUS;
  };
  return Array.from({ length: Math.max(1, Math.round((rate * ms) / 1_000)) }, () => ({
    atMs: random() * ms,
    producer: Math.floor(random() * producers),
  })).sort((a, b) => a.atMs - b.atMs);
}
