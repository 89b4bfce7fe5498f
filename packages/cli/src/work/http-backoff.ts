/**
 * Slows the worker down while its server postpones every job with HTTP 429 or 503. Otherwise the worker would cycle
 * through the whole backlog at full speed. One such response may concern only its own job or customer, so it takes a
 * long run of them to pause the worker, and a pause is short even if `Retry-After` is long.
 */
import { formatDurationText } from "@kqueuey/contract";
import type { WorkLog } from "./work-log.ts";

/** The worker pauses after this many consecutive postponed jobs. */
const CONSECUTIVE_MAX = 100;
/** The pause doubles within these bounds until the server accepts a job, but never exceeds `Retry-After`. */
const PAUSE_FIRST_MS = 1_000;
const PAUSE_MAX_MS = 60_000;
const LOG_INTERVAL_MS = 60_000;

/** Tracks the postponements of one server. */
export class HttpBackoff {
  readonly #log: WorkLog;
  readonly #nowMs: () => number;
  #consecutive = 0;
  #total = 0;
  #nextPauseMs = PAUSE_FIRST_MS;
  #pause: { readonly reason: string; readonly untilMs: number } | undefined;
  #loggedMs = Number.NEGATIVE_INFINITY;

  constructor(log: WorkLog, nowMs: () => number) {
    this.#log = log;
    this.#nowMs = nowMs;
  }

  /** Why no job may be posted now, or undefined if one may. */
  get pauseReason(): string | undefined {
    const pause = this.#pause;
    return pause !== undefined && this.#nowMs() < pause.untilMs ? pause.reason : undefined;
  }

  /** Records a response that postponed this number of jobs by `delayMs`. */
  recordPostponed(jobs: number, status: number, delayMs: number): void {
    const nowMs = this.#nowMs();
    this.#total += jobs;
    if (nowMs - this.#loggedMs >= LOG_INTERVAL_MS) {
      this.#loggedMs = nowMs;
      const text = `HTTP ${status} postponed a job by ${formatDurationText(delayMs)}`;
      const total = this.#total;
      this.#log("postponed", `${text}; postponements so far: ${total}`, { status, delayMs, total });
    }
    // The requests that were in flight when the pause began do not lengthen it.
    if (this.pauseReason !== undefined) return;
    this.#consecutive += jobs;
    if (this.#consecutive < CONSECUTIVE_MAX) return;
    this.#consecutive = 0;
    const pauseMs = Math.min(this.#nextPauseMs, delayMs);
    this.#nextPauseMs = Math.min(2 * pauseMs, PAUSE_MAX_MS);
    const reason = `it responds to every job with HTTP ${status} (backing off for ${formatDurationText(pauseMs)})`;
    this.#pause = { reason, untilMs: nowMs + pauseMs };
  }

  /** Records any other response. */
  recordAccepted(): void {
    this.#consecutive = 0;
    this.#nextPauseMs = PAUSE_FIRST_MS;
  }
}
