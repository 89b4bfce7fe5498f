/** A map with a maximum size. When it is full, the entry that was least recently set is evicted. */
export class RecentMap<K, V> {
  readonly #isFull: (size: number) => boolean;
  readonly #entries = new Map<K, V>();
  /**
   * An iterator positioned before the oldest entry. It is reused because a new iterator would rescan all deleted
   * entries.
   */
  #oldest = this.#entries.keys();
  /** Number of existing entries that were set again since `#oldest` last advanced. */
  #renewed = 0;

  /** `cap` is the maximum number of entries, or a function that returns whether a size has reached it. */
  constructor(cap: number | ((size: number) => boolean)) {
    this.#isFull = typeof cap === "number" ? (size) => size >= cap : cap;
  }

  get(key: K): V | undefined {
    return this.#entries.get(key);
  }

  has(key: K): boolean {
    return this.#entries.has(key);
  }

  /** Sets the entry and makes it the most recent one, even if the key already existed. */
  set(key: K, value: V): void {
    if (this.#entries.delete(key)) this.#renewed += 1;
    this.#entries.set(key, value);
    if (!this.#isFull(this.#entries.size - 1)) {
      if (this.#renewed > this.#entries.size) this.#resetIterator();
      return;
    }
    this.#renewed = 0;
    const oldest = this.#oldest.next();
    if (oldest.done !== true) this.#entries.delete(oldest.value);
  }

  clear(): void {
    this.#entries.clear();
    this.#resetIterator();
  }

  /** Iterates from the oldest entry to the newest. */
  values(): IterableIterator<V> {
    return this.#entries.values();
  }

  /**
   * Replaces the iterator. An idle iterator keeps alive every backing table that the `Map` has used since, with its
   * values.
   */
  #resetIterator(): void {
    this.#oldest = this.#entries.keys();
    this.#renewed = 0;
  }
}
