/**
 * Decides which replicas take part in an engine run. A replica runs only for an input, for a tick of the node, or at
 * its deadline (see group/run-schedule.ts), so the cost of a run does not depend on the node's other replicas.
 */
import type { MonotonicMs, WallTimeMs } from "@kqueuey/base";
import { IDLE_AFTER_MS, SLEEP_MS_MAX, TICK_EVERY_MS } from "../clock/tick-intervals.ts";
import type { Replica } from "../group/replica.ts";

/** The bytes that a checkpoint copies per tick, which takes a few milliseconds at most. */
const PUMP_BYTES = 128 * 1024;

/** Ticks and runs the replicas of one node. */
export class ReplicaScheduler {
  /** The earliest deadline of a replica, as of the last run outside quiescence. */
  dueMs = 0;
  /** True if the current engine run includes a tick. */
  hasTicked = false;
  readonly #replicas: ReadonlyMap<unknown, Replica>;
  /** When the idle replicas are ticked next, unless one has an earlier deadline. */
  #idleTickMs = 0;
  #tickedAtMs = 0;
  /** True while the output of `tickRaft` may be unprocessed. Quiescence can end between that tick and the run. */
  #hasTickedRaft = false;
  #wallAheadMs = 0;

  constructor(replicas: ReadonlyMap<unknown, Replica>) {
    this.#replicas = replicas;
  }

  /** Tells the replicas the time. A step of the wall clock is an input, because it moves the deadlines of schedules. */
  setTime(nowMs: MonotonicMs, wallMs: WallTimeMs): void {
    const hasStepped = Math.abs(wallMs - nowMs - this.#wallAheadMs) > TICK_EVERY_MS;
    if (hasStepped) this.#wallAheadMs = wallMs - nowMs;
    for (const replica of this.#replicas.values()) {
      replica.setTime(nowMs, wallMs);
      if (hasStepped) replica.recordInput();
    }
  }

  /** Fires the replicas' timers and advances their checkpoints. Beside a busy replica, idle ones skip most ticks. */
  tick(nowMs: MonotonicMs, wallMs: WallTimeMs): void {
    this.hasTicked = true;
    // After a sleep, all groups send their heartbeats together, so that they do not wake the nodes one by one.
    const hasSlept = nowMs - this.#tickedAtMs > 3 * TICK_EVERY_MS;
    this.#tickedAtMs = nowMs;
    const ticksAll = hasSlept || nowMs >= this.#idleTickMs || !this.#hasBusyReplica(nowMs);
    if (ticksAll) this.#idleTickMs = nowMs + SLEEP_MS_MAX;
    for (const replica of this.#replicas.values()) {
      if (ticksAll || isBusy(replica, nowMs)) replica.tick(nowMs, wallMs);
      replica.pump(PUMP_BYTES);
    }
  }

  /** Fires the timers that a quiescent node needs between its ticks: those of Raft, and the ends of long polls. */
  tickRaft(nowMs: MonotonicMs, wallMs: WallTimeMs): void {
    this.#hasTickedRaft = true;
    for (const replica of this.#replicas.values()) {
      if (replica.waitingPolls > 0) replica.tick(nowMs, wallMs);
      else replica.raft.tick(nowMs);
    }
  }

  /** Processes the replicas' pending work. Returns true if more work remains. */
  run(nowMs: MonotonicMs, wallMs: WallTimeMs, isQuiescent: boolean): boolean {
    if (isQuiescent && !this.hasTicked) return this.#runQuiescent(nowMs, wallMs);
    const hasRunTimers = this.hasTicked || this.#hasTickedRaft;
    this.#hasTickedRaft = false;
    for (const replica of this.#replicas.values()) {
      const { schedule } = replica;
      if (nowMs >= schedule.dueMs) {
        if (nowMs >= schedule.earliestTickMs) replica.tick(nowMs, wallMs);
        else replica.recordInput();
      }
      // The node's timers call Raft directly, for example to transfer leadership.
      const isDue = schedule.hasInput || (hasRunTimers && wasRaftCalled(replica));
      if (isDue && replica.run(nowMs, wallMs)) replica.recordInput();
    }
    this.hasTicked = false;
    let dueMs = Number.POSITIVE_INFINITY;
    let more = false;
    // One replica's run can be an input of another that has already had its turn.
    for (const { schedule } of this.#replicas.values()) {
      dueMs = Math.min(dueMs, schedule.dueMs);
      more ||= schedule.hasInput;
    }
    this.dueMs = dueMs;
    return more;
  }

  /** Sends heartbeats and their responses. Returns true if a replica has become busy and needs a full run. */
  #runQuiescent(nowMs: MonotonicMs, wallMs: WallTimeMs): boolean {
    let more = false;
    for (const replica of this.#replicas.values()) {
      if (isBusy(replica, nowMs)) return true;
      if (replica.waitingPolls === 0) replica.handleReady();
      else if (replica.schedule.hasInput && replica.run(nowMs, wallMs)) more = true;
      // A confirmed read may have proposed a command, such as a replayed receive, which only a full run writes.
      more ||= isBusy(replica, nowMs) || replica.hasOpenEntry;
    }
    this.#hasTickedRaft = false;
    return more;
  }

  #hasBusyReplica(nowMs: MonotonicMs): boolean {
    for (const replica of this.#replicas.values()) if (isBusy(replica, nowMs)) return true;
    return false;
  }
}

/** Returns true if Raft has output or an earlier timer, although its replica has had no input. */
export function wasRaftCalled({ raft, schedule }: Replica): boolean {
  return raft.hasReady() || Math.max(raft.nextTimerMs, schedule.earliestTickMs) < schedule.dueMs;
}

function isBusy(replica: Replica, nowMs: MonotonicMs): boolean {
  return nowMs - replica.schedule.activeAtMs < IDLE_AFTER_MS;
}
