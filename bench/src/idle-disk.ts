/**
 * Waits between runs until the disk is idle. Deleting a run's data can stall synchronous writes for 0.1 to 0.6 s
 * several seconds later, which would distort the next run.
 */
import fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";

const BLOCK = new Uint8Array(4_096);
const PROBE_INTERVAL_MS = 5;
/** An fsynced write that takes longer than this was delayed by other disk activity. */
const SLOW_MS = 15;
/**
 * The disk counts as idle after this long without a slow write. The file system's journal commits every 5 s, but an
 * fsync of a new file forces an earlier commit.
 */
const IDLE_MS = 3_000;
const TIMEOUT_MS = 30_000;

/** Probes the disk of the temporary folder until it is idle, or for at most 30 s. */
export async function waitForIdleDisk(): Promise<void> {
  const folder = fs.mkdtempSync(join(tmpdir(), "kqueuey-bench-probe-"));
  const file = fs.openSync(join(folder, "probe"), "w");
  try {
    const beganMs = performance.now();
    let idleSinceMs = beganMs;
    while (performance.now() - idleSinceMs < IDLE_MS) {
      if (performance.now() - beganMs > TIMEOUT_MS) return;
      const writeMs = performance.now();
      fs.writeSync(file, BLOCK, 0, BLOCK.length, 0);
      fs.fsyncSync(file);
      if (performance.now() - writeMs > SLOW_MS) idleSinceMs = performance.now();
      await pause(PROBE_INTERVAL_MS);
    }
  } finally {
    fs.closeSync(file);
    fs.rmSync(folder, { recursive: true, force: true });
  }
}
