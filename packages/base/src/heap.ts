/** A priority queue with deterministic ordering. */
import { must } from "./assert.ts";

/**
 * A binary min-heap. There is no removal by value: callers cancel lazily by dropping stale items when they reach the
 * top.
 */
export class Heap<T> {
  readonly #before: (a: T, b: T) => boolean;
  readonly #items: T[] = [];

  /** `before(a, b)` must be a strict total order. Otherwise replicas could pop equal items in different orders. */
  constructor(before: (a: T, b: T) => boolean) {
    this.#before = before;
  }

  get size(): number {
    return this.#items.length;
  }

  /** Returns the smallest item without removing it, or undefined if the heap is empty. */
  peek(): T | undefined {
    return this.#items[0];
  }

  push(item: T): void {
    const items = this.#items;
    let at = items.length;
    items.push(item);
    while (at > 0) {
      const parent = (at - 1) >> 1;
      const above = must(items[parent], "heap parent");
      if (!this.#before(item, above)) break;
      items[at] = above;
      at = parent;
    }
    items[at] = item;
  }

  /** Removes and returns the smallest item, or undefined if the heap is empty. */
  pop(): T | undefined {
    const items = this.#items;
    const least = items[0];
    const last = items.pop();
    if (least === undefined || last === undefined || items.length === 0) return least;
    let at = 0;
    for (;;) {
      let child = at * 2 + 1;
      if (child >= items.length) break;
      const right = child + 1;
      if (right < items.length) {
        const a = must(items[right], "heap child");
        if (this.#before(a, must(items[child], "heap child"))) child = right;
      }
      const below = must(items[child], "heap child");
      if (!this.#before(below, last)) break;
      items[at] = below;
      at = child;
    }
    items[at] = last;
    return least;
  }

  /** Removes all items. */
  clear(): void {
    this.#items.length = 0;
  }
}
