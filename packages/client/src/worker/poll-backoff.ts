/** Decides how long a worker waits after a failed or empty poll, and which failures it reports. */
import { KQueueyError } from "@kqueuey/contract";

/** The backoff doubles with each consecutive failure, within these bounds. */
const FIRST_MS = 1_000;
const MAX_MS = 30_000;
/** How often a missing queue is polled, so that work starts soon after the queue is created. */
const MISSING_QUEUE_MS = 500;

/** The minimum interval between the starts of empty polls, which prevents a busy loop when `waitMs` is 0. */
const EMPTY_MS = 100;

/** Returns how long to wait after an empty poll that started at `startedMs`. Zero or less means no wait. */
export function pauseAfterEmpty(startedMs: number, nowMs: number): number {
  return startedMs + EMPTY_MS - nowMs;
}

/** The reaction to one failed poll. */
export interface PollPause {
  readonly pauseMs: number;
  /** False if a failure was reported recently. */
  readonly shouldReport: boolean;
}

/** Tracks the consecutive poll failures of one worker. */
export class PollBackoff {
  #failures = 0;
  /** Failures before this time are not reported again. */
  #nextReportMs = 0;

  reset(): void {
    this.#failures = 0;
    this.#nextReportMs = 0;
  }

  after(error: unknown, nowMs: number): PollPause {
    let pauseMs = this.#nextReportMs - nowMs;
    const shouldReport = pauseMs <= 0;
    if (shouldReport) {
      pauseMs = Math.min(MAX_MS, FIRST_MS * 2 ** this.#failures);
      this.#failures += 1;
      this.#nextReportMs = nowMs + pauseMs;
    }
    const isMissing = KQueueyError.is(error) && error.code === "QUEUE_NOT_FOUND";
    return {
      pauseMs: isMissing ? Math.min(pauseMs, MISSING_QUEUE_MS) : pauseMs,
      shouldReport,
    };
  }
}
