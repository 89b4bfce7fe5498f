/**
 * Decides which replicas take part in an engine run. A busy group makes the engine run a thousand times a second, and
 * the node's other replicas must not add to the cost of each run. They are ticked as rarely as on an idle node, and run
 * only for a tick, an input or a deadline.
 */
import type { MonotonicMs, WallTimeMs } from "@kqueuey/base";
import { IDLE_AFTER_MS, SLEEP_MS_MAX, TICK_EVERY_MS } from "../clock/tick-intervals.ts";
import type { Replica } from "../group/replica.ts";

/** The bytes that a checkpoint copies per tick, which takes a few milliseconds at most. */
const PUMP_BYTES = 128 * 1024;

/** Ticks and runs the replicas of one node. */
export class ReplicaScheduler {
  readonly #replicas: ReadonlyMap<unknown, Replica>;
  /** When the idle replicas are ticked next, unless one has an earlier deadline. */
  #idleTickMs = 0;
  #tickedAtMs = 0;
  /** True if the current engine run includes a tick. */
  #hasTicked = false;

  constructor(replicas: ReadonlyMap<unknown, Replica>) {
    this.#replicas = replicas;
  }

  /** Fires the replicas' timers and advances their checkpoints. */
  tick(nowMs: MonotonicMs, wallMs: WallTimeMs): void {
    this.#hasTicked = true;
    // After a sleep, all groups send their heartbeats together, so that they do not wake the nodes one by one.
    const hasSlept = nowMs - this.#tickedAtMs > 3 * TICK_EVERY_MS;
    this.#tickedAtMs = nowMs;
    const ticksAll = hasSlept || nowMs >= this.#idleTickMs || !this.#hasBusyReplica(nowMs);
    if (ticksAll) this.#idleTickMs = nowMs + SLEEP_MS_MAX;
    for (const replica of this.#replicas.values()) {
      if (ticksAll || isBusy(replica, nowMs) || replica.untilDeadlineMs() <= 0)
        replica.tick(nowMs, wallMs);
      replica.pump(PUMP_BYTES);
    }
  }

  /** Fires the timers that a quiescent node needs between its ticks: those of Raft, and the ends of long polls. */
  tickRaft(nowMs: MonotonicMs, wallMs: WallTimeMs): void {
    for (const replica of this.#replicas.values()) {
      if (replica.waitingPolls > 0) replica.tick(nowMs, wallMs);
      else replica.raft.tick(nowMs);
    }
  }

  /** Processes the replicas' pending work. Returns true if more work remains. */
  run(nowMs: MonotonicMs, wallMs: WallTimeMs, isQuiescent: boolean): boolean {
    if (isQuiescent && !this.#hasTicked) return this.#runQuiescent(nowMs, wallMs);
    let more = false;
    for (const replica of this.#replicas.values()) {
      // The node's timers call Raft directly, for example to transfer leadership.
      const isDue =
        replica.hasInput ||
        isBusy(replica, nowMs) ||
        (this.#hasTicked && replica.raft.hasReady()) ||
        (replica.isLeader && replica.untilWorkMs() <= 0);
      if (!isDue || !replica.run(nowMs, wallMs)) continue;
      replica.recordInput();
      more = true;
    }
    this.#hasTicked = false;
    return more;
  }

  /** Sends heartbeats and their responses. Returns true if a replica has become busy and needs a full run. */
  #runQuiescent(nowMs: MonotonicMs, wallMs: WallTimeMs): boolean {
    let more = false;
    for (const replica of this.#replicas.values()) {
      // A write must wait for the full run, whose tick brings the clock of the storage up to date.
      if (isBusy(replica, nowMs)) return true;
      if (replica.waitingPolls === 0) replica.handleReady();
      else if (replica.hasInput && replica.run(nowMs, wallMs)) more = true;
      more ||= isBusy(replica, nowMs);
    }
    return more;
  }

  #hasBusyReplica(nowMs: MonotonicMs): boolean {
    for (const replica of this.#replicas.values()) if (isBusy(replica, nowMs)) return true;
    return false;
  }
}

function isBusy(replica: Replica, nowMs: MonotonicMs): boolean {
  return nowMs - replica.activeAtMs < IDLE_AFTER_MS;
}
