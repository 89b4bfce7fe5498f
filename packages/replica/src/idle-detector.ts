/**
 * Decides how long the host may wait before it runs the engine again without an input. A busy node ticks every 10 ms,
 * which paces its background work and its retries. An idle node sleeps until its next deadline.
 */
import type { Replica } from "./replica.ts";
import type { Frame } from "./wire/frame.ts";

/** The interval at which the timers of a busy node fire. */
export const TICK_EVERY_MS = 10;
/** A node is idle after this long without a call, a disk write, or a frame other than heartbeats and reports. */
export const IDLE_AFTER_MS = 500;
/** The longest sleep. Timers that report no deadline, such as the end of a long poll, fire at most this late. */
export const SLEEP_MS_MAX = 100;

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
  replicas(): Iterable<Pick<Replica, "untilDeadlineMs">>;
}

/** Tracks when the engine last had work to do. */
export class IdleDetector {
  readonly #deps: IdleDetectorDeps;
  #hasActivity = true;
  #activeAtMs = 0;
  #diskChanges = 0;

  constructor(deps: IdleDetectorDeps) {
    this.#deps = deps;
  }

  recordActivity(): void {
    this.#hasActivity = true;
  }

  recordFrame(kind: Frame["kind"]): void {
    if (!ROUTINE_FRAMES.has(kind)) this.#hasActivity = true;
  }

  /** Returns the time from the engine's last run, at `nowMs`, until its next one. */
  sleepMs(nowMs: number): number {
    const diskChanges = this.#deps.diskChanges();
    if (this.#hasActivity || diskChanges !== this.#diskChanges) this.#activeAtMs = nowMs;
    this.#hasActivity = false;
    this.#diskChanges = diskChanges;
    if (nowMs - this.#activeAtMs < IDLE_AFTER_MS || this.#deps.isWaiting()) return TICK_EVERY_MS;
    let sleepMs = SLEEP_MS_MAX;
    for (const replica of this.#deps.replicas())
      sleepMs = Math.min(sleepMs, replica.untilDeadlineMs());
    return Math.max(TICK_EVERY_MS, sleepMs);
  }
}
