/** An incremental partial sort, which selects the first items of an order without one long sort at the end. */

/** The number of new items that are merged into the sorted ones at a time. */
const MERGE_EVERY = 1_000;

/** Keeps the first `count` items in the order of `compare`. Equal items stay in the order in which they were added. */
export class PartialSort<T> {
  readonly #count: number;
  readonly #compare: (a: T, b: T) => number;
  readonly #items: T[] = [];
  #unsorted = 0;
  /** Set once there are enough items. Only an item that sorts before this one can be in the result. */
  #last: T | undefined;

  constructor(count: number, compare: (a: T, b: T) => number) {
    this.#count = count;
    this.#compare = compare;
  }

  add(item: T): void {
    if (this.#count === 0) return;
    if (this.#last !== undefined && this.#compare(item, this.#last) >= 0) return;
    this.#items.push(item);
    this.#unsorted += 1;
    if (this.#unsorted === MERGE_EVERY) this.#merge();
  }

  /** Returns the selected items in order. The array is valid until the next `add`. */
  sorted(): readonly T[] {
    if (this.#unsorted > 0) this.#merge();
    return this.#items;
  }

  /** The built-in sort is a merge sort that recognises the sorted part, and compares each of its items about once. */
  #merge(): void {
    this.#items.sort(this.#compare).splice(this.#count);
    this.#last = this.#items[this.#count - 1];
    this.#unsorted = 0;
  }
}
