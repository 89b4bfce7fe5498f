/**
 * Samples the commit latency: the time from when this node appends an entry as leader until a quorum has it on disk and
 * it is applied. Only one entry per log is tracked at a time, so the overhead is negligible.
 */
import type { MonotonicMs } from "@kqueuey/base";
import { Histogram } from "./histogram.ts";

/** The minimum interval between samples, which gives at most 100 per second. */
const SAMPLE_INTERVAL_MS = 10;

/** The state of one replica's Raft log. */
export interface WatchedLog {
  readonly isLeader: boolean;
  readonly raft: { readonly lastIndex: number };
  readonly machine: { readonly appliedIndex: number };
}

/** Collects the sampled commit latencies of all of a node's replicas in one histogram. */
export class CommitTimes {
  readonly times: Histogram = new Histogram();
  readonly #samplers = new WeakMap<WatchedLog, Sampler>();

  /** Call after each engine iteration, with the time at which it started. */
  sample(logs: Iterable<WatchedLog>, nowMs: MonotonicMs): void {
    for (const log of logs) {
      let sampler = this.#samplers.get(log);
      if (sampler === undefined) {
        sampler = new Sampler(log, this.times);
        this.#samplers.set(log, sampler);
      }
      sampler.sample(nowMs);
    }
  }
}

/** Samples one log. */
class Sampler {
  readonly #times: Histogram;
  readonly #log: WatchedLog;
  /** The entry being tracked, and when it was appended. */
  #tracked: { readonly index: number; readonly sinceMs: number } | undefined;
  /** The last index after the previous engine iteration, or undefined if it was not sampled. */
  #previousLastIndex: number | undefined;
  #nextMs = 0;

  constructor(log: WatchedLog, times: Histogram) {
    this.#log = log;
    this.#times = times;
  }

  sample(nowMs: MonotonicMs): void {
    if (!this.#log.isLeader) {
      this.#tracked = undefined;
      this.#previousLastIndex = undefined;
      return;
    }
    if (this.#tracked !== undefined) {
      if (this.#log.machine.appliedIndex < this.#tracked.index) return;
      this.#times.observe(nowMs - this.#tracked.sinceMs);
      this.#tracked = undefined;
      this.#nextMs = nowMs + SAMPLE_INTERVAL_MS;
    }
    if (nowMs < this.#nextMs) return;
    const index = this.#log.raft.lastIndex;
    if (this.#previousLastIndex !== undefined && index > this.#previousLastIndex) {
      this.#tracked = { index, sinceMs: nowMs };
      this.#previousLastIndex = undefined;
    } else this.#previousLastIndex = index;
  }
}
