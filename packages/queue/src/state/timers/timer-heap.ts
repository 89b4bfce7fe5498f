/** A min-heap of timers from which any timer can be removed in logarithmic time, so that it holds no stale entries. */
import { Heap, must } from "@kqueuey/base";

/** An item of a `TimerHeap`, which owns both fields. */
export interface Timer {
  dueAt: number;
  /** The timer's index in its heap, or `NOT_SET`. */
  position: number;
}

/** A timer of the message or the message group with the number `key`. */
export interface NumberedTimer extends Timer {
  readonly key: number;
}

/** The position of a timer that is in no heap. */
export const NOT_SET = -1;

/** A lower bound of the due times in several heaps. A caller that has visited all of the heaps may raise it. */
export interface DueBound {
  dueAt: number;
}

/** Orders timers by due time. The shape of the heap differs between replicas, but its order does not. */
export class TimerHeap<Item extends Timer> {
  readonly #bound: DueBound;
  readonly #breakTie: (a: Item, b: Item) => boolean;
  #items: Item[] = [];

  /** `breakTie` must be a strict total order of the items. */
  constructor(bound: DueBound, breakTie: (a: Item, b: Item) => boolean) {
    this.#bound = bound;
    this.#breakTie = breakTie;
  }

  get size(): number {
    return this.#items.length;
  }

  get first(): Item | undefined {
    return this.#items[0];
  }

  /** The earliest due time, or infinity. */
  get dueAt(): number {
    return this.#items[0]?.dueAt ?? Number.POSITIVE_INFINITY;
  }

  /** Adds a timer, or changes its due time. */
  set(item: Item, dueAt: number): void {
    item.dueAt = dueAt;
    if (dueAt < this.#bound.dueAt) this.#bound.dueAt = dueAt;
    if (item.position === NOT_SET) item.position = this.#items.push(item) - 1;
    this.#place(item, item.position);
  }

  /** Removes a timer if it is set. */
  remove(item: Item): void {
    const { position } = item;
    if (position === NOT_SET) return;
    item.position = NOT_SET;
    const last = must(this.#items.pop(), "a timer in the heap");
    if (last !== item) this.#place(last, position);
  }

  /** Forgets all timers, which must not be used again. */
  clear(): void {
    this.#items = [];
  }

  /** Returns up to `limit` timers that are due at `time`, in order, without removing them. */
  dueBy(time: number, limit: number): Item[] {
    const found: Item[] = [];
    const open = new Heap<Item>((a, b) => this.#isBefore(a, b));
    for (let item = this.first; item !== undefined; item = open.pop()) {
      if (item.dueAt > time || found.length === limit) break;
      found.push(item);
      const children = this.#items.slice(item.position * 2 + 1, item.position * 2 + 3);
      for (const child of children) open.push(child);
    }
    return found;
  }

  #isBefore(a: Item, b: Item): boolean {
    return a.dueAt === b.dueAt ? this.#breakTie(a, b) : a.dueAt < b.dueAt;
  }

  /** Stores an item at a free position, or wherever above or below it the order requires. */
  #place(item: Item, position: number): void {
    const items = this.#items;
    let at = position;
    while (at > 0) {
      const parent = items[(at - 1) >> 1];
      if (parent === undefined || !this.#isBefore(item, parent)) break;
      at = this.#move(parent, at);
    }
    for (;;) {
      const left = items[at * 2 + 1];
      const right = items[at * 2 + 2];
      const child = left && right && this.#isBefore(right, left) ? right : left;
      if (child === undefined || !this.#isBefore(child, item)) break;
      at = this.#move(child, at);
    }
    this.#move(item, at);
  }

  /** Moves an item to a position, and returns the one that it had. */
  #move(item: Item, to: number): number {
    const from = item.position;
    this.#items[to] = item;
    item.position = to;
    return from;
  }
}
