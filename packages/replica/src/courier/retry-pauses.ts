/**
 * The courier's pauses after failed deliveries. Calls wait for these deliveries, and most failures are as brief as an
 * election, so the first pause is short and each further one doubles.
 */

const FIRST_PAUSE_MS = 50;
const PAUSE_MS_MAX = 500;
/** A target that has not failed for this long after a pause starts with the shortest pause again. */
const FORGET_AFTER_MS = 2_000;

/** The pauses of a set of targets, which are either Raft groups or queues. */
export class RetryPauses {
  readonly #pauses = new Map<number, { readonly lengthMs: number; readonly untilMs: number }>();
  /** For each target whose failure has a known cause, a function that returns true once that cause is gone. */
  readonly #conditions = new Map<number, () => boolean>();

  isPaused(target: number, nowMs: number): boolean {
    const pause = this.#pauses.get(target);
    return pause !== undefined && pause.untilMs > nowMs;
  }

  /** Pauses a target after a failure, unless it is paused already. `isResolved` can end the pause early. */
  record(target: number, nowMs: number, isResolved?: () => boolean): void {
    if (isResolved !== undefined) this.#conditions.set(target, isResolved);
    if (this.isPaused(target, nowMs)) return;
    const last = this.#pauses.get(target);
    const lengthMs =
      last === undefined ? FIRST_PAUSE_MS : Math.min(2 * last.lengthMs, PAUSE_MS_MAX);
    this.#pauses.set(target, { lengthMs, untilMs: nowMs + lengthMs });
  }

  /** Ends the pauses whose causes are gone, and resets their backoff. Returns true if there were any. */
  endResolved(): boolean {
    const before = this.#conditions.size;
    for (const [target, isResolved] of this.#conditions) if (isResolved()) this.#forget(target);
    return this.#conditions.size < before;
  }

  /** Forgets the targets that have stopped failing. */
  prune(nowMs: number): void {
    for (const [target, { untilMs }] of this.#pauses) {
      if (nowMs - untilMs >= FORGET_AFTER_MS) this.#forget(target);
    }
  }

  #forget(target: number): void {
    this.#pauses.delete(target);
    this.#conditions.delete(target);
  }
}
