/**
 * Persists the clock anchor, a pair of cluster time and wall-clock time from which a restarted node estimates how long
 * it was down. A changed anchor is normally written at most once a second. After the wall clock was stepped it is
 * written immediately, because a power failure within that second would leave a badly wrong anchor on disk.
 */
import type { MonotonicMs, WallTimeMs } from "@kqueuey/base";
import type { ClockAnchor } from "./clock-anchor.ts";
import type { ClusterClock } from "./cluster-clock.ts";

const WRITE_INTERVAL_MS = 1_000;

/** The callbacks of {@link AnchorWriter}. */
export interface AnchorWriterDeps {
  /** Replaces the stored clock anchor (see clock-anchor.ts). `done` receives true if the write is durable. */
  saveAnchor(anchor: ClockAnchor, done: (ok: boolean) => void): void;
  later(task: () => void): void;
}

/** Schedules anchor writes, with one write in flight at a time. */
export class AnchorWriter {
  readonly #clock: ClusterClock;
  readonly #deps: AnchorWriterDeps;
  #nextMs = 0;
  #nowMs = 0;
  #isWriting = false;
  #hasWritten = false;

  constructor(clock: ClusterClock, deps: AnchorWriterDeps) {
    this.#clock = clock;
    this.#deps = deps;
  }

  /** Whether this process has stored an anchor. */
  get hasWritten(): boolean {
    return this.#hasWritten;
  }

  /** Makes a later tick write the anchor even if it has not changed. */
  rewrite(): void {
    this.#clock.anchorFailed();
  }

  /** Starts a write if the anchor has changed and none is in flight. */
  tick(nowMs: MonotonicMs, wallMs: WallTimeMs): void {
    this.#nowMs = nowMs;
    if (this.#isWriting) return;
    const isDue = nowMs >= this.#nextMs;
    const anchor = this.#clock.nextAnchor(nowMs, wallMs, isDue ? "any" : "wall-clock-set");
    if (anchor === undefined) return;
    this.#isWriting = true;
    this.#deps.saveAnchor(anchor, (ok) =>
      this.#deps.later(() => {
        this.#isWriting = false;
        this.#nextMs = this.#nowMs + WRITE_INTERVAL_MS;
        if (ok) this.#hasWritten = true;
        else this.rewrite();
      }),
    );
  }
}
