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
  /** In the lane of a subscription, an upper bound of the size of the body records. */
  copyBytes = 0;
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

  /** Moves the messages at these ascending positions to the front, where removing them in order is cheap. */
  moveToFront(positions: readonly number[]): void {
    const moved = positions.map((position) => this.at(position));
    const sequences = this.#sequences;
    let left = moved.length;
    for (let position = positions.at(-1) ?? -1; position >= 0; position--) {
      if (left > 0 && position === positions[left - 1]) left -= 1;
      else sequences[this.#head + position + moved.length - left] = this.at(position);
    }
    for (const [position, sequence] of moved.entries()) sequences[this.#head + position] = sequence;
  }

  /** Removes several messages, in one pass up to the last of them. */
  removeAll(sequences: readonly number[]): void {
    if (sequences.some((sequence, position) => sequence !== this.at(position))) {
      const left = new Set(sequences);
      const positions: number[] = [];
      for (let position = 0; left.size > 0 && position < this.length; position++)
        if (left.delete(this.at(position))) positions.push(position);
      assert(positions.length === sequences.length, "each removed message must be in its lane");
      this.moveToFront(positions);
    }
    this.#removeFirst(sequences.length);
  }

  /** Removes a message. The cost grows with its position, which is 0 unless earlier messages are held back. */
  remove(sequence: number): void {
    const sequences = this.#sequences;
    const found = sequences.indexOf(sequence, this.#head);
    assert(found >= 0, "an outbox message must be in its lane");
    for (let at = found; at > this.#head; at--) sequences[at] = sequences[at - 1] ?? 0;
    this.#removeFirst(1);
  }

  #removeFirst(count: number): void {
    const sequences = this.#sequences;
    this.#head += count;
    if (!shouldCompact(this.#head, sequences.length)) return;
    this.#sequences = sequences.slice(this.#head);
    this.#head = 0;
  }
}
