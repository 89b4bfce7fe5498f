/**
 * Decides, in shared memory, whether the main thread starts a received job or the renewal thread returns it.
 *
 * Each job has a mark, which holds the id of its lease batch until one of the threads replaces it atomically. The marks
 * are reused in a circle. A job whose mark has been reused cannot be returned by the thread, which is always safe.
 */

const MARKS = 32_768;
/** The first mark of a batch whose jobs the thread must not return. */
export const NO_MARKS = -1;

/** Either thread's view of the marks. */
export class StartMarks {
  readonly memory: SharedArrayBuffer;
  readonly #marks: Int32Array;
  #next = 0;

  constructor(memory: SharedArrayBuffer = new SharedArrayBuffer(MARKS * 4)) {
    this.memory = memory;
    this.#marks = new Int32Array(memory);
  }

  /** Marks the jobs of a batch as waiting, and returns the position of the first mark. */
  add(batchId: number, count: number): number {
    const first = this.#next + count > MARKS ? 0 : this.#next;
    this.#next = first + count;
    this.#marks.fill(batchId, first, this.#next);
    return first;
  }

  /** Takes a job for the main thread. The result is `unknown` if the mark has been reused. */
  start(batchId: number, mark: number): "started" | "returned" | "unknown" {
    const before = Atomics.compareExchange(this.#marks, mark, batchId, 0);
    if (before === batchId) return "started";
    return before === -batchId ? "returned" : "unknown";
  }

  /** Whether neither thread has taken a job yet. */
  isWaiting(batchId: number, mark: number): boolean {
    return Atomics.load(this.#marks, mark) === batchId;
  }

  /** Takes a job for the renewal thread. Returns false if it is no longer waiting. */
  takeBack(batchId: number, mark: number): boolean {
    return Atomics.compareExchange(this.#marks, mark, batchId, -batchId) === batchId;
  }
}
