/**
 * Limits the memory of a cache whose items are used in rotation. If a rotation does not fit, evicting the oldest item
 * for each new one would evict every item just before its next use. A full cache therefore admits only a few of the
 * new items (bimodal insertion: Qureshi et al., "Adaptive Insertion Policies for High Performance Caching", 2007). It
 * keeps serving the part of the rotation that fits, and still replaces the items that nobody uses any more.
 */
import { must } from "@kqueuey/base";

/** A full cache admits one of this many new items. */
const ADMISSION_INTERVAL = 16;

/** The items of one cache, and the memory that they take. */
export class CacheBudget<Item extends { readonly memoryBytes: number }> {
  readonly #bytesMax: number;
  readonly #items = new Set<Item>();
  #bytes = 0;
  #refusals = 0;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  /** The size that each item could have if there were one more of them. */
  get shareBytes(): number {
    return this.#bytesMax / (this.#items.size + 1);
  }

  /** Returns whether a new item of this size may be added. `evict` must delete the item that it is given. */
  admit(bytes: number, evict: (item: Item) => void): boolean {
    if (this.#bytes + bytes <= this.#bytesMax) return true;
    this.#refusals = (this.#refusals + 1) % ADMISSION_INTERVAL;
    if (this.#refusals > 0 || bytes > this.#bytesMax) return false;
    while (this.#bytes + bytes > this.#bytesMax) evict(must(this.next(), "an item to evict"));
    return true;
  }

  add(item: Item): void {
    this.#items.add(item);
    this.#bytes += item.memoryBytes;
  }

  delete(item: Item): void {
    if (this.#items.delete(item)) this.#bytes -= item.memoryBytes;
  }

  /** Returns the items one by one, from the oldest to the newest and then from the oldest again. */
  next(): Item | undefined {
    const [oldest] = this.#items;
    if (oldest === undefined) return undefined;
    this.#items.delete(oldest);
    this.#items.add(oldest);
    return oldest;
  }
}
