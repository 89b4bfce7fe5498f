/**
 * The outbox messages of one queue that are addressed to one target queue, oldest first. Lanes are derived from the
 * message slots. They let the courier reach the messages for one target without scanning those for another.
 */
import { assert } from "@kqueuey/base";
import { shouldCompact } from "../pages/page-list.ts";

/** The sequence numbers of a lane's messages, in the order in which they entered the outbox. */
export class OutboxLane {
  readonly source: number;
  readonly target: number;
  /** The elements before `#head` have been removed. */
  #sequences: number[] = [];
  #head = 0;

  constructor(source: number, target: number) {
    this.source = source;
    this.target = target;
  }

  get length(): number {
    return this.#sequences.length - this.#head;
  }

  at(position: number): number {
    return this.#sequences[this.#head + position] ?? 0;
  }

  push(sequence: number): void {
    this.#sequences.push(sequence);
  }

  /** Removes every message for which `isKept` returns false, and returns the new length. */
  retain(isKept: (sequence: number) => boolean): number {
    this.#sequences = this.#sequences.slice(this.#head).filter(isKept);
    this.#head = 0;
    return this.length;
  }

  /** Removes a message. The cost grows with its position, which is 0 unless earlier messages are held back. */
  remove(sequence: number): void {
    const sequences = this.#sequences;
    const found = sequences.indexOf(sequence, this.#head);
    assert(found >= 0, "an outbox message must be in its lane");
    for (let at = found; at > this.#head; at--) sequences[at] = sequences[at - 1] ?? 0;
    this.#head += 1;
    if (!shouldCompact(this.#head, sequences.length)) return;
    this.#sequences = sequences.slice(this.#head);
    this.#head = 0;
  }
}
