/** Reads the memory limits of this process, for metrics and for the number of edges. */
import { totalmem } from "node:os";
import { getHeapStatistics } from "node:v8";
import { memoryQuota } from "./control-group.ts";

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
