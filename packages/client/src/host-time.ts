/**
 * The host's time with its suspensions. Linux stops the monotonic clock and all timers while a machine sleeps, and the
 * nodes' leases run on: a worker would begin messages that others have by now. With this, a suspended machine is what a
 * paused process is.
 */
import os from "node:os";
import type { Timers } from "./transport.ts";

/** Where the host's times come from, ms. */
export interface TimeSources {
  /** May stop while the machine is suspended. */
  monotonicMs(): number;
  /** Goes on then, and may be set. */
  wallMs(): number;
  /** Goes on then, and is dear to ask; NaN where nobody tells. */
  uptimeMs(): number;
}

/** Clocks that came apart by less did not stop: some hosts tell their uptime in coarse steps. */
const APART_MS = 500;
/**
 * A longer wait is made of such steps, so that it ends soon after a suspension that outlasted it; and Node ends at once
 * what is to wait for more than 24 days.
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

export class HostTime implements Timers {
  readonly #sources: TimeSources;
  #suspendedMs = 0;
  /** What the two other clocks were ahead of the monotonic one when they were compared last. */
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
    const apartMs = this.#sources.wallMs() - countedMs - this.#wallAheadMs;
    return (Math.abs(apartMs) > APART_MS ? this.#compare() : countedMs) + this.#suspendedMs;
  }

  schedule(delayMs: number, callback: () => void): () => void {
    let timer: NodeJS.Timeout;
    const wait = (leftMs: number): void => {
      if (leftMs <= STEP_MS) {
        timer = setTimeout(callback, leftMs);
        return;
      }
      const beganMs = this.nowMs();
      // At least a step: the tests of users may have timers that run ahead of the clock.
      const passedMs = (): number => Math.max(STEP_MS, this.nowMs() - beganMs);
      timer = setTimeout(() => wait(Math.max(0, leftMs - passedMs())), STEP_MS);
    };
    wait(delayMs);
    return () => clearTimeout(timer);
  }

  /** What both gained was a suspension: a wall clock that was set gains alone. Returns the monotonic time. */
  #compare(): number {
    const sources = this.#sources;
    const countedMs = sources.monotonicMs();
    const wallAheadMs = sources.wallMs() - countedMs;
    const uptimeAheadMs = sources.uptimeMs() - countedMs;
    // A pause between the readings would look like a suspension, and count twice.
    if (sources.monotonicMs() - countedMs > APART_MS) return this.#compare();
    const gainedMs = Math.min(wallAheadMs - this.#wallAheadMs, uptimeAheadMs - this.#uptimeAheadMs);
    if (gainedMs > APART_MS) this.#suspendedMs += gainedMs;
    this.#wallAheadMs = wallAheadMs;
    this.#uptimeAheadMs = uptimeAheadMs;
    return countedMs;
  }
}
