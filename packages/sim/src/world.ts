/**
 * The discrete-event scheduler, which is the simulator's only event loop and its source of virtual time. Tasks run in
 * order of time, then of scheduling, so the same seed always produces the same run. Future tasks are kept in a heap.
 * Zero-delay tasks, about half of all, use a cheaper FIFO queue.
 */
import { assert, Heap } from "@kqueuey/base";

interface Task {
  readonly atMs: number;
  readonly order: number;
  readonly run: () => void;
}

/** Runs scheduled tasks under virtual time. */
export class World {
  /** The tasks that were scheduled with a delay. */
  readonly #tasks = new Heap<Task>((a, b) =>
    a.atMs === b.atMs ? a.order < b.order : a.atMs < b.atMs,
  );
  /** The zero-delay tasks, in order. They run after all of `#tasks` that are due at the same time. */
  #immediate: (() => void)[] = [];
  /** The index of the next zero-delay task to run. */
  #next = 0;
  #nowMs = 0;
  #order = 0;
  #steps = 0;

  /** Virtual ms since the start of the simulation. */
  get nowMs(): number {
    return this.#nowMs;
  }

  /** The number of tasks run so far. */
  get steps(): number {
    return this.#steps;
  }

  /** Runs `task` after `delayMs` virtual ms, following all tasks already scheduled for that time. */
  schedule(delayMs: number, task: () => void): void {
    assert(delayMs >= 0, "the delay must not be negative");
    const atMs = this.#nowMs + delayMs;
    if (atMs === this.#nowMs) {
      this.#immediate.push(task);
      return;
    }
    this.#order += 1;
    this.#tasks.push({ atMs, order: this.#order, run: task });
  }

  /** Runs the next task. Returns false if there is none. */
  step(): boolean {
    const first = this.#tasks.peek();
    // Heap tasks that are due now were scheduled before any zero-delay task, so they run first.
    const isLater = first === undefined || first.atMs > this.#nowMs;
    const immediate = isLater ? this.#takeImmediate() : undefined;
    if (immediate !== undefined) {
      this.#steps += 1;
      immediate();
      return true;
    }
    if (first === undefined) return false;
    this.#tasks.pop();
    this.#nowMs = first.atMs;
    this.#steps += 1;
    first.run();
    return true;
  }

  #takeImmediate(): (() => void) | undefined {
    const task = this.#immediate[this.#next];
    if (task === undefined) return undefined;
    this.#next += 1;
    if (this.#next === this.#immediate.length) {
      this.#immediate = [];
      this.#next = 0;
    }
    return task;
  }

  /** Returns the time of the next task, or infinity if there is none. */
  #nextMs(): number {
    if (this.#next < this.#immediate.length) return this.#nowMs;
    return this.#tasks.peek()?.atMs ?? Number.POSITIVE_INFINITY;
  }

  /** Runs all tasks due within the next `durationMs` and advances the clock to the end of that period. */
  runFor(durationMs: number): void {
    const end = this.#nowMs + durationMs;
    while (this.#nextMs() <= end) this.step();
    this.#nowMs = end;
  }

  /** Runs until `condition` holds. Returns false if it does not hold within `limitMs`. */
  runUntil(condition: () => boolean, limitMs: number): boolean {
    const end = this.#nowMs + limitMs;
    while (!condition()) {
      if (this.#nextMs() > end) {
        this.#nowMs = end;
        return condition();
      }
      this.step();
    }
    return true;
  }
}
