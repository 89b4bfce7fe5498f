/** Detects memory leaks during a campaign by measuring the memory that is retained after garbage collection. */
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";

/** The limit is generous because caches fill and code is compiled. Retaining the inputs would still exceed it. */
const GROWTH_BYTES_MAX: number = 64 * 1_048_576;

const collect = findCollector();

/** Returns the bytes retained on and off the heap after garbage collection. */
export function retainedBytes(): number {
  collect();
  collect();
  const { heapUsed, external } = process.memoryUsage();
  return heapUsed + external;
}

/** Returns an error message if memory grew too much since `before`, not counting the fuzzer's own `expected` bytes. */
export function describeGrowth(before: number, expected: number): string | undefined {
  const grown = retainedBytes() - before - expected;
  if (grown <= GROWTH_BYTES_MAX) return undefined;
  return `possible leak: retained memory grew by ${Math.round(grown / 1_048_576)} MiB`;
}

function findCollector(): () => void {
  setFlagsFromString("--expose-gc");
  const found: unknown = runInNewContext("gc");
  if (typeof found !== "function") return () => undefined;
  return () => {
    found();
  };
}
