/**
 * Preloaded into each node with `node --import`. Once a second, it writes the process's memory and event-loop delay to
 * a file named after its process id. It is plain JavaScript because nodes run without the TypeScript loader.
 */
import { renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { monitorEventLoopDelay } from "node:perf_hooks";
import { getHeapStatistics, setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";

const RESOLUTION_MS = 10;
/** A forced collection pauses the node, so it is rare enough not to move the trend of the latencies. */
const COLLECT_EVERY_MS = 20_000;
const folder = process.env["SYSTEM_TEST_FOLDER"];

setFlagsFromString("--expose-gc");
const collectGarbage = runInNewContext("gc");

/**
 * Returns the live objects of the heap, and the resident memory outside the heap. Neither includes the free space that
 * V8 keeps, which grows in steps for a long time although nothing leaks.
 */
export function measureMemory() {
  // The second collection waits until the buffers that the first has found dead are freed.
  collectGarbage();
  collectGarbage({ type: "minor" });
  const heap = getHeapStatistics();
  const outsideHeapBytes = process.memoryUsage.rss() - heap.total_physical_size;
  return { liveHeapBytes: heap.used_heap_size, outsideHeapBytes };
}

if (folder !== undefined) {
  const delays = monitorEventLoopDelay({ resolution: RESOLUTION_MS });
  delays.enable();
  let memory = measureMemory();
  setInterval(() => {
    memory = measureMemory();
  }, COLLECT_EVERY_MS).unref();
  const path = join(folder, `monitor-${process.pid}.json`);
  const write = () => {
    const loopMs = Math.max(0, delays.percentile(99) / 1e6 - RESOLUTION_MS);
    delays.reset();
    writeFileSync(`${path}.new`, JSON.stringify({ ...memory, loopMs }));
    renameSync(`${path}.new`, path);
  };
  setInterval(write, 1_000).unref();
}
