/**
 * Records when a replica must run. It runs only for an input, which includes a tick of the node, or at its deadline.
 * The deadline is computed at the end of each run, so the node can skip the replica without reading its state.
 */
import type { MonotonicMs } from "@kqueuey/base";
import { IDLE_AFTER_MS, TICK_EVERY_MS } from "../clock/tick-intervals.ts";

/** The pending input, the deadline and the recent activity of one replica. */
export class RunSchedule {
  /** True if an event since the last run may have left work for the next one. */
  hasInput = true;
  /** When the replica must run even without an input. */
  dueMs = 0;
  /** When the replica last had a write, a commit, a new role, a snapshot or a request other than an empty poll. */
  activeAtMs: MonotonicMs;
  polledAtMs: number = Number.NEGATIVE_INFINITY;
  tickedAtMs = 0;

  constructor(nowMs: MonotonicMs) {
    this.activeAtMs = nowMs;
  }

  /** Returns true if the replica has had recent activity. Stalled work waits for the node's ticks. */
  isInUse(nowMs: MonotonicMs): boolean {
    return nowMs - Math.max(this.activeAtMs, this.polledAtMs) < IDLE_AFTER_MS;
  }

  /** Two ticks are at least `TICK_EVERY_MS` apart. A deadline between them causes a run without a tick. */
  get earliestTickMs(): number {
    return this.tickedAtMs + TICK_EVERY_MS;
  }
}
