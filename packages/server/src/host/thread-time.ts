/**
 * Measures the CPU time of the calling thread, which shows how much work an event-loop iteration did regardless of
 * other threads and processes. Only Linux provides it. Other platforms report the CPU time of the whole process.
 */
import { openSync, readSync } from "node:fs";

const FILE = "/proc/thread-self/schedstat";

/** Returns a function that reads the accumulated CPU time in ms. Each call takes about two microseconds. */
export function threadTime(file: string = FILE): () => number {
  const fd = tryOpen(file);
  const text = Buffer.alloc(64);
  return () => {
    if (fd !== undefined) {
      // The format is "run wait slices", the first two in ns, for the thread that opened the file.
      const length = readSync(fd, text, 0, text.length, 0);
      const run = Number.parseInt(text.toString("latin1", 0, length), 10);
      if (Number.isFinite(run)) return run / 1e6;
    }
    const { user, system } = process.cpuUsage();
    return (user + system) / 1_000;
  };
}

function tryOpen(file: string): number | undefined {
  try {
    return openSync(file, "r");
  } catch {
    return undefined;
  }
}
