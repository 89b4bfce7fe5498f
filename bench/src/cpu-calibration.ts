/**
 * Measures the machine's current CPU speed, which the results report as `yardstick`. On a shared host the same work can
 * take three times as long an hour later, so CPU times from different runs are comparable only relative to this value.
 */
import { createHash } from "node:crypto";

const BODY = "x".repeat(128);
const ROUNDS = 8;
const HASHES_PER_ROUND = 20_000;

/**
 * Returns the time in µs for an MD5 of 128 bytes, from the fastest of several rounds. Call it while the machine is
 * idle.
 */
export function calibrateCpuMicros(): number {
  let fastest = Number.POSITIVE_INFINITY;
  for (let round = 0; round < ROUNDS; round++) {
    const beganMs = performance.now();
    for (let i = 0; i < HASHES_PER_ROUND; i++) createHash("md5").update(BODY).digest("hex");
    fastest = Math.min(fastest, ((performance.now() - beganMs) * 1_000) / HASHES_PER_ROUND);
  }
  return fastest;
}
