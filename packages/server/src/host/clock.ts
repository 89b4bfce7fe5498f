/**
 * The host's clocks: the wall clock, which may be wrong or jump, and a monotonic clock that also counts suspended time.
 *
 * Linux stops the monotonic clock while the machine is suspended. If a laptop sleeps for a night, leases and delays
 * would expire that much later. The system uptime keeps running during a suspension. This clock therefore reads the
 * uptime once a second, and whenever the wall clock has diverged from the monotonic clock, and adds the time that was
 * missed. To the engine, a suspended machine then looks like a paused process.
 */
import { readFileSync } from "node:fs";
import { type Clock, type MonotonicMs, monotonic, type WallTimeMs, wallTime } from "@kqueuey/base";

/** The underlying time sources, in ms. */
export interface ClockSources {
  /** Never goes back; may stop while the machine is suspended. */
  readonly monotonicMs: () => number;
  readonly wallMs: () => number;
  /**
   * The time since boot including suspensions, with 10 ms resolution, or undefined if it cannot be read at the moment.
   * It is undefined on platforms where `monotonicMs` includes suspensions.
   */
  readonly uptimeMs: (() => number | undefined) | undefined;
}

/** The clock anomalies detected since the last query. */
export interface ClockAnomalies {
  /** How long the machine was suspended. */
  readonly suspendedMs: number;
  /** How far the wall clock was stepped. A negative value means backwards. */
  readonly steppedMs: number;
}

const COMPARE_INTERVAL_MS = 1_000;
/** A divergence of more than this between two comparisons is a step or a suspension, not drift. */
const DIVERGENCE_MAX_MS = 250;
/**
 * The minimum accumulated suspension that is counted. Shorter ones cannot be told apart from the resolution of
 * `uptimeMs`.
 */
const SUSPENDED_MIN_MS = 500;
/** Two clocks are compared only if both were read within this time. */
const SAME_MOMENT_MS = 20;

/** The `Clock` implementation that compensates for suspension and detects wall-clock steps. */
export class HostClock implements Clock {
  readonly #sources: ClockSources;
  /** The offset of `uptimeMs` from the monotonic clock at its first reading. */
  #uptimeAheadMs: number | undefined;
  #suspendedMs = 0;
  /** The offset of the wall clock from the monotonic clock at the last comparison, if there was one. */
  #wallAheadMs: number | undefined;
  #nextCompareMs = 0;
  #steppedMs = 0;
  #reportedSuspendedMs = 0;

  constructor(sources: ClockSources) {
    this.#sources = sources;
    this.#compareClocks(sources.monotonicMs());
  }

  nowMs(): WallTimeMs {
    return wallTime(this.#sources.wallMs());
  }

  monotonicMs(): MonotonicMs {
    const counted = this.#sources.monotonicMs();
    const wallAheadMs = this.#sources.wallMs() - counted - this.#suspendedMs;
    const divergence = wallAheadMs - (this.#wallAheadMs ?? wallAheadMs);
    if (Math.abs(divergence) > DIVERGENCE_MAX_MS || counted >= this.#nextCompareMs)
      this.#compareClocks(counted);
    return monotonic(counted + this.#suspendedMs);
  }

  /** Returns the anomalies since the previous call. */
  takeAnomalies(): ClockAnomalies {
    const anomalies = {
      suspendedMs: this.#suspendedMs - this.#reportedSuspendedMs,
      steppedMs: this.#steppedMs,
    };
    this.#reportedSuspendedMs = this.#suspendedMs;
    this.#steppedMs = 0;
    return anomalies;
  }

  #compareClocks(countedMs: number): void {
    const wallMs = this.#sources.wallMs();
    const uptimeMs = this.#sources.uptimeMs?.();
    // If the process stalled between the readings, their difference is neither a suspension nor a step. The next
    // reading tries again.
    if (this.#sources.monotonicMs() - countedMs > SAME_MOMENT_MS) return;
    if (uptimeMs !== undefined) {
      this.#uptimeAheadMs ??= uptimeMs - countedMs;
      const gainedMs = Math.round(uptimeMs - countedMs - this.#uptimeAheadMs);
      if (gainedMs - this.#suspendedMs > SUSPENDED_MIN_MS) this.#suspendedMs = gainedMs;
    }
    this.#nextCompareMs = countedMs + COMPARE_INTERVAL_MS;
    const wallAheadMs = wallMs - countedMs - this.#suspendedMs;
    const divergence = wallAheadMs - (this.#wallAheadMs ?? wallAheadMs);
    if (Math.abs(divergence) > DIVERGENCE_MAX_MS) this.#steppedMs += Math.round(divergence);
    this.#wallAheadMs = wallAheadMs;
  }
}

/**
 * Reads the uptime directly from `file`. `os.uptime()` is unsuitable: if the file is briefly unreadable, it returns the
 * host's uptime instead of the container's. All leases would then expire as if the machine had been suspended for days.
 */
export function readUptimeMs(file: string = "/proc/uptime"): number | undefined {
  try {
    const seconds = Number.parseFloat(readFileSync(file, "latin1"));
    // Some container runtimes report 0 while the value is unavailable.
    return seconds > 0 ? seconds * 1_000 : undefined;
  } catch {
    return undefined;
  }
}

/** The clock of this process. */
export const nodeClock: HostClock = new HostClock({
  monotonicMs: () => performance.now(),
  wallMs: () => Date.now(),
  uptimeMs: process.platform === "linux" ? () => readUptimeMs() : undefined,
});
