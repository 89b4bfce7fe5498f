/**
 * Coalesces requests that arrive close together. A request waits as long as each event-loop iteration brings more
 * requests, so that they all go into one Raft log entry instead of several. This also separates socket I/O from request
 * handling, so each runs with warm CPU caches.
 */

/** The longest that a request waits, in event-loop iterations. An idle iteration takes 2.5 µs. */
const TURNS_MAX = 8;
/**
 * The maximum batch, about 5 ms of work. Further requests wait for the next iteration, so that the engine can run in
 * between.
 */
const TOGETHER_MAX = 64;

/** Delays requests briefly and releases them in batches. */
export class Gathering {
  readonly #nextTurn: (task: () => void) => void;
  readonly #waiting: (() => void)[] = [];
  /** The length of `#waiting` at the end of the previous iteration. */
  #seen = 0;
  #turns = 0;

  /** `schedule` runs a task once, after the event loop has polled for I/O. */
  constructor(nextTurn: (task: () => void) => void = setImmediate) {
    this.#nextTurn = nextTurn;
  }

  /** Resolves when the request should be handled. */
  join(): Promise<void> {
    return new Promise((resolve) => {
      this.#waiting.push(resolve);
      if (this.#waiting.length === 1) this.#nextTurn(this.#endTurn);
    });
  }

  readonly #endTurn = (): void => {
    const count = this.#waiting.length;
    this.#turns += 1;
    if (count > this.#seen && count < TOGETHER_MAX && this.#turns < TURNS_MAX) {
      this.#seen = count;
      this.#nextTurn(this.#endTurn);
      return;
    }
    const ready = this.#waiting.splice(0, TOGETHER_MAX);
    this.#seen = 0;
    this.#turns = 0;
    if (this.#waiting.length > 0) this.#nextTurn(this.#endTurn);
    for (const resolve of ready) resolve();
  };
}
