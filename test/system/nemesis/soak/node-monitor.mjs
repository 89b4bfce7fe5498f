/**
 * Preloaded into each node with `node --import`. Once a second, it writes the process's retained heap and event-loop
 * delay to a file named after its process id. It is plain JavaScript because nodes run without the TypeScript loader.
 */
import { renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { constants, monitorEventLoopDelay, PerformanceObserver } from "node:perf_hooks";

const RESOLUTION_MS = 10;
const folder = process.env["SYSTEM_TEST_FOLDER"];

if (folder !== undefined) {
  const delays = monitorEventLoopDelay({ resolution: RESOLUTION_MS });
  delays.enable();
  // Between major collections the heap is mostly garbage, for minutes at a time, so it is measured just after one.
  let heldBytes = usedBytes();
  new PerformanceObserver((list) => {
    const isMajor = ({ detail }) => detail.kind === constants.NODE_PERFORMANCE_GC_MAJOR;
    if (list.getEntries().some(isMajor)) heldBytes = usedBytes();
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
