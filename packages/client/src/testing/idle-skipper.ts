/**
 * Lets the virtual clock skip the time in which nothing is due. Idle clients check their connections every second, and
 * idle workers repeat their polls. While the cluster is idle, this routine work is postponed. Once the last poll has
 * ended, the clock jumps to shortly before the next deadline, which the nodes handle like a pause of their machines.
 */
import type { MemoryCluster } from "@kqueuey/server/testing";

/** The cluster is idle after this long without work, which leaves time for deliveries between its nodes. */
const IDLE_AFTER_MS = 3_000;
/** A jump ends this long before the next deadline, so that the workers are polling again by then. */
const LEAD_MS = 2_000;
/** The longest step while polls are waiting. It is the interval of the connection checks that were postponed. */
const POLL_STEP_MS = 1_000;

/** The state of the calls between a cluster and its clients. */
export interface CallState {
  /** Returns true if a call is blocked until the clock advances. */
  needsTime(): boolean;
  /** Returns true if any call is in flight, even a long poll. Without it, the cluster never counts as idle. */
  hasCalls?(): boolean;
}

/** Chooses the steps of the clock, and holds the clients' routine work while the cluster is idle. */
export class IdleSkipper {
  readonly #cluster: MemoryCluster;
  readonly #calls: CallState;
  readonly #postponed = new Set<() => void>();
  #isIdle = false;
  #busyAtMs = 0;
  #appliedEntries = 0;

  constructor(cluster: MemoryCluster, calls: CallState) {
    this.#cluster = cluster;
    this.#calls = calls;
  }

  /** Implements `Timers.postpone`. */
  postpone(resume: () => void): boolean {
    if (this.#isIdle) this.#postponed.add(resume);
    return this.#isIdle;
  }

  /** Ends the idle period. Returns true if that has resumed any work. */
  wake(): boolean {
    this.#isIdle = false;
    this.#busyAtMs = this.#cluster.time.nowMs;
    const postponed = [...this.#postponed];
    this.#postponed.clear();
    for (const resume of postponed) resume();
    return postponed.length > 0;
  }

  /** Ends the idle period if a call has changed the cluster since the last step. */
  wakeIfChanged(): void {
    const { appliedEntries } = this.#cluster;
    if (appliedEntries !== this.#appliedEntries) this.wake();
    this.#appliedEntries = appliedEntries;
  }

  /** Takes one step towards `untilMs`: of at most `stepMs` if the cluster is busy, and `jumpMs` if it is idle. */
  step(untilMs: number, stepMs: number, jumpMs: number): void {
    const cluster = this.#cluster;
    const { nowMs } = cluster.time;
    const idleMs = Math.min(untilMs - nowMs, cluster.untilWorkMs) - LEAD_MS;
    const isBusy = idleMs <= 0 || jumpMs < stepMs || this.#calls.needsTime();
    // Resumed work must reach the cluster before the clock moves.
    if (isBusy && this.wake()) return;
    this.#isIdle = this.#calls.hasCalls !== undefined && nowMs - this.#busyAtMs >= IDLE_AFTER_MS;
    if (this.#isIdle) cluster.jump(Math.min(this.#idleStep(stepMs), idleMs, jumpMs));
    else cluster.step(untilMs, stepMs);
    // The entries of a step only advance cluster time, or do work for which the cluster was woken above.
    this.#appliedEntries = cluster.appliedEntries;
  }

  #idleStep(stepMs: number): number {
    const { nowMs, nextMs = Number.POSITIVE_INFINITY } = this.#cluster.time;
    const pollStepMs = Math.min(POLL_STEP_MS, this.#cluster.stepMsMax);
    if (this.#calls.hasCalls?.() === false) return Math.max(pollStepMs, nextMs - nowMs - LEAD_MS);
    return this.#postponed.size > 0 ? pollStepMs : stepMs;
  }
}
