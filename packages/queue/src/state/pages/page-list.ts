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

  /** Returns the page at a zero-based index. */
  at(index: number): Page<Owner> | undefined {
    return this.#pages[this.#head + index];
  }

  /** Returns the index of the first page that may hold a message after `sequence`. */
  indexAfter(sequence: number): number {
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
    if (this.#pages.length === 0) {
      // Most queues never have a second page, and the first `push` would reserve room for 17.
      this.#pages = [page];
      this.#firsts = [page.firstSequence];
      return;
    }
    this.#pages.push(page);
    this.#firsts.push(page.firstSequence);
  }

  /** Returns the page whose range contains `sequence`, or undefined. */
  find(sequence: number): Page<Owner> | undefined {
    const index = this.#search(sequence);
    if (index < this.#head) return undefined;
    const page = must(this.#pages[index], "a page at the index found");
    return sequence < page.firstSequence + page.used ? page : undefined;
  }

  remove(page: Page<Owner>): void {
    const index = this.#indexOf(page);
    if (index === this.#head) {
      this.#fresh.clear(index);
      this.#redelivered.clear(index);
      // Drop the reference, or the page's memory could stay reachable for as long as the queue exists.
      this.#pages[index] = undefined;
      this.#head += 1;
      if (shouldCompact(this.#head, this.#pages.length)) this.#compact();
      return;
    }
    this.#pages.splice(index, 1);
    this.#firsts.splice(index, 1);
    this.#fresh.remove(index);
    this.#redelivered.remove(index);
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
    const index = this.#indexOf(page);
    if (ready) bits.set(index);
    else bits.clear(index);
  }

  /** Returns the first page that has ready messages of one class (redelivered or fresh). */
  firstReady(redelivered: boolean): Page<Owner> | undefined {
    const index = (redelivered ? this.#redelivered : this.#fresh).first();
    return index < 0 ? undefined : this.#pages[index];
  }

  #indexOf(page: Page<Owner>): number {
    const index = this.#search(page.firstSequence);
    assert(this.#pages[index] === page, "the page must belong to this queue");
    return index;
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
    this.#pages.forEach((page, index) => {
      if (page === undefined) return;
      if (page.freshCount > 0) this.#fresh.set(index);
      if (page.redeliveredCount > 0) this.#redelivered.set(index);
    });
  }
}

/** A typed array takes 200 bytes, so all bit sets share this one until their first bit is set. */
const NO_WORDS = new Uint32Array(0);

/** A growable bit set that caches a lower bound of its minimum. */
class BitSet {
  #words = NO_WORDS;
  /** All words before this index are zero. */
  #hint = 0;

  get bytes(): number {
    return this.#words.byteLength;
  }

  set(index: number): void {
    const word = index >>> 5;
    if (word >= this.#words.length) {
      const grown = new Uint32Array((word + 1) * 2);
      grown.set(this.#words);
      this.#words = grown;
    }
    this.#words[word] = (this.#words[word] ?? 0) | (1 << (index & 31));
    this.#hint = Math.min(this.#hint, word);
  }

  clear(index: number): void {
    const word = index >>> 5;
    if (word >= this.#words.length) return;
    this.#words[word] = (this.#words[word] ?? 0) & ~(1 << (index & 31));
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
  remove(index: number): void {
    const words = this.#words;
    const first = index >>> 5;
    const below = (1 << (index & 31)) - 1;
    for (let word = first; word < words.length; word++) {
      const keep = word === first ? below : 0;
      const bits = words[word] ?? 0;
      const carry = ((words[word + 1] ?? 0) & 1) << 31;
      words[word] = (bits & keep) | ((bits >>> 1) & ~keep) | carry;
    }
    this.#hint = 0;
  }

  reset(): void {
    this.#words = NO_WORDS;
    this.#hint = 0;
  }
}
