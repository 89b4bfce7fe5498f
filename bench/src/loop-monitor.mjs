/**
 * An event-loop monitor that is preloaded into a process with `node --import`. Twice a second it writes `loop-PID.json`
 * with the longest stall, the longest stall during a checkpoint, the number of checkpoints, the most CPU time used
 * within one stall, and the p99 event-loop delay. Times are in ms. It is plain JavaScript because the monitored process
 * has no TypeScript loader.
 */
import { subscribe } from "node:diagnostics_channel";
import { openSync, readSync } from "node:fs";
import { rename, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { monitorEventLoopDelay } from "node:perf_hooks";

const RESOLUTION_MS = 10;
const folder = process.env["LOOP_MONITOR_FOLDER"];

if (folder !== undefined) {
  const delays = monitorEventLoopDelay({ resolution: RESOLUTION_MS });
  delays.enable();
  const ticks = watchTicks();
  // A synchronous write would itself stall the event loop, for several milliseconds on a busy disk.
  const write = async () => {
    const longestMs = Math.max(0, delays.max / 1e6 - RESOLUTION_MS);
    const p99Ms = Math.max(0, delays.percentile(99) / 1e6 - RESOLUTION_MS);
    const file = join(folder, `loop-${process.pid}.json`);
    const { longestWorkMs, longestInCheckpointMs, checkpoints } = ticks;
    const stats = { longestMs, longestWorkMs, longestInCheckpointMs, checkpoints, p99Ms };
    try {
      // The rename keeps readers from seeing a partial file.
      await writeFile(`${file}.new`, JSON.stringify(stats));
      await rename(`${file}.new`, file);
      setTimeout(() => void write(), 500).unref();
    } catch (error) {
      // The folder may already have been deleted at shutdown.
      if (error.code !== "ENOENT") throw error;
    }
  };
  // Discard the stalls caused by loading the program.
  setTimeout(() => {
    delays.reset();
    ticks.longestWorkMs = 0;
    ticks.longestInCheckpointMs = 0;
  }, 2_000).unref();
  await write();
}

/**
 * Tracks late timer ticks. It records the longest delay of a tick whose interval overlapped a checkpoint, and the most
 * CPU time that the thread used within any delay (Linux only).
 */
function watchTicks() {
  const ticks = { longestWorkMs: 0, longestInCheckpointMs: 0, checkpoints: 0 };
  const running = new Set();
  let ranSinceTick = false;
  subscribe("kqueuey:checkpoint", (message) => {
    ranSinceTick = true;
    if (message.running) {
      running.add(message.group);
      ticks.checkpoints += 1;
    } else {
      running.delete(message.group);
    }
  });
  const read = threadTime();
  let [lastMs, lastWorkMs] = [performance.now(), read()];
  setInterval(() => {
    const [nowMs, workMs] = [performance.now(), read()];
    const lateMs = nowMs - lastMs - RESOLUTION_MS;
    ticks.longestWorkMs = Math.max(ticks.longestWorkMs, Math.min(lateMs, workMs - lastWorkMs));
    if (ranSinceTick || running.size > 0) {
      ticks.longestInCheckpointMs = Math.max(ticks.longestInCheckpointMs, lateMs);
    }
    ranSinceTick = false;
    [lastMs, lastWorkMs] = [nowMs, workMs];
  }, RESOLUTION_MS).unref();
  return ticks;
}

function threadTime() {
  try {
    const fd = openSync("/proc/thread-self/schedstat", "r");
    const text = Buffer.alloc(64);
    return () => Number.parseInt(text.latin1Slice(0, readSync(fd, text, 0, 64, 0)), 10) / 1e6;
  } catch {
    return () => 0;
  }
}
