/**
 * Derives counter values from the wall clock. They grow faster than a queue can use them, so a counter that starts at
 * the current value is above every number that was issued earlier, even by a cluster that nothing is known about.
 */
import { ID_END } from "../format/ids.ts";

/** How much the values for sequence numbers and fencing tokens grow per millisecond. */
export const NUMBERS_PER_MS = 200;
/** The time from which the values grow: 2023-01-01. */
const EPOCH_MS = 1_672_531_200_000;
/** A clock that is further ahead, in 2062 or later, is ignored, so that an eighth of all numbers remains available. */
const CLOCK_END_MS = EPOCH_MS + (ID_END - ID_END / 8) / NUMBERS_PER_MS;
/** No counter is advanced beyond this value. */
export const COUNTER_MAX: number = ID_END - ID_END / 64;

/** Returns the time, or 0 if it is too far in the future to be used. */
export function usableWallMs(wallMs: number): number {
  return wallMs < CLOCK_END_MS ? wallMs : 0;
}

/** Returns the value of a counter at a wall-clock time, or 0 if the clock is obviously wrong. */
export function counterByClock(wallMs: number, perMs: number = NUMBERS_PER_MS): number {
  return Math.max(0, usableWallMs(wallMs) - EPOCH_MS) * perMs;
}
