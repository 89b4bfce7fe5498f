/** Garbage collection helpers for the tests that check that memory is freed. */
import { getHeapStatistics, setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { must } from "@kqueuey/base";

setFlagsFromString("--expose-gc");
/** Created once, because each call creates a V8 context that is larger than the growth being measured. */
const collect: unknown = runInNewContext("gc");

/**
 * Collects garbage in the next event-loop iteration, because a WeakRef keeps its target alive until the current one
 * ends.
 */
export async function collectGarbage(): Promise<void> {
  await new Promise((resolve) => setImmediate(resolve));
  if (typeof collect === "function") collect();
}

/**
 * Returns the heap growth in bytes caused by the result of `make`. The median of five runs filters out other
 * allocations.
 */
export function heapGrowth(make: () => unknown): number {
  const made: unknown[] = [];
  const growths = Array.from({ length: 5 }, () => {
    const before = heapBytes();
    made.push(make());
    return heapBytes() - before;
  });
  return must(growths.toSorted((a, b) => a - b)[2], "the median");
}

function heapBytes(): number {
  if (typeof collect === "function") collect();
  return getHeapStatistics().used_heap_size;
}
