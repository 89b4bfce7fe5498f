/**
 * Preloaded into each node with `node --import`. It records the stalls of the event loop in CPU time, which other
 * processes on the machine do not inflate. Without a cgroup, it also reports the memory limit that one would have.
 */
import { appendFileSync, openSync, readSync } from "node:fs";

/** A recorded stall includes up to this much work from other iterations of the event loop. */
const INTERVAL_MS = 5;
const RECORDED_MS_MIN = 10;

const limit = process.env["CAPACITY_MEMORY_BYTES"];
if (limit !== undefined) process.constrainedMemory = () => Number(limit);

const statistics = openSync("/proc/thread-self/schedstat", "r");
const text = Buffer.alloc(64);

function threadCpuMs() {
  const length = readSync(statistics, text, 0, text.length, 0);
  return Number.parseInt(text.toString("latin1", 0, length), 10) / 1e6;
}

let lastMs = threadCpuMs();
setInterval(() => {
  const stallMs = threadCpuMs() - lastMs;
  lastMs += stallMs;
  if (stallMs >= RECORDED_MS_MIN)
    appendFileSync(process.env["CAPACITY_STALLS_FILE"], `${Math.round(stallMs)}\n`);
}, INTERVAL_MS).unref();
