/**
 * A two-level timing wheel for the deadlines of leases. Each bucket is a doubly linked list of messages
 * (slots of pages). The links are stored in the pages' lease arrays, so insertion and removal take constant time and
 * leave no stale entries.
 *
 * A "second" in this file is 1,024 ms. 65,536 coarse buckets of one second span 18.6 hours, more than the longest
 * lease; a later deadline stays in its bucket for more rotations. The current second is spread over 1,024 fine buckets
 * of 1 ms, each of which holds equal deadlines.
 *
 * The order within a bucket depends on history and differs between replicas. The caller must therefore sort a bucket by
 * (queue, sequence), and can store that order with `arrange`.
 */
import { assert, must } from "@kqueuey/base";
import { LEASE_WORDS, NEXT_WORD, PREVIOUS_WORD } from "../pages/lease-plane.ts";
import type { Page } from "../pages/page.ts";
import { NO_REFERENCE, type PagePool, referenceTo, slotOf } from "../pages/page-pool.ts";

const FINE = 1_024;
const COARSE = 65_536;

/** Orders the leased messages of all queues by deadline. */
export class TimingWheel {
  readonly #pool: PagePool;
  readonly #fine: Uint32Array = new Uint32Array(FINE).fill(NO_REFERENCE);
  readonly #fineBits: Uint32Array = new Uint32Array(FINE / 32);
  readonly #coarse: Uint32Array = new Uint32Array(COARSE).fill(NO_REFERENCE);
  readonly #coarseBits: Uint32Array = new Uint32Array(COARSE / 32);
  /** For each coarse bucket, a lower bound of its deadlines' offsets within the second. */
  readonly #coarseLeast: Uint16Array = new Uint16Array(COARSE);
  /** The current second (time / 1,024), which the fine buckets cover. All earlier seconds are empty. */
  #second = 0;
  /** All coarse buckets between `#second` and this second are empty. */
  #nextSecond: number = Number.POSITIVE_INFINITY;
  #size = 0;
  /** The deadline whose bucket is still in the order given to `arrange`, or -1. */
  #arranged = -1;

  constructor(pool: PagePool) {
    this.#pool = pool;
  }

  get size(): number {
    return this.#size;
  }

  /** The size of the buckets in bytes. The links are counted with the lease planes. */
  get bytes(): number {
    const heads = this.#fine.byteLength + this.#coarse.byteLength + this.#coarseLeast.byteLength;
    return heads + this.#fineBits.byteLength + this.#coarseBits.byteLength;
  }

  /** Sets the current second of an empty wheel after a restore. No deadline may be earlier than `time`. */
  start(time: number): void {
    assert(this.#size === 0, "the timing wheel must be empty when it is started");
    this.#second = Math.floor(time / FINE);
  }

  /** Inserts a slot. Its page must have a lease plane, and the deadline must not be before the current second. */
  insert(reference: number, deadline: number): void {
    const second = Math.floor(deadline / FINE);
    const within = deadline - second * FINE;
    if (deadline === this.#arranged) this.#arranged = -1;
    if (second <= this.#second) {
      assert(second === this.#second, "a deadline must not be before the wheel's current second");
      this.#link(this.#fine, within, reference);
      this.#fineBits[within >>> 5] = (this.#fineBits[within >>> 5] ?? 0) | (1 << (within & 31));
    } else {
      const bucket = second % COARSE;
      const isEmpty = this.#coarse[bucket] === NO_REFERENCE;
      const least = isEmpty ? within : (this.#coarseLeast[bucket] ?? 0);
      this.#coarseLeast[bucket] = Math.min(least, within);
      this.#link(this.#coarse, bucket, reference);
      this.#coarseBits[bucket >>> 5] = (this.#coarseBits[bucket >>> 5] ?? 0) | (1 << (bucket & 31));
      this.#nextSecond = Math.min(this.#nextSecond, second);
    }
    this.#size += 1;
  }

  /** Removes a slot. `deadline` must be the one with which it was inserted. */
  remove(reference: number, deadline: number): void {
    const second = Math.floor(deadline / FINE);
    if (second <= this.#second) {
      const bucket = deadline - second * FINE;
      if (this.#unlink(this.#fine, bucket, reference)) clearBit(this.#fineBits, bucket);
    } else {
      const bucket = second % COARSE;
      if (this.#unlink(this.#coarse, bucket, reference)) clearBit(this.#coarseBits, bucket);
    }
    this.#size -= 1;
  }

  /** Inserts the `count` slots after `first`, which was just inserted with their deadline. The page is not packed. */
  insertRange(page: Page, first: number, count: number): void {
    const lease = leaseOf(page);
    const start = referenceTo(page, first);
    const next = lease[first * LEASE_WORDS + NEXT_WORD] ?? NO_REFERENCE;
    for (let i = 0; i < count; i++) {
      lease[(first + i) * LEASE_WORDS + NEXT_WORD] = start + i + 1;
      lease[(first + i + 1) * LEASE_WORDS + PREVIOUS_WORD] = start + i;
    }
    this.#join(start + count, next);
    this.#size += count;
  }

  /** Removes the `count` slots after `first`, which must follow it in its bucket too. The page is not packed. */
  removeRange(page: Page, first: number, count: number): void {
    const next = leaseOf(page)[(first + count) * LEASE_WORDS + NEXT_WORD] ?? NO_REFERENCE;
    this.#join(referenceTo(page, first), next);
    this.#size -= count;
  }

  /** Returns the earliest deadline if it is at most `now`, otherwise -1. */
  due(now: number): number {
    const nowSecond = Math.floor(now / FINE);
    for (;;) {
      const bucket = this.#leastFine();
      if (bucket >= 0) {
        const deadline = this.#second * FINE + bucket;
        return deadline <= now ? deadline : -1;
      }
      if (this.#second >= nowSecond) return -1;
      const next = this.#findNextSecond();
      if (next > nowSecond) {
        this.#second = nowSecond;
        return -1;
      }
      this.#second = next;
      this.#spread(next % COARSE);
    }
  }

  /**
   * Returns a lower bound of the earliest deadline, or undefined if the wheel is empty. The bound is exact unless slots
   * were removed before their deadlines.
   */
  nextDeadline(): number | undefined {
    const bucket = this.#leastFine();
    if (bucket >= 0) return this.#second * FINE + bucket;
    if (this.#size === 0) return undefined;
    const next = this.#findNextSecond();
    return next * FINE + (this.#coarseLeast[next % COARSE] ?? 0);
  }

  /** Whether the remaining slots of `deadline` are still in the order given to `arrange`. */
  isArranged(deadline: number): boolean {
    return deadline === this.#arranged;
  }

  /** Reorders the bucket of a deadline that `due` returned. `references` must contain all of its slots. */
  arrange(deadline: number, references: readonly number[]): void {
    for (const [i, reference] of references.entries()) {
      const page = this.#pool.pageOf(reference);
      const lease = leaseOf(page);
      const at = page.row(slotOf(reference)) * LEASE_WORDS;
      lease[at + PREVIOUS_WORD] = references[i - 1] ?? NO_REFERENCE;
      lease[at + NEXT_WORD] = references[i + 1] ?? NO_REFERENCE;
    }
    this.#fine[deadline % FINE] = references[0] ?? NO_REFERENCE;
    this.#arranged = deadline;
  }

  /** Appends up to `max` references with exactly this deadline, which `due` returned, to `into`. */
  collect(deadline: number, into: number[], max: number = Number.POSITIVE_INFINITY): void {
    let reference = this.#fine[deadline % FINE] ?? NO_REFERENCE;
    while (reference !== NO_REFERENCE && into.length < max) {
      into.push(reference);
      const page = this.#pool.pageOf(reference);
      const at = page.row(slotOf(reference)) * LEASE_WORDS;
      reference = leaseOf(page)[at + NEXT_WORD] ?? NO_REFERENCE;
    }
  }

  #leastFine(): number {
    for (let word = 0; word < FINE / 32; word++) {
      const bits = this.#fineBits[word] ?? 0;
      if (bits !== 0) return word * 32 + (31 - Math.clz32(bits & -bits));
    }
    return -1;
  }

  /** Returns the first second after the current one whose coarse bucket is not empty. */
  #findNextSecond(): number {
    if (this.#nextSecond > this.#second && this.#nextSecond !== Number.POSITIVE_INFINITY) {
      if (this.#coarse[this.#nextSecond % COARSE] !== NO_REFERENCE) return this.#nextSecond;
    }
    const from = this.#second + 1;
    this.#nextSecond = Number.POSITIVE_INFINITY;
    for (let step = 0; step < COARSE; ) {
      const bucket = (from + step) % COARSE;
      const bits = (this.#coarseBits[bucket >>> 5] ?? 0) & (-1 << (bucket & 31));
      if (bits !== 0) {
        const found = (bucket & ~31) + (31 - Math.clz32(bits & -bits));
        this.#nextSecond = from + step + (found - bucket);
        break;
      }
      step += 32 - (bucket & 31);
    }
    return this.#nextSecond;
  }

  /** Moves the current second's slots from their coarse bucket to the fine buckets. Slots of later rotations stay. */
  #spread(bucket: number): void {
    let reference = this.#coarse[bucket] ?? NO_REFERENCE;
    this.#coarse[bucket] = NO_REFERENCE;
    clearBit(this.#coarseBits, bucket);
    while (reference !== NO_REFERENCE) {
      const page = this.#pool.pageOf(reference);
      const slot = slotOf(reference);
      const next = leaseOf(page)[page.row(slot) * LEASE_WORDS + NEXT_WORD] ?? NO_REFERENCE;
      const deadline = page.visibleAt(slot);
      this.#size -= 1;
      this.insert(reference, deadline);
      reference = next;
    }
  }

  #link(heads: Uint32Array, bucket: number, reference: number): void {
    const head = heads[bucket] ?? NO_REFERENCE;
    const page = this.#pool.pageOf(reference);
    const lease = leaseOf(page);
    const at = page.row(slotOf(reference)) * LEASE_WORDS;
    lease[at + NEXT_WORD] = head;
    lease[at + PREVIOUS_WORD] = NO_REFERENCE;
    if (head !== NO_REFERENCE) this.#setLink(head, PREVIOUS_WORD, reference);
    heads[bucket] = reference;
  }

  /** Returns true if the bucket is now empty. */
  #unlink(heads: Uint32Array, bucket: number, reference: number): boolean {
    const page = this.#pool.pageOf(reference);
    const lease = leaseOf(page);
    const at = page.row(slotOf(reference)) * LEASE_WORDS;
    const next = lease[at + NEXT_WORD] ?? NO_REFERENCE;
    const previous = lease[at + PREVIOUS_WORD] ?? NO_REFERENCE;
    if (next !== NO_REFERENCE) this.#setLink(next, PREVIOUS_WORD, previous);
    if (previous !== NO_REFERENCE) {
      this.#setLink(previous, NEXT_WORD, next);
      return false;
    }
    assert(heads[bucket] === reference, "a slot must be in the bucket of its deadline");
    heads[bucket] = next;
    return next === NO_REFERENCE;
  }

  #join(previous: number, next: number): void {
    this.#setLink(previous, NEXT_WORD, next);
    if (next !== NO_REFERENCE) this.#setLink(next, PREVIOUS_WORD, previous);
  }

  #setLink(reference: number, word: number, to: number): void {
    const page = this.#pool.pageOf(reference);
    leaseOf(page)[page.row(slotOf(reference)) * LEASE_WORDS + word] = to;
  }
}

function leaseOf(page: Page): Uint32Array {
  return must(page.lease, "a linked slot has a lease plane");
}

function clearBit(bits: Uint32Array, bit: number): void {
  bits[bit >>> 5] = (bits[bit >>> 5] ?? 0) & ~(1 << (bit & 31));
}
