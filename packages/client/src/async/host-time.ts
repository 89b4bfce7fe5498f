/**
 * A monotonic clock that also counts the time during which the machine was suspended.
 *
 * Linux stops the monotonic clock and all timers during a suspension, but leases keep running on the cluster. Without
 * this correction, a worker that wakes up would start on messages that have already been redelivered. With the
 * correction, a suspended machine behaves like a paused process.
 */
import os from "node:os";
import type { Timers } from "../api/transport.ts";

/** The host's three clocks, in milliseconds. */
export interface TimeSources {
  /** May stop while the machine is suspended. */
  monotonicMs(): number;
  /** Keeps running during a suspension, but can be set. */
  wallMs(): number;
  /** Keeps running during a suspension, but is expensive to read. NaN if it is unavailable. */
  uptimeMs(): number;
}

/** A smaller drift between clocks is not treated as a suspension, because some hosts report a coarse uptime. */
const DRIFT_TOLERANCE_MS = 500;
/**
 * Long timers are split into steps of this length, so that a timer that became due during a suspension fires soon after
 * the machine wakes up. The steps also avoid a limit of Node.js, which fires timers longer than 24 days immediately.
 */
const STEP_MS = 1_000;

const HOST: TimeSources = {
  monotonicMs: () => performance.now(),
  wallMs: () => Date.now(),
  uptimeMs: () => {
    try {
      return os.uptime() * 1_000;
    } catch {
      return Number.NaN;
    }
  },
};

/** The production implementation of `Timers`. */
export class HostTime implements Timers {
  readonly #sources: TimeSources;
  #suspendedMs = 0;
  /** The offsets of the other two clocks from the monotonic clock at the last comparison. */
  #wallAheadMs: number;
  #uptimeAheadMs: number;

  constructor(sources: TimeSources = HOST) {
    this.#sources = sources;
    const countedMs = sources.monotonicMs();
    this.#wallAheadMs = sources.wallMs() - countedMs;
    this.#uptimeAheadMs = sources.uptimeMs() - countedMs;
  }

  nowMs(): number {
    const countedMs = this.#sources.monotonicMs();
    const driftMs = this.#sources.wallMs() - countedMs - this.#wallAheadMs;
    return (
      (Math.abs(driftMs) > DRIFT_TOLERANCE_MS ? this.#compare() : countedMs) + this.#suspendedMs
    );
  }

  schedule(delayMs: number, callback: () => void): () => void {
    let timer: NodeJS.Timeout;
    const wait = (leftMs: number): void => {
      if (leftMs <= STEP_MS) {
        timer = setTimeout(callback, leftMs);
        return;
      }
      const beganMs = this.nowMs();
      // Count at least one step, because fake timers in users' tests may run ahead of the clock.
      const passedMs = (): number => Math.max(STEP_MS, this.nowMs() - beganMs);
      timer = setTimeout(() => wait(Math.max(0, leftMs - passedMs())), STEP_MS);
    };
    wait(delayMs);
    return () => clearTimeout(timer);
  }

  /**
   * Measures how far the wall clock and the uptime have both moved ahead of the monotonic clock, and counts that as
   * suspended time. If only the wall clock has moved, the clock was set and nothing is counted. Returns the monotonic
   * time.
   */
  #compare(): number {
    const sources = this.#sources;
    const countedMs = sources.monotonicMs();
    const wallAheadMs = sources.wallMs() - countedMs;
    const uptimeAheadMs = sources.uptimeMs() - countedMs;
    // If the process was paused between the readings above, the pause would be mistaken for a suspension. Read the
    // clocks again.
    if (sources.monotonicMs() - countedMs > DRIFT_TOLERANCE_MS) return this.#compare();
    const gainedMs = Math.min(wallAheadMs - this.#wallAheadMs, uptimeAheadMs - this.#uptimeAheadMs);
    if (gainedMs > DRIFT_TOLERANCE_MS) this.#suspendedMs += gainedMs;
    this.#wallAheadMs = wallAheadMs;
    this.#uptimeAheadMs = uptimeAheadMs;
    return countedMs;
  }
}
