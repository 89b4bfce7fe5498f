/**
 * Tracks batch caps. A message's *batch cap* is the size of the largest batch that it may join. The messages of a
 * failed call return to the queue with caps of half its size, so that a bad message eventually runs alone.
 *
 * However workers regroup them, N messages need fewer than 2N calls. Give a message with the cap c a budget of 2 - 1/c
 * calls. The s messages of a call then have at least 2s - 1, which pays for that call and the budgets of its halves.
 *
 * The cluster stores the caps, except when memory is short. A worker therefore also
 * remembers those that it has set, and the bound then holds for each worker.
 */

import type { DeliveredMessage } from "../../consumer/delivered-message.ts";

/** The number of caps in one generation. Old caps must be forgotten, because other workers finish their messages. */
const GENERATION_CAPS_MAX = 50_000;
const NO_CAP = Number.POSITIVE_INFINITY;

/** The batch caps that one worker knows. */
export class BatchCaps {
  /** The probable cap of the next messages. A poll for more than can start would waste the tokens of a rate limit. */
  expected: number = NO_CAP;
  /** The caps by message id. When `#recent` is full, it replaces `#older`. */
  #recent = new Map<string, number>();
  #older = new Map<string, number>();

  /** Returns a message's cap, or infinity if it has none. */
  of(message: DeliveredMessage): number {
    const stored = message.batchCap ?? NO_CAP;
    if (this.#isEmpty) return stored;
    const { id } = message;
    return Math.min(stored, this.#recent.get(id) ?? this.#older.get(id) ?? NO_CAP);
  }

  has(message: DeliveredMessage): boolean {
    return this.of(message) !== NO_CAP;
  }

  set({ id }: DeliveredMessage, cap: number): void {
    if (this.#recent.size === GENERATION_CAPS_MAX) {
      this.#older = this.#recent;
      this.#recent = new Map();
    }
    this.#recent.set(id, cap);
  }

  delete(message: DeliveredMessage): void {
    if (this.#isEmpty) return;
    const { id } = message;
    this.#recent.delete(id);
    this.#older.delete(id);
  }

  /** Reading a message's id allocates a string, which a worker without failures avoids. */
  get #isEmpty(): boolean {
    return this.#recent.size + this.#older.size === 0;
  }
}
