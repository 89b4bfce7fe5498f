/** Reads the memory limits of this process, for metrics, the number of edges and the budget for job state. */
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

/** Returns the memory for the job state of all replicas. A quarter of the heap is left to the garbage collector. */
export function jobMemoryBudget({ processBytes, heapBytes }: MemoryLimits): number {
  const usable = Math.min(heapBytes, Math.max(processBytes / 2, processBytes - OFF_HEAP_BYTES));
  return Math.floor(Math.max(usable / 4, usable * 0.75 - WORKING_HEAP_BYTES));
}
