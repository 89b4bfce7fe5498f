/**
 * Coalesces requests that arrive close together. A request waits as long as each event-loop iteration brings more
 * requests, so that they all go into one Raft log entry instead of several. This also separates socket I/O from request
 * handling, so each runs with warm CPU caches.
 */

/** The longest that a request waits, in event-loop iterations. An idle iteration takes 2.5 µs. */
const ITERATIONS_MAX = 8;
/**
 * The maximum batch, about 5 ms of work. Further requests wait for the next iteration, so that the engine can run in
 * between.
 */
const BATCH_MAX = 64;
/**
 * The maximum size of a batch's bodies, unless it has only one. A full batch of the largest requests would block a slow
 * machine for seconds, after which the node has lost its leaderships and must reject the whole batch.
 */
const BATCH_BYTES_MAX = 1_024 * 1_024;

/** Delays requests briefly and releases them in batches. */
export class RequestCoalescer {
  readonly #schedule: (task: () => void) => void;
  readonly #waiting: (() => void)[] = [];
  /** The body size of each request in `#waiting`. */
  readonly #sizes: number[] = [];
  /** The length of `#waiting` at the end of the previous iteration. */
  #previousCount = 0;
  #iterations = 0;

  /** `schedule` runs a task once, after the event loop has polled for I/O. */
  constructor(schedule: (task: () => void) => void = setImmediate) {
    this.#schedule = schedule;
  }

  /** Resolves when a request with a body of this size should be handled. */
  join(bodyBytes: number): Promise<void> {
    this.#sizes.push(bodyBytes);
    return new Promise((resolve) => {
      this.#waiting.push(resolve);
      if (this.#waiting.length === 1) this.#schedule(this.#endIteration);
    });
  }

  readonly #endIteration = (): void => {
    const count = this.#waiting.length;
    this.#iterations += 1;
    const length = this.#batchLength();
    const hasRoom = length === count && count < BATCH_MAX;
    if (count > this.#previousCount && hasRoom && this.#iterations < ITERATIONS_MAX) {
      this.#previousCount = count;
      this.#schedule(this.#endIteration);
      return;
    }
    const ready = this.#waiting.splice(0, length);
    this.#sizes.splice(0, length);
    this.#previousCount = 0;
    this.#iterations = 0;
    if (this.#waiting.length > 0) this.#schedule(this.#endIteration);
    for (const resolve of ready) resolve();
  };

  /** Returns how many of the waiting requests fit into one batch. */
  #batchLength(): number {
    let length = 0;
    let bytes = 0;
    for (const size of this.#sizes) {
      bytes += size;
      if (length === BATCH_MAX || (length > 0 && bytes > BATCH_BYTES_MAX)) break;
      length += 1;
    }
    return length;
  }
}
