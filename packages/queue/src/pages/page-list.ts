/**
 * The pages of a queue in sequence order, with bitmaps of the pages that have ready messages. Finding the first ready
 * page, or the page of a sequence number, does not iterate over pages.
 */
import { assert, must } from "@kqueuey/base";
import type { Page, PageOwner } from "./page.ts";

/**
 * Whether an array's removed prefix is worth compacting: it has at least 64 elements and is at least half of the array.
 */
export function isMostlyGone(gone: number, length: number): boolean {
  return gone >= 64 && gone * 2 >= length;
}

/** The ordered pages of one queue. */
export class PageList<Owner extends PageOwner = PageOwner> {
  /** Removed pages before `#head` are undefined. */
  #pages: (Page<Owner> | undefined)[] = [];
  /** The first sequence number of each page, so that a binary search touches only one array. */
  #firsts: number[] = [];
  /** The index of the first page. The removed prefix is cut off once it makes up half of the array. */
  #head = 0;
  readonly #fresh: Summary = new Summary();
  readonly #redelivered: Summary = new Summary();

  get length(): number {
    return this.#pages.length - this.#head;
  }

  /** The size in bytes of the list, its search keys and its bitmaps. */
  get bytes(): number {
    return this.#pages.length * 16 + this.#fresh.bytes + this.#redelivered.bytes;
  }

  /** Returns the page at a zero-based position. */
  at(place: number): Page<Owner> | undefined {
    return this.#pages[this.#head + place];
  }

  /** Returns the position of the first page that may hold a message after `sequence`. */
  placeAfter(sequence: number): number {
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
      "pages in order",
    );
    this.#pages.push(page);
    this.#firsts.push(page.firstSequence);
  }

  /** Returns the page whose range contains `sequence`, or undefined. */
  find(sequence: number): Page<Owner> | undefined {
    const place = this.#search(sequence);
    if (place < this.#head) return undefined;
    const page = must(this.#pages[place], "page of a place");
    return sequence < page.firstSequence + page.used ? page : undefined;
  }

  remove(page: Page<Owner>): void {
    const place = this.#placeOf(page);
    if (place === this.#head) {
      this.#fresh.clear(place);
      this.#redelivered.clear(place);
      // Drop the reference, or the page's memory could stay reachable for as long as the queue exists.
      this.#pages[place] = undefined;
      this.#head += 1;
      if (isMostlyGone(this.#head, this.#pages.length)) this.#compact();
      return;
    }
    this.#pages.splice(place, 1);
    this.#firsts.splice(place, 1);
    this.#fresh.remove(place);
    this.#redelivered.remove(place);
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
    const summary = redelivered ? this.#redelivered : this.#fresh;
    const place = this.#placeOf(page);
    if (ready) summary.set(place);
    else summary.clear(place);
  }

  /** Returns the first page that has ready messages of one class (redelivered or fresh). */
  firstReady(redelivered: boolean): Page<Owner> | undefined {
    const place = (redelivered ? this.#redelivered : this.#fresh).first();
    return place < 0 ? undefined : this.#pages[place];
  }

  #placeOf(page: Page<Owner>): number {
    const place = this.#search(page.firstSequence);
    assert(this.#pages[place] === page, "a page of this queue");
    return place;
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
    this.#pages.forEach((page, place) => {
      if (page === undefined) return;
      if (page.freshCount > 0) this.#fresh.set(place);
      if (page.redeliveredCount > 0) this.#redelivered.set(place);
    });
  }
}

/** A growable bit set that caches a lower bound of its minimum. */
class Summary {
  #words = new Uint32Array(2);
  /** All words before this index are zero. */
  #hint = 0;

  get bytes(): number {
    return this.#words.byteLength;
  }

  set(place: number): void {
    const word = place >>> 5;
    if (word >= this.#words.length) {
      const grown = new Uint32Array((word + 1) * 2);
      grown.set(this.#words);
      this.#words = grown;
    }
    this.#words[word] = (this.#words[word] ?? 0) | (1 << (place & 31));
    this.#hint = Math.min(this.#hint, word);
  }

  clear(place: number): void {
    const word = place >>> 5;
    this.#words[word] = (this.#words[word] ?? 0) & ~(1 << (place & 31));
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
  remove(place: number): void {
    const words = this.#words;
    const first = place >>> 5;
    const below = (1 << (place & 31)) - 1;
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
