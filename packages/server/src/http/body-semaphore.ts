/**
 * Admission control for large request bodies. From its arrival until its response, a large message takes several times
 * its size in memory, because it is read, decoded and copied into the Raft log. Only a bounded number of bytes is
 * therefore admitted at a time. The connections of waiting requests are not read, which costs no memory, and a request
 * that waits too long is told to retry.
 */

/** Releases a permit. Further calls do nothing. */
export type ReleasePermit = () => void;

interface Waiter {
  readonly bytes: number;
  readonly onResult: (release: ReleasePermit | undefined) => void;
  readonly timer: NodeJS.Timeout;
}

/** A first-in, first-out semaphore that counts bytes. */
export class BodySemaphore {
  readonly #bytesMax: number;
  readonly #waitMs: number;
  readonly #waiting = new Set<Waiter>();
  #isGranting = false;
  #bytes = 0;

  /** Admits up to `bytesMax` bytes at a time, or a single body of any size. A request waits for at most `waitMs`. */
  constructor(bytesMax: number, waitMs: number) {
    this.#bytesMax = bytesMax;
    this.#waitMs = waitMs;
  }

  /**
   * Calls `onResult` exactly once, possibly synchronously: with the function that releases the permit, or with
   * undefined on timeout.
   */
  acquire(bytes: number, onResult: (release: ReleasePermit | undefined) => void): void {
    if (this.#waiting.size === 0 && this.#fits(bytes)) {
      onResult(this.#grant(bytes));
      return;
    }
    const timer = setTimeout(() => {
      this.#waiting.delete(waiting);
      onResult(undefined);
      // The requests behind this one may fit.
      this.#grantWaiting();
    }, this.#waitMs);
    const waiting: Waiter = { bytes, onResult, timer };
    this.#waiting.add(waiting);
  }

  #fits(bytes: number): boolean {
    return this.#bytes === 0 || this.#bytes + bytes <= this.#bytesMax;
  }

  #grant(bytes: number): ReleasePermit {
    this.#bytes += bytes;
    let isReleased = false;
    return () => {
      if (isReleased) return;
      isReleased = true;
      this.#bytes -= bytes;
      this.#grantWaiting();
    };
  }

  #grantWaiting(): void {
    // Avoid recursion. A disconnected client releases its permit inside the callback, which calls this method again.
    // Thousands of such clients would overflow the stack.
    if (this.#isGranting) return;
    this.#isGranting = true;
    try {
      for (const waiting of this.#waiting) {
        if (!this.#fits(waiting.bytes)) return;
        this.#waiting.delete(waiting);
        clearTimeout(waiting.timer);
        waiting.onResult(this.#grant(waiting.bytes));
      }
    } finally {
      this.#isGranting = false;
    }
  }
}
