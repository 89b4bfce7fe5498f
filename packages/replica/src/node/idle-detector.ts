/**
 * Decides how long the host may wait before it runs the engine again without an input. A busy node ticks every 10 ms,
 * which paces its background work and its retries. An idle node sleeps until its next deadline.
 *
 * A node that stays idle in a healthy cluster becomes *quiescent*: it ticks only to send its status, and otherwise just
 * exchanges heartbeats. After each tick, the node remains quiescent only if nothing can become due before the next one.
 * A host that never asks how long it may sleep never has a quiescent node.
 */

import { IDLE_AFTER_MS, SLEEP_MS_MAX, TICK_EVERY_MS } from "../clock/tick-intervals.ts";
import type { Replica } from "../group/replica.ts";
import { STATUS_EVERY_MS } from "../health/peer-status.ts";
import { METADATA_GROUP } from "../layout/layout.ts";
import type { Frame } from "../wire/frame.ts";

/** An idle node may be quiescent after this long. Most retries of background tasks are more frequent. */
export const QUIESCENT_AFTER_MS = 1_500;
/** The longest sleep of a quiescent node, which is the longest heartbeat interval with the default settings. */
const QUIESCENT_SLEEP_MS_MAX = 200;
/** The longest time between two ticks of a quiescent node. */
const QUIESCENT_TICK_MS_MAX = STATUS_EVERY_MS + QUIESCENT_SLEEP_MS_MAX + TICK_EVERY_MS;
/** The leader of group 0 wakes this much earlier, so that its heartbeats trigger those of the other nodes. */
export const HEAD_START_MS = 4;

/** The frames that idle nodes exchange. A Raft frame with anything but heartbeats leads to a write or an election. */
const ROUTINE_FRAMES: ReadonlySet<Frame["kind"]> = new Set([
  "raft",
  "status",
  "features",
  "conditions",
  "groups",
  "health",
  "memory",
]);

/** What {@link IdleDetector} reads from the engine. */
export interface IdleDetectorDeps {
  /** Returns a number that grows with every change to the data directory. */
  diskChanges(): number;
  /** Returns true while the node is starting, or a call is waiting for its retry. */
  isWaiting(): boolean;
  /** Returns true if the cluster is healthy, and no component other than the replicas needs a tick within `ms`. */
  maySkipTicksFor(ms: number): boolean;
  /** Returns true if long polls on partitioned queues may be waiting at this node. */
  hasPartitionPolls(): boolean;
  replicas(): Iterable<Replica>;
}

/** Tracks when the engine last had work to do. */
export class IdleDetector {
  readonly #deps: IdleDetectorDeps;
  #hasActivity = true;
  #isQuiescent = false;
  /** True if a tick has seen every event so far, and `sleepMs` has not been called since. */
  #hasTicked = false;
  #activeAtMs = 0;
  #diskChanges = 0;
  #sleepMs = 0;

  constructor(deps: IdleDetectorDeps) {
    this.#deps = deps;
  }

  get isQuiescent(): boolean {
    return this.#isQuiescent;
  }

  /** The last result of `sleepMs`. */
  get plannedSleepMs(): number {
    return this.#sleepMs;
  }

  recordActivity(): void {
    this.#hasActivity = true;
    this.endQuiescence();
  }

  recordFrame(kind: Frame["kind"]): void {
    if (!ROUTINE_FRAMES.has(kind)) this.recordActivity();
  }

  recordTick(): void {
    this.#hasTicked = true;
  }

  /** Ends quiescence until after the next tick. */
  endQuiescence(): void {
    this.#isQuiescent = false;
    this.#hasTicked = false;
  }

  /** Returns the time from the engine's last run, at `nowMs`, until its next one. */
  sleepMs(nowMs: number): number {
    this.#sleepMs = this.#plan(nowMs);
    return this.#sleepMs;
  }

  #plan(nowMs: number): number {
    const diskChanges = this.#deps.diskChanges();
    if (this.#hasActivity || diskChanges !== this.#diskChanges) this.#activeAtMs = nowMs;
    this.#hasActivity = false;
    this.#diskChanges = diskChanges;
    if (nowMs - this.#activeAtMs < IDLE_AFTER_MS || this.#deps.isWaiting()) {
      this.endQuiescence();
      return TICK_EVERY_MS;
    }
    if (this.#hasTicked) this.#isQuiescent = this.#mayBeQuiescent(nowMs);
    this.#hasTicked = false;
    if (this.#isQuiescent) return this.#untilRaftTimerMs(nowMs);
    let sleepMs = SLEEP_MS_MAX;
    for (const replica of this.#deps.replicas())
      sleepMs = Math.min(sleepMs, replica.untilDeadlineMs());
    return Math.max(TICK_EVERY_MS, sleepMs);
  }

  #mayBeQuiescent(nowMs: number): boolean {
    if (nowMs - this.#activeAtMs < QUIESCENT_AFTER_MS) return false;
    for (const replica of this.#deps.replicas()) {
      if (replica.hasInput || replica.role.leader === 0 || replica.history.isSampling) return false;
      const hasPurgedPages = replica.machine.sweep(0);
      if (hasPurgedPages || nowMs - replica.activeAtMs < QUIESCENT_AFTER_MS) return false;
      if (replica.isLeader && replica.untilWorkMs() <= QUIESCENT_TICK_MS_MAX) return false;
    }
    return this.#deps.maySkipTicksFor(QUIESCENT_TICK_MS_MAX);
  }

  #untilRaftTimerMs(nowMs: number): number {
    let sleepMs = this.#deps.hasPartitionPolls() ? SLEEP_MS_MAX : QUIESCENT_SLEEP_MS_MAX;
    for (const { group, isLeader, raft, waitingPolls } of this.#deps.replicas()) {
      const headStartMs = isLeader && group === METADATA_GROUP ? HEAD_START_MS : 0;
      const dueMs = Math.max(raft.timerDueMs, raft.quiescentTimerMs - headStartMs);
      sleepMs = Math.min(sleepMs, dueMs - nowMs, waitingPolls > 0 ? SLEEP_MS_MAX : sleepMs);
    }
    return Math.max(TICK_EVERY_MS, sleepMs);
  }
}
