/** Reads the memory limits of this process, for metrics, the number of edges and the memory budget. */
import { totalmem } from "node:os";
import { getHeapStatistics } from "node:v8";
import { memoryQuota } from "./control-group.ts";

const MIB = 1_048_576;
/** What a busy node needs outside the V8 heap. */
const OFF_HEAP_BYTES = 464 * MIB;
/** The part of the heap that requests and the young generation need. */
const WORKING_HEAP_BYTES = 160 * MIB;

/** The limits in bytes. */
export interface MemoryLimits {
  /** The container's limit, or the machine's total memory. */
  readonly processBytes: number;
  /** The V8 heap limit. Message bodies are stored outside the heap. */
  readonly heapBytes: number;
}

/** Reads the current limits. */
export function memoryLimits(): MemoryLimits {
  // Without a limit, this is 0 or more than the machine has.
  const constrained = process.constrainedMemory();
  const processBytes = Math.min(
    totalmem(),
    memoryQuota(),
    constrained > 0 ? constrained : Infinity,
  );
  return { processBytes, heapBytes: getHeapStatistics().heap_size_limit };
}

/** The memory for the state of all replicas, in bytes. */
export interface StateBudget {
  readonly totalBytes: number;
  /** The part that may be on the heap. The message index and the ids are in typed arrays, which are outside it. */
  readonly heapBytes: number;
}

/** Derives the budget from the limits. `reservedBytes` is what the configuration needs beyond the defaults. */
export function stateBudget(
  { processBytes, heapBytes }: MemoryLimits,
  reservedBytes = 0,
): StateBudget {
  const own = Math.max(processBytes / 4, processBytes - reservedBytes);
  const usable = Math.max(own / 2, own - OFF_HEAP_BYTES);
  return { totalBytes: partForState(usable), heapBytes: partForState(Math.min(heapBytes, usable)) };
}

/** A quarter of the memory is left to the garbage collector. */
function partForState(usable: number): number {
  return Math.floor(Math.max(usable / 4, usable * 0.75 - WORKING_HEAP_BYTES));
}
