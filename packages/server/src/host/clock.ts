/**
 * The host's clocks: `Date`, which may be wrong and may jump, and a monotonic one that counts all time.
 *
 * Linux stops the monotonic clock while a machine is suspended; leases and delays would be late by a laptop's whole
 * night. The time since the machine was started goes on. So whenever the wall clock says that more passed than the
 * monotonic clock does, and once a second, that third clock is asked, and what it gained is added. To the engine a
 * suspended machine is then what a paused process is.
 */
import { readFileSync } from "node:fs";
import { type Clock, type MonotonicMs, monotonic, type WallTimeMs, wallTime } from "@kqueuey/base";

/** Where the host's times come from, ms. */
export interface ClockSources {
  /** Never goes back; may stop while the machine is suspended. */
  readonly monotonicMs: () => number;
  readonly wallMs: () => number;
  /**
   * Since the machine was started, suspensions included, in steps of 10 ms; undefined while nobody can tell, absent
   * where `monotonicMs` has them.
   */
  readonly uptimeMs?: () => number | undefined;
}

/** What the clocks did since it was asked last. */
export interface ClockNews {
  /** How long the machine was suspended. */
  readonly suspendedMs: number;
  /** By how much the wall clock was set: forward, or back (negative). */
  readonly steppedMs: number;
}

const LOOK_EVERY_MS = 1_000;
/** Clocks that differ by more than this since they were compared last did not merely drift. */
const APART_MS = 250;
/** Suspensions in sum; shorter ones are not told from the steps in which `uptimeMs` goes. */
const SUSPENDED_MIN_MS = 500;
/** Two clocks are compared only if both were read within this time. */
const SAME_MOMENT_MS = 20;

export class HostClock implements Clock {
  readonly #sources: ClockSources;
  /** What `uptimeMs` was ahead by when it was told first. */
  #uptimeAheadMs: number | undefined;
  #suspendedMs = 0;
  /** Wall clock less monotonic clock when they were compared last. */
  #wallAheadMs: number;
  #nextLookMs = 0;
  #steppedMs = 0;
  #toldSuspendedMs = 0;

  constructor(sources: ClockSources) {
    this.#sources = sources;
    const countedMs = sources.monotonicMs();
    this.#wallAheadMs = sources.wallMs() - countedMs;
  }

  nowMs(): WallTimeMs {
    return wallTime(this.#sources.wallMs());
  }

  monotonicMs(): MonotonicMs {
    const counted = this.#sources.monotonicMs();
    const apart = this.#sources.wallMs() - counted - this.#suspendedMs - this.#wallAheadMs;
    if (Math.abs(apart) > APART_MS || counted >= this.#nextLookMs) this.#look(counted);
    return monotonic(counted + this.#suspendedMs);
  }

  /** What happened to the clocks since the last call. */
  takeNews(): ClockNews {
    const news = {
      suspendedMs: this.#suspendedMs - this.#toldSuspendedMs,
      steppedMs: this.#steppedMs,
    };
    this.#toldSuspendedMs = this.#suspendedMs;
    this.#steppedMs = 0;
    return news;
  }

  #look(countedMs: number): void {
    const { monotonicMs, wallMs } = this.#sources;
    const uptimeMs = this.#sources.uptimeMs?.();
    if (uptimeMs !== undefined) {
      // Held between the two readings: what passed meanwhile is no gain. The next reading compares again.
      if (monotonicMs() - countedMs > SAME_MOMENT_MS) return;
      this.#uptimeAheadMs ??= uptimeMs - countedMs;
      const gainedMs = Math.round(uptimeMs - countedMs - this.#uptimeAheadMs);
      if (gainedMs - this.#suspendedMs > SUSPENDED_MIN_MS) this.#suspendedMs = gainedMs;
    }
    this.#nextLookMs = countedMs + LOOK_EVERY_MS;
    const wallAheadMs = wallMs() - countedMs - this.#suspendedMs;
    const apart = wallAheadMs - this.#wallAheadMs;
    if (Math.abs(apart) > APART_MS) this.#steppedMs += Math.round(apart);
    this.#wallAheadMs = wallAheadMs;
  }
}

/**
 * By the file alone: where it can't be read for a moment, `os.uptime()` tells the host's time in the place of a
 * container's, which began later, and all leases would end as if the machine had slept for days.
 */
export function readUptimeMs(file: string = "/proc/uptime"): number | undefined {
  try {
    const seconds = Number.parseFloat(readFileSync(file, "latin1"));
    // Some containers are told 0 while their host does not know.
    return seconds > 0 ? seconds * 1_000 : undefined;
  } catch {
    return undefined;
  }
}

/** This host's. */
export const nodeClock: HostClock = new HostClock({
  monotonicMs: () => performance.now(),
  wallMs: () => Date.now(),
  ...(process.platform === "linux" ? { uptimeMs: () => readUptimeMs() } : {}),
});
