/**
 * Samples the commit latency: the time from when this node appends an entry as leader until a quorum has it on disk and
 * it is applied. Only one entry is tracked at a time, so the overhead is negligible.
 */
import type { MonotonicMs } from "@kqueuey/base";
import { Histogram } from "./histogram.ts";

/** The minimum interval between samples, which gives at most 100 per second. */
const SAMPLE_INTERVAL_MS = 10;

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
  #tracked: { readonly index: number; readonly sinceMs: number } | undefined;
  /** The last index after the previous engine iteration, or undefined if it was not sampled. */
  #previousLastIndex: number | undefined;
  #nextMs = 0;

  constructor(log: WatchedLog) {
    this.#log = log;
  }

  /** Call after each engine iteration, with the time at which it started. */
  sample(nowMs: MonotonicMs): void {
    if (!this.#log.isLeader()) {
      this.#tracked = undefined;
      this.#previousLastIndex = undefined;
      return;
    }
    if (this.#tracked !== undefined) {
      if (this.#log.appliedIndex() < this.#tracked.index) return;
      this.times.observe(nowMs - this.#tracked.sinceMs);
      this.#tracked = undefined;
      this.#nextMs = nowMs + SAMPLE_INTERVAL_MS;
    }
    if (nowMs < this.#nextMs) return;
    const index = this.#log.lastIndex();
    if (this.#previousLastIndex !== undefined && index > this.#previousLastIndex) {
      this.#tracked = { index, sinceMs: nowMs };
      this.#previousLastIndex = undefined;
    } else this.#previousLastIndex = index;
  }
}
