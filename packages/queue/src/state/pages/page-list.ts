/**
 * The pages of a queue in sequence order, with bitmaps of the pages that have ready messages. Finding the first ready
 * page, or the page of a sequence number, does not iterate over pages.
 */
import { assert, must } from "@kqueuey/base";
import type { Page, PageOwner } from "./page.ts";

/**
 * Whether an array's removed prefix is worth compacting: it has at least 64 elements and is at least half of the array.
 */
export function shouldCompact(removed: number, length: number): boolean {
  return removed >= 64 && removed * 2 >= length;
}

/** The ordered pages of one queue. */
export class PageList<Owner extends PageOwner = PageOwner> {
  /** Removed pages before `#head` are undefined. */
  #pages: (Page<Owner> | undefined)[] = [];
  /** The first sequence number of each page, so that a binary search touches only one array. */
  #firsts: number[] = [];
  /** The index of the first page. The removed prefix is cut off once it makes up half of the array. */
  #head = 0;
  readonly #fresh: BitSet = new BitSet();
  readonly #redelivered: BitSet = new BitSet();

  get length(): number {
    return this.#pages.length - this.#head;
  }

  /** The size in bytes of the list, its search keys and its bitmaps. */
  get bytes(): number {
    return this.#pages.length * 16 + this.#fresh.bytes + this.#redelivered.bytes;
  }

  /** Returns the page at a zero-based position. */
  at(position: number): Page<Owner> | undefined {
    return this.#pages[this.#head + position];
  }

  /** Returns the position of the first page that may hold a message after `sequence`. */
  positionAfter(sequence: number): number {
    let low = 0;
    let high = this.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      const page = this.at(middle);
      if (page !== undefined && page.firstSequence + page.used <= sequence + 1) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /** Returns a copy of the list, so that the caller may free pages while iterating. */
  all(): Page<Owner>[] {
    return this.#pages.slice(this.#head).filter((page) => page !== undefined);
  }

  last(): Page<Owner> | undefined {
    return this.#pages.length > this.#head ? this.#pages[this.#pages.length - 1] : undefined;
  }

  /** Appends a page. */
  push(page: Page<Owner>): void {
    const last = this.last();
    assert(
      last === undefined || last.firstSequence + last.used <= page.firstSequence,
      "pages must be appended in sequence order",
    );
    this.#pages.push(page);
    this.#firsts.push(page.firstSequence);
  }

  /** Returns the page whose range contains `sequence`, or undefined. */
  find(sequence: number): Page<Owner> | undefined {
    const position = this.#search(sequence);
    if (position < this.#head) return undefined;
    const page = must(this.#pages[position], "a page at the position found");
    return sequence < page.firstSequence + page.used ? page : undefined;
  }

  remove(page: Page<Owner>): void {
    const position = this.#positionOf(page);
    if (position === this.#head) {
      this.#fresh.clear(position);
      this.#redelivered.clear(position);
      // Drop the reference, or the page's memory could stay reachable for as long as the queue exists.
      this.#pages[position] = undefined;
      this.#head += 1;
      if (shouldCompact(this.#head, this.#pages.length)) this.#compact();
      return;
    }
    this.#pages.splice(position, 1);
    this.#firsts.splice(position, 1);
    this.#fresh.remove(position);
    this.#redelivered.remove(position);
  }

  /** Empties the list and returns its pages. */
  takeAll(): Page<Owner>[] {
    const pages = this.all();
    this.#pages = [];
    this.#firsts = [];
    this.#head = 0;
    this.#fresh.reset();
    this.#redelivered.reset();
    return pages;
  }

  /** Records whether the page has ready messages of one class (redelivered or fresh). */
  setReady(page: Page<Owner>, redelivered: boolean, ready: boolean): void {
    const bits = redelivered ? this.#redelivered : this.#fresh;
    const position = this.#positionOf(page);
    if (ready) bits.set(position);
    else bits.clear(position);
  }

  /** Returns the first page that has ready messages of one class (redelivered or fresh). */
  firstReady(redelivered: boolean): Page<Owner> | undefined {
    const position = (redelivered ? this.#redelivered : this.#fresh).first();
    return position < 0 ? undefined : this.#pages[position];
  }

  #positionOf(page: Page<Owner>): number {
    const position = this.#search(page.firstSequence);
    assert(this.#pages[position] === page, "the page must belong to this queue");
    return position;
  }

  /** Returns the last index whose first sequence number is at most `sequence`, or `#head - 1` if there is none. */
  #search(sequence: number): number {
    let low = this.#head;
    let high = this.#firsts.length;
    // Fast path: most lookups are for the newest page.
    if ((this.#firsts[high - 1] ?? 0) <= sequence) return high - 1;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((this.#firsts[middle] ?? 0) <= sequence) low = middle + 1;
      else high = middle;
    }
    return low - 1;
  }

  #compact(): void {
    this.#pages = this.#pages.slice(this.#head);
    this.#firsts = this.#firsts.slice(this.#head);
    this.#head = 0;
    this.#fresh.reset();
    this.#redelivered.reset();
    this.#pages.forEach((page, position) => {
      if (page === undefined) return;
      if (page.freshCount > 0) this.#fresh.set(position);
      if (page.redeliveredCount > 0) this.#redelivered.set(position);
    });
  }
}

/** A growable bit set that caches a lower bound of its minimum. */
class BitSet {
  #words = new Uint32Array(2);
  /** All words before this index are zero. */
  #hint = 0;

  get bytes(): number {
    return this.#words.byteLength;
  }

  set(position: number): void {
    const word = position >>> 5;
    if (word >= this.#words.length) {
      const grown = new Uint32Array((word + 1) * 2);
      grown.set(this.#words);
      this.#words = grown;
    }
    this.#words[word] = (this.#words[word] ?? 0) | (1 << (position & 31));
    this.#hint = Math.min(this.#hint, word);
  }

  clear(position: number): void {
    const word = position >>> 5;
    this.#words[word] = (this.#words[word] ?? 0) & ~(1 << (position & 31));
  }

  /** Returns the lowest set bit, or -1. */
  first(): number {
    const words = this.#words;
    for (let word = this.#hint; word < words.length; word++) {
      const bits = words[word] ?? 0;
      if (bits !== 0) {
        this.#hint = word;
        return word * 32 + (31 - Math.clz32(bits & -bits));
      }
    }
    this.#hint = words.length;
    return -1;
  }

  /** Deletes a bit and shifts all higher bits down by one. */
  remove(position: number): void {
    const words = this.#words;
    const first = position >>> 5;
    const below = (1 << (position & 31)) - 1;
    for (let word = first; word < words.length; word++) {
      const keep = word === first ? below : 0;
      const bits = words[word] ?? 0;
      const carry = ((words[word + 1] ?? 0) & 1) << 31;
      words[word] = (bits & keep) | ((bits >>> 1) & ~keep) | carry;
    }
    this.#hint = 0;
  }

  reset(): void {
    this.#words = new Uint32Array(2);
    this.#hint = 0;
  }
}
