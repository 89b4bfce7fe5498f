/** A counting semaphore that limits the calls in flight. Waiting calls get permits in arrival order. */

import { KQueueyError } from "@kqueuey/contract";
import { noop } from "./noop.ts";

/** The maximum number of waiting calls. Further calls are rejected. */
const WAITING_MAX = 65_536;

/** An entry of the wait queue. Cancelled entries stay in the queue and are skipped. */
interface Waiter {
  readonly run: () => void;
  isWaiting: boolean;
}

/** Hands out up to `limit` permits. The holder of a permit returns it with `release`. */
export class Semaphore {
  readonly #limit: number;
  #taken = 0;
  #isHandingOut = false;
  #waiting: Waiter[] = [];
  /** The index of the first waiter. The array is compacted when half of it has been consumed. */
  #head = 0;
  #waitingCount = 0;

  constructor(limit: number) {
    this.#limit = limit;
  }

  /** The number of permits in use. */
  get taken(): number {
    return this.#taken;
  }

  /** The number of calls that are waiting for a permit. */
  get waiting(): number {
    return this.#waitingCount;
  }

  /**
   * Calls `run` as soon as a permit is available, possibly synchronously. Returns a function that cancels the wait and
   * does nothing once `run` has been called. Throws THROTTLED if too many calls are waiting.
   */
  acquire(run: () => void): () => void {
    if (this.#waitingCount >= WAITING_MAX) {
      throw new KQueueyError(
        "THROTTLED",
        `${WAITING_MAX} calls are already waiting in this client; await some before making more`,
      );
    }
    return this.reacquire(run);
  }

  /** Like `acquire`, but never throws. A call that has held a permit may have taken effect, so it cannot be refused. */
  reacquire(run: () => void): () => void {
    if (this.#taken < this.#limit) {
      this.#taken += 1;
      run();
      return noop;
    }
    const waiter: Waiter = { run, isWaiting: true };
    this.#waiting.push(waiter);
    this.#waitingCount += 1;
    return () => {
      this.#endWait(waiter);
      this.#pruneCancelled();
    };
  }

  /** Returns a permit, which goes to the next waiter. */
  release(): void {
    this.#taken -= 1;
    // Loop instead of recursing: thousands of waiters that release synchronously would overflow the stack.
    if (this.#isHandingOut) return;
    this.#isHandingOut = true;
    try {
      while (this.#taken < this.#limit) {
        const next = this.#shift();
        if (next === undefined) return;
        this.#taken += 1;
        next.run();
      }
    } finally {
      this.#isHandingOut = false;
    }
  }

  #endWait(waiter: Waiter): void {
    if (!waiter.isWaiting) return;
    waiter.isWaiting = false;
    this.#waitingCount -= 1;
  }

  /** Removes cancelled waiters, which would otherwise accumulate for as long as no permit is released. */
  #pruneCancelled(): void {
    const cancelled = this.#waiting.length - this.#head - this.#waitingCount;
    if (cancelled <= 64 + this.#waitingCount) return;
    this.#waiting = this.#waiting.filter(({ isWaiting }) => isWaiting);
    this.#head = 0;
  }

  #shift(): Waiter | undefined {
    while (this.#head < this.#waiting.length) {
      const waiter = this.#waiting[this.#head++];
      if (this.#head > 64 && this.#head * 2 > this.#waiting.length) {
        this.#waiting = this.#waiting.slice(this.#head);
        this.#head = 0;
      }
      if (waiter?.isWaiting !== true) continue;
      this.#endWait(waiter);
      return waiter;
    }
    return undefined;
  }
}
