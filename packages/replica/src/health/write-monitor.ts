/** Tracks the WAL writes in flight and detects a slow disk. */
import type { MonotonicMs } from "@kqueuey/base";
import type { NodeEvents } from "../api/node-config.ts";

/** The minimum interval between slow-disk warnings. */
const WARN_INTERVAL_MS = 60_000;

/** Counts the writes in flight and measures the time since the last progress. */
export class WriteMonitor {
  #inFlight = 0;
  #beganMs: MonotonicMs | undefined;

  /** True if no write is in flight. */
  get isIdle(): boolean {
    return this.#inFlight === 0;
  }

  began(nowMs: MonotonicMs): void {
    this.#inFlight += 1;
    this.#beganMs ??= nowMs;
  }

  /** Records a completed write, which restarts the timer for any writes that are still in flight. */
  ended(nowMs: MonotonicMs): void {
    this.#inFlight -= 1;
    this.#beganMs = this.isIdle ? undefined : nowMs;
  }

  /** Returns true if no write has completed for longer than `limitMs`. It does so at most once per `limitMs`. */
  isSlow(nowMs: MonotonicMs, limitMs: number): boolean {
    if (this.#beganMs === undefined || nowMs - this.#beganMs <= limitMs) return false;
    this.#beganMs = nowMs;
    return true;
  }
}

/** Logs slow-disk warnings, with a rate limit. */
export class SlowDiskLog {
  #nextMs = 0;

  warn(nowMs: MonotonicMs, events: Pick<NodeEvents, "log">): void {
    if (nowMs < this.#nextMs) return;
    this.#nextMs = nowMs + WARN_INTERVAL_MS;
    const why =
      "a WAL write is taking longer than the election timeout and is blocking all later writes";
    events.log("warn", "disk.slow", { why });
  }
}
