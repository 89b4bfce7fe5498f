/**
 * Notices when the renewal thread keeps returning a worker's jobs before any of them starts. That happens if the
 * process blocks in every iteration of its event loop, so that each poll and each claim spans a block. There may be no
 * other worker, so a *starved* worker hides its polls and its waiting jobs from the thread for a while.
 */
import type { Timers } from "../api/transport.ts";

/** Jobs that the worker loses within this time of each other were lost in the same block. */
const SAME_BLOCK_MS = 500;
const STARVED_MS = 60_000;

/** Tracks whether one worker is starved. */
export class Starvation {
  readonly #timers: Timers;
  /** When the worker first lost a job to the thread, unless it has started one since. */
  #firstLossMs: number | undefined;
  #endsMs = Number.NEGATIVE_INFINITY;

  constructor(timers: Timers) {
    this.#timers = timers;
  }

  get isStarved(): boolean {
    return this.#timers.nowMs() < this.#endsMs;
  }

  recordStart(): void {
    this.#firstLossMs = undefined;
  }

  recordLoss(): void {
    const nowMs = this.#timers.nowMs();
    this.#firstLossMs ??= nowMs;
    if (nowMs - this.#firstLossMs > SAME_BLOCK_MS) this.#endsMs = nowMs + STARVED_MS;
  }
}
