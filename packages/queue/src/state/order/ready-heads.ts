/**
 * Helps a move task on a FIFO queue find the oldest ready head: a message that is ready and first in its group. A
 * locked group may hold a million messages, so the task scans the queue only once. A message that becomes a ready head
 * after the scan has passed it is tracked here. This state is not replicated and is only used while a task runs.
 */
import { Heap } from "@kqueuey/base";

/** The scan cursor of a move task, and the ready heads before that cursor. */
export class ReadyHeads {
  /** The scan cursor. Every ready head with a lower sequence number is tracked. */
  from = 0;
  readonly #tracked: Set<number> = new Set();
  /** The same sequence numbers as a min-heap. */
  readonly #order: Heap<number> = new Heap((a, b) => a < b);

  /** The number of tracked messages, including those that are no longer ready heads. */
  get size(): number {
    return this.#tracked.size;
  }

  /** Whether a task will reach this message, either by scanning or because it is tracked. */
  has(sequence: number): boolean {
    return sequence >= this.from || this.#tracked.has(sequence);
  }

  /** Records that the message has become a ready head. */
  add(sequence: number): void {
    if (this.has(sequence)) return;
    this.#tracked.add(sequence);
    this.#order.push(sequence);
  }

  /** Returns the lowest tracked sequence number that is still a ready head, discarding stale ones on the way. */
  oldest(isReadyHead: (sequence: number) => boolean): number | undefined {
    for (;;) {
      const sequence = this.#order.peek();
      if (sequence === undefined || isReadyHead(sequence)) return sequence;
      this.#order.pop();
      this.#tracked.delete(sequence);
    }
  }

  /** Rebuilds from the complete list of ready heads. `end` is the queue's next sequence number. */
  rebuild(sequences: Iterable<number>, end: number): void {
    const scanned = this.from;
    this.reset();
    this.from = end;
    for (const sequence of sequences) {
      if (sequence < scanned) this.add(sequence);
      else this.from = Math.min(this.from, sequence);
    }
  }

  /** Clears everything when the task ends. */
  reset(): void {
    this.from = 0;
    this.#tracked.clear();
    this.#order.clear();
  }
}
