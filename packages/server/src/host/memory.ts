/** How much memory the process may have. */
import { totalmem } from "node:os";
import { getHeapStatistics } from "node:v8";

export interface MemoryLimits {
  /** The container's limit, or what the machine has. */
  readonly processBytes: number;
  /** What V8 lets the program's objects take; bodies of messages are outside of it. */
  readonly heapBytes: number;
}

export function memoryLimits(): MemoryLimits {
  // 0, or more than there is, where nothing limits the process.
  const constrained = process.constrainedMemory();
  const processBytes = Math.min(totalmem(), constrained > 0 ? constrained : Infinity);
  return { processBytes, heapBytes: getHeapStatistics().heap_size_limit };
}
