/**
 * Measures a node's load by its stalls. A stall is a long interval between two runs of the engine, during which the
 * process waited for a processor, collected garbage or was blocked. A single stall has ended by the time that it is
 * noticed, so only repeated stalls count as overload.
 *
 * A node often looks healthy as soon as it stops leading, because leading caused its load. It therefore continues to
 * report overload for a backoff period after it has given up leadership.
 */
import { SLEEP_MS_MAX } from "../clock/tick-intervals.ts";
import type { NodeLoad } from "../wire/health-report.ts";

/** A node is overloaded if it had `OVERLOAD_STALLS` stalls within this time, and steady if it had no delay. */
const WINDOW_MS = 15_000;
const OVERLOAD_STALLS = 3;
/** A delay is this fraction of a stall. The margin keeps nodes with similar loads from exchanging leadership. */
const DELAY_FRACTION = 2 / 3;
/** The backoff doubles each time. It starts again from the minimum once it has not been needed for the maximum. */
const BACKOFF_MS = { min: 30_000, max: 960_000 };

/** Tracks the stalls of this process. */
export class StallDetector {
  readonly #stallMs: number;
  /** When the last `OVERLOAD_STALLS` stalls ended, oldest first. */
  readonly #stallsAtMs: number[] = new Array(OVERLOAD_STALLS).fill(Number.NEGATIVE_INFINITY);
  #delayedAtMs = Number.NEGATIVE_INFINITY;
  #backoffMs = 0;
  #backoffUntilMs = Number.NEGATIVE_INFINITY;
  #hasRun = false;
  #nowMs = 0;
  #runningMs = 0;

  constructor(electionTimeoutMs: number) {
    this.#stallMs = Math.max(electionTimeoutMs / 2, 2 * SLEEP_MS_MAX);
  }

  /** A clock that skips stalls, during which this node could not have heard from its peers. */
  get runningMs(): number {
    return this.#runningMs;
  }

  /** True if this node has stalled repeatedly in the recent past. */
  get isStalling(): boolean {
    return this.#stallsAtMs.every((atMs) => this.#nowMs - atMs < WINDOW_MS);
  }

  /** The load that this node reports to its peers. */
  get load(): NodeLoad {
    if (this.isStalling || this.#nowMs < this.#backoffUntilMs) return "overloaded";
    return this.#nowMs - this.#delayedAtMs < WINDOW_MS ? "delayed" : "steady";
  }

  /**
   * Records the start of an engine run, which followed a planned sleep of `sleepMs`. Returns the length of the stall
   * that preceded the run, or 0.
   */
  recordRun(nowMs: number, sleepMs = 0): number {
    const gapMs = this.#hasRun ? nowMs - this.#nowMs : 0;
    // A new process has missed the stalls that its peers still count, so it must not look healthier than they do.
    if (!this.#hasRun) this.#delayedAtMs = nowMs;
    this.#hasRun = true;
    this.#nowMs = nowMs;
    this.#runningMs += Math.min(gapMs, this.#stallMs);
    // The thresholds allow for an ordinary sleep. The longer sleep of a quiescent node is no sign of load.
    const loadMs = gapMs - Math.max(0, sleepMs - SLEEP_MS_MAX);
    if (loadMs > this.#stallMs * DELAY_FRACTION) this.#delayedAtMs = nowMs;
    if (loadMs <= this.#stallMs) return 0;
    this.#stallsAtMs.shift();
    this.#stallsAtMs.push(nowMs);
    return gapMs;
  }

  /** Starts a backoff period, unless one is running, because this node gives up leadership for its load. */
  backOff(): void {
    const sinceLastMs = this.#nowMs - this.#backoffUntilMs;
    if (sinceLastMs < 0) return;
    const { min, max } = BACKOFF_MS;
    this.#backoffMs = sinceLastMs >= max ? min : Math.min(2 * this.#backoffMs, max);
    this.#backoffUntilMs = this.#nowMs + this.#backoffMs;
  }
}
