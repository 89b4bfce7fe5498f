/**
 * The virtual clock that an in-memory cluster shares with its clients and their workers. A test advances the clock
 * explicitly. The clock also advances by itself while a call is waiting for the cluster, for example for an election, a
 * retry or a delayed response.
 */
import type { MemoryCluster } from "@kqueuey/server/testing";
import type { Timers } from "../api/transport.ts";
import { realTimers } from "../async/real-timers.ts";
import { HangDetector } from "./hang-detector.ts";
import { type CallState, IdleSkipper } from "./idle-skipper.ts";

/** The step by which time advances for waiting calls. */
const NEEDED_STEP_MS = 10;
/** A condition may depend on the clock, so `until` skips nothing at first, and then only this share of its wait at once. */
const UNTIL_JUMPS = { afterMs: 5_000, share: 0.05 };
/** How long time keeps advancing after the cluster has stopped: twice the default call timeout. */
const AFTER_STOP_MS = 60_000;
/** The maximum number of event-loop iterations that `settle` waits for. Longer activity continues in the background. */
const ITERATIONS_MAX = 1_000;

/** The `Timers` of `startTestCluster`, backed by the clock of the in-memory cluster. */
export class ClusterTime implements Timers {
  readonly #cluster: MemoryCluster;
  readonly #calls: CallState;
  readonly #skipper: IdleSkipper;
  readonly #hangDetector: HangDetector;
  /** Counts the events that may trigger further work. */
  #events = 0;
  #isMoving = false;
  /** Time does not advance automatically beyond this point. */
  #endMs = Number.POSITIVE_INFINITY;

  constructor(cluster: MemoryCluster, calls: CallState) {
    this.#cluster = cluster;
    this.#calls = calls;
    this.#skipper = new IdleSkipper(cluster, calls);
    this.#hangDetector = new HangDetector(
      { schedule: scheduleUnref },
      () => this.#events + this.nowMs(),
      (text) => process.emitWarning(text, "KQueueyTestWarning"),
    );
  }

  nowMs(): number {
    return this.#cluster.time.nowMs;
  }

  wallMs(): number {
    return this.#cluster.nowMs();
  }

  schedule(delayMs: number, callback: () => void): () => void {
    this.#events += 1;
    return this.#cluster.time.after(delayMs, callback);
  }

  postpone(resume: () => void): boolean {
    return this.#skipper.postpone(resume);
  }

  /** Records traffic between the cluster and a client, and advances time if a call needs it. */
  onActivity(): void {
    this.#events += 1;
    if (this.#isMoving || this.nowMs() >= this.#endMs) return;
    this.#isMoving = true;
    void this.#moveWhileNeeded();
  }

  /**
   * Called when the cluster stops. Waiting calls still get time to fail, but workers cannot keep time running forever.
   */
  end(): void {
    this.#endMs = this.nowMs() + AFTER_STOP_MS;
    this.#hangDetector.end();
  }

  /** Advances time by `ms`. Timers fire in order, and the work that each triggers completes before the next fires. */
  async advance(ms: number): Promise<void> {
    const untilMs = this.nowMs() + ms;
    const stepMs = this.#cluster.stepFor(ms);
    await this.settle();
    while (this.nowMs() < untilMs) {
      this.#skipper.step(untilMs, stepMs, Number.POSITIVE_INFINITY);
      await this.settle();
    }
  }

  /** Advances time until `isTrue` holds. Returns false if it does not hold within `withinMs`. */
  async until(isTrue: () => boolean | Promise<boolean>, withinMs: number): Promise<boolean> {
    const startMs = this.nowMs();
    await this.settle();
    try {
      while (!(await isTrue())) {
        const waitedMs = this.nowMs() - startMs;
        if (waitedMs >= withinMs) return false;
        const jumpMs = Math.floor((waitedMs - UNTIL_JUMPS.afterMs) * UNTIL_JUMPS.share);
        this.#skipper.step(startMs + withinMs, NEEDED_STEP_MS, jumpMs);
        await this.settle();
      }
      return true;
    } finally {
      if (this.#skipper.wake()) await this.settle();
    }
  }

  /** Runs all work that does not require time to pass. */
  async settle(): Promise<void> {
    for (let iterations = 0; iterations < ITERATIONS_MAX; iterations++) {
      const before = this.#events;
      // One event-loop iteration runs all pending promise callbacks, including those that they trigger.
      await new Promise<void>((resolve) => realTimers.setImmediate(resolve));
      this.#skipper.wakeIfChanged();
      if (this.#events === before) return;
    }
  }

  async #moveWhileNeeded(): Promise<void> {
    await this.settle();
    while (this.#calls.needsTime() && this.nowMs() < this.#endMs) {
      this.#cluster.step(Number.MAX_SAFE_INTEGER, NEEDED_STEP_MS);
      await this.settle();
    }
    this.#isMoving = false;
  }
}

/** Schedules a real timer that does not keep the process alive. */
function scheduleUnref(delayMs: number, run: () => void): () => void {
  const timer = realTimers.setTimeout(run, delayMs);
  timer.unref();
  return () => realTimers.clearTimeout(timer);
}
