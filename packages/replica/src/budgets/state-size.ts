/** The size of replicated state, and its comparison with the configured memory budget of a node. */
import type { MemoryMeter } from "@kqueuey/queue";

/** Budgets that differ by less than this factor count as equal. */
const LARGER_FACTOR = 1.25;
/** State of this size endangers no process, whatever its budget is. */
export const HARMLESS_BYTES = 1_048_576;

/** The memory that some state uses, or that a node has for state. */
export interface StateSize {
  readonly bytes: number;
  /** The part on the JavaScript heap. */
  readonly heapBytes: number;
}

/** Returns the size of a state machine without its archived ids, which every node can evict on its own. */
export function sizeOf({ totals, ledgerBytes }: MemoryMeter): StateSize {
  return { bytes: Math.ceil(totals.total + ledgerBytes), heapBytes: Math.ceil(totals.heap) };
}

/** Adds up sizes. */
export function sumOf(sizes: readonly StateSize[]): StateSize {
  return {
    bytes: sizes.reduce((sum, { bytes }) => sum + bytes, 0),
    heapBytes: sizes.reduce((sum, { heapBytes }) => sum + heapBytes, 0),
  };
}

/** Returns the part of `capacity` that `size` fills. It is above 1 if either kind of memory is exceeded. */
export function partOf(size: StateSize, capacity: StateSize): number {
  return Math.max(size.bytes / capacity.bytes, size.heapBytes / capacity.heapBytes);
}

/** Whether one node has clearly more of one kind of memory than another node, and not clearly less of the other. */
export function isLarger(one: StateSize | undefined, other: StateSize | undefined): boolean {
  if (one === undefined || other === undefined) return false;
  return partOf(one, other) > LARGER_FACTOR && partOf(other, one) <= LARGER_FACTOR;
}
