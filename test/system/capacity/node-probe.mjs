/**
 * Preloaded into each node with `node --import`. It records the stalls of the event loop in CPU time, which other
 * processes on the machine do not inflate. Without a cgroup, it also reports the memory limit that one would have.
 */
import { appendFileSync, openSync, readSync } from "node:fs";

/** A recorded stall includes up to this much work from other iterations of the event loop. */
const INTERVAL_MS = 5;
const RECORDED_MS_MIN = 10;
const PAUSES_MAX = 100;

const limit = process.env["CAPACITY_MEMORY_BYTES"];
if (limit !== undefined) process.constrainedMemory = () => Number(limit);

const statistics = openSync("/proc/thread-self/schedstat", "r");
const text = Buffer.alloc(64);

function threadCpuMs() {
  const length = readSync(statistics, text, 0, text.length, 0);
  return Number.parseInt(text.toString("latin1", 0, length), 10) / 1e6;
}

/** The recent pauses of the garbage collector. Node reports each one in a later iteration of the event loop. */
let pauses = [];
new PerformanceObserver((list) => {
  pauses = pauses.concat(list.getEntries()).slice(-PAUSES_MAX);
}).observe({ entryTypes: ["gc"] });

/** Writes the stall, and an estimate of the part that was not spent in the garbage collector. */
function record(from, to) {
  const pausedMs = pauses
    .filter(({ startTime }) => startTime >= from.atMs && startTime < to.atMs)
    .reduce((sum, { duration }) => sum + duration, 0);
  const totalMs = to.cpuMs - from.cpuMs;
  const workMs = totalMs * (1 - pausedMs / (to.atMs - from.atMs));
  appendFileSync(
    process.env["CAPACITY_STALLS_FILE"],
    `${Math.round(totalMs)} ${Math.round(workMs)}\n`,
  );
}

let last = { cpuMs: threadCpuMs(), atMs: performance.now() };
setInterval(() => {
  const [from, to] = [last, { cpuMs: threadCpuMs(), atMs: performance.now() }];
  last = to;
  if (to.cpuMs - from.cpuMs >= RECORDED_MS_MIN) setImmediate(() => setImmediate(record, from, to));
}, INTERVAL_MS).unref();
