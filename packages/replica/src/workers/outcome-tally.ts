/** Counts how the recent attempts of a queue, a host or a worker have ended. */
import type { Outcomes } from "../api/worker-activity.ts";

/** An attempt is recent for one to two of these periods. */
export const RECENT_PERIOD_MS = 300_000;
const FAILURE_TIMES_MAX = 16;
const FAILING_JOBS_MAX = 16;

/** Returns the whole milliseconds since a time. */
export function ageOf(atMs: number, nowMs: number): number {
  return Math.max(0, Math.round(nowMs - atMs));
}

/** The counts of the current and the previous period. */
export class OutcomeTally {
  /** The time of the last success or failure. */
  endedAtMs: number = Number.NEGATIVE_INFINITY;
  #period = 0;
  #current = { finished: 0, failed: 0 };
  #previous = { finished: 0, failed: 0 };
  #consecutiveFailures = 0;
  /** The sequence numbers of the jobs among the consecutive failures. */
  #failingJobs: Set<number> | undefined;
  #lastFailure = "";
  #finishedAtMs: number | undefined;
  readonly #failedAtMs: number[] = [];

  countFinished(count: number, nowMs: number): void {
    this.#advance(nowMs);
    this.#current.finished += count;
    this.#consecutiveFailures = 0;
    this.#failingJobs = undefined;
    this.#finishedAtMs = nowMs;
    this.endedAtMs = nowMs;
  }

  countFailure(sequence: number, failure: string, nowMs: number): void {
    this.#advance(nowMs);
    this.#current.failed += 1;
    this.#consecutiveFailures += 1;
    this.#failingJobs ??= new Set();
    if (this.#failingJobs.size < FAILING_JOBS_MAX) this.#failingJobs.add(sequence);
    this.#lastFailure = failure;
    if (this.#failedAtMs.unshift(nowMs) > FAILURE_TIMES_MAX) this.#failedAtMs.pop();
    this.endedAtMs = nowMs;
  }

  read(host: string, nowMs: number): Outcomes {
    this.#advance(nowMs);
    return {
      host,
      finished: this.#current.finished + this.#previous.finished,
      failed: this.#current.failed + this.#previous.failed,
      consecutiveFailures: this.#consecutiveFailures,
      failingJobs: this.#failingJobs?.size ?? 0,
      lastFailure: this.#lastFailure,
      lastFinishedAgoMs:
        this.#finishedAtMs === undefined ? undefined : ageOf(this.#finishedAtMs, nowMs),
      failedAgoMs: this.#failedAtMs.map((atMs) => ageOf(atMs, nowMs)),
    };
  }

  #advance(nowMs: number): void {
    const period = Math.floor(nowMs / RECENT_PERIOD_MS);
    if (period <= this.#period) return;
    this.#previous = period === this.#period + 1 ? this.#current : { finished: 0, failed: 0 };
    this.#current = { finished: 0, failed: 0 };
    this.#period = period;
  }
}
