/**
 * A map for short-lived entries, such as in-flight calls. A removed value can be garbage-collected immediately.
 *
 * V8's `Map` copies its entries to a new table whenever insertions and deletions have used up the current one. The old
 * table still references its entries and links to the new table. Once such a table is promoted to the old generation,
 * all later tables, and every value that was present when one was replaced, survive until the next full collection.
 * Young-generation collections then free little and copy much. This class stores only numbers in the `Map` and keeps
 * the values in an array whose slots are cleared on removal.
 */
export class TransientMap<K extends number | string, V extends object> {
  readonly #slots = new Map<K, number>();
  readonly #values: (V | undefined)[] = [];
  readonly #free: number[] = [];

  get size(): number {
    return this.#slots.size;
  }

  has(key: K): boolean {
    return this.#slots.has(key);
  }

  get(key: K): V | undefined {
    const slot = this.#slots.get(key);
    return slot === undefined ? undefined : this.#values[slot];
  }

  /** Appends `value`, or replaces the existing value of `key` without changing its position. */
  set(key: K, value: V): void {
    let slot = this.#slots.get(key);
    if (slot === undefined) {
      slot = this.#free.pop() ?? this.#values.length;
      this.#slots.set(key, slot);
    }
    this.#values[slot] = value;
  }

  /** Returns false if the key was not present. */
  delete(key: K): boolean {
    const slot = this.#slots.get(key);
    if (slot === undefined) return false;
    this.#slots.delete(key);
    this.#values[slot] = undefined;
    this.#free.push(slot);
    return true;
  }

  clear(): void {
    this.#slots.clear();
    this.#values.length = 0;
    this.#free.length = 0;
  }

  /** Returns a copy of the values in insertion order, so the caller may modify the map while iterating. */
  values(): V[] {
    const values: V[] = [];
    for (const slot of this.#slots.values()) {
      const value = this.#values[slot];
      if (value !== undefined) values.push(value);
    }
    return values;
  }
}
