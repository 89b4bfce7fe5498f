/**
 * Loaded into a node before its own code (`node --import`): writes what only the process itself knows to a file
 * named for it, once a second. Plain JavaScript, because the node is.
 */
import { renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { constants, monitorEventLoopDelay, PerformanceObserver } from "node:perf_hooks";

const RESOLUTION_MS = 10;
const folder = process.env["SYSTEM_TEST_FOLDER"];

if (folder !== undefined) {
  const delays = monitorEventLoopDelay({ resolution: RESOLUTION_MS });
  delays.enable();
  // Between two collections of everything the heap is mostly garbage, for minutes: only what one leaves is held.
  let heldBytes = usedBytes();
  new PerformanceObserver((list) => {
    const isWhole = ({ detail }) => detail.kind === constants.NODE_PERFORMANCE_GC_MAJOR;
    if (list.getEntries().some(isWhole)) heldBytes = usedBytes();
  }).observe({ entryTypes: ["gc"] });
  const path = join(folder, `monitor-${process.pid}.json`);
  const write = () => {
    const loopMs = Math.max(0, delays.percentile(99) / 1e6 - RESOLUTION_MS);
    delays.reset();
    writeFileSync(`${path}.new`, JSON.stringify({ heldBytes, loopMs }));
    renameSync(`${path}.new`, path);
  };
  setInterval(write, 1_000).unref();
}

function usedBytes() {
  const { heapUsed, external } = process.memoryUsage();
  return heapUsed + external;
}
