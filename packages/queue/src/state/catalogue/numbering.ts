/**
 * Chooses where the sequence numbers and fencing tokens of a partition start. Those of a FIFO message group must keep
 * growing when the group passes to a newer generation, although the older partition goes on assigning numbers. Each
 * generation therefore starts far above the previous one, and a restore, which advances every counter by the wall
 * clock, adds the same offsets.
 */

import type { Partition } from "../../format/partitions/partition.ts";
import { counterByClock } from "../counter-clock.ts";

const GENERATION_STRIDE: number = 2 ** 37;
/** Partitions of one generation start apart too, so that equal sequence numbers within a queue are rare. */
const INDEX_STRIDE: number = 2 ** 30;

type Position = Pick<Partition, "generation" | "index">;

/** Returns how far above the wall clock's value the counters of a partition start. */
export function numberOffset({ generation, index }: Position): number {
  return generation * GENERATION_STRIDE + index * INDEX_STRIDE;
}

/** Returns the first number of a new partition. `previous` is any partition of the generation before it. */
export function firstNumberOf(
  position: Position,
  previous: Partition | undefined,
  wallMs: number,
): number {
  // The clock may have been set back since the previous generation began.
  const floor = previous === undefined ? 0 : previous.firstNumber - numberOffset(previous);
  return Math.max(floor, counterByClock(wallMs)) + numberOffset(position);
}
