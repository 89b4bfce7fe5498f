/** Spreads work that visits every queue or topic over several runs of the engine, so that it does not delay calls. */

/** Work that yields after each slice. */
export type Sliced<Result = void> = Generator<void, Result, void>;

/** The number of queues, topics or subscriptions in one slice. */
export const ITEMS_PER_SLICE = 1_000;

/** Calls `visit` with each slice of `items`, and yields between them. */
export function* forEachSlice<T>(
  items: readonly T[],
  visit: (slice: readonly T[]) => void,
): Sliced {
  for (let from = 0; from < items.length; from += ITEMS_PER_SLICE) {
    if (from > 0) yield;
    visit(items.slice(from, from + ITEMS_PER_SLICE));
  }
}

/** Performs tasks in the order of their arrival, one slice per run. */
export class SlicedWork {
  readonly #later: (task: () => void) => void;
  readonly #tasks: Sliced[] = [];

  /** `later` calls a function in the next run of the engine. */
  constructor(later: (task: () => void) => void) {
    this.#later = later;
  }

  /** The number of unfinished tasks. */
  get size(): number {
    return this.#tasks.length;
  }

  /** Adds a task. If there is no other one, its first slice runs before this method returns. */
  add(task: Sliced): void {
    if (this.#tasks.push(task) === 1) this.#runSlice();
  }

  #runSlice(): void {
    if (this.#tasks[0]?.next().done === true) this.#tasks.shift();
    if (this.#tasks.length > 0) this.#later(() => this.#runSlice());
  }
}
