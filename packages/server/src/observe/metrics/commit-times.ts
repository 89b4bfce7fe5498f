/**
 * Samples the commit latency: the time from when this node appends an entry as leader until a quorum has it on disk and
 * it is applied. Only one entry is tracked at a time, so the overhead is negligible.
 */
import type { MonotonicMs } from "@kqueuey/base";
import { Histogram } from "./histogram.ts";

/** The minimum interval between samples, which gives at most 100 per second. */
const EVERY_MS = 10;

/** The state of this node's Raft log. */
export interface WatchedLog {
  isLeader(): boolean;
  lastIndex(): number;
  appliedIndex(): number;
}

/** Collects the sampled commit latencies in a histogram. */
export class CommitTimes {
  readonly times: Histogram = new Histogram();
  readonly #log: WatchedLog;
  /** The entry being tracked, and when it was appended. */
  #followed: { readonly index: number; readonly sinceMs: number } | undefined;
  /** The last index after the previous engine iteration, or undefined if it was not sampled. */
  #endedAt: number | undefined;
  #nextMs = 0;

  constructor(log: WatchedLog) {
    this.#log = log;
  }

  /** Call after each engine iteration, with the time at which it started. */
  look(nowMs: MonotonicMs): void {
    if (!this.#log.isLeader()) {
      this.#followed = undefined;
      this.#endedAt = undefined;
      return;
    }
    if (this.#followed !== undefined) {
      if (this.#log.appliedIndex() < this.#followed.index) return;
      this.times.note(nowMs - this.#followed.sinceMs);
      this.#followed = undefined;
      this.#nextMs = nowMs + EVERY_MS;
    }
    if (nowMs < this.#nextMs) return;
    const index = this.#log.lastIndex();
    if (this.#endedAt !== undefined && index > this.#endedAt) {
      this.#followed = { index, sinceMs: nowMs };
      this.#endedAt = undefined;
    } else this.#endedAt = index;
  }
}
