/**
 * Holds recomputed counts for each message group. A node can store millions of groups outside the heap, and recounts
 * them whenever it loads a checkpoint, so an object for each group would exhaust the heap.
 */

import type { Priority } from "../../format/messages/message-options.ts";

const COLUMNS = { messages: 0, ready: 1, inFlight: 2, high: 3, normal: 4, low: 5 } as const;
const ROW_WORDS = 6;
const CHUNK_GROUPS = 64;

type Counter = "messages" | "ready" | "inFlight";

/** The counts of one queue, by the number of the group. */
export class GroupTally {
  /** The groups that have messages. Group 0 stands for the messages that have a priority but no group. */
  readonly groups: number[] = [];
  readonly #chunks = new Map<number, Uint32Array>();

  count(group: number, counter: Counter): number {
    return this.#chunkOf(group)[offsetOf(group, counter)] ?? 0;
  }

  increment(group: number, counter: Counter): void {
    const before = this.count(group, counter);
    if (before === 0 && counter === "messages") this.groups.push(group);
    this.#chunkOf(group)[offsetOf(group, counter)] = before + 1;
  }

  /** Returns the group's first ready message. References are stored inverted, so a new row has `NO_REFERENCE`. */
  first(group: number, priority: Priority): number {
    return ~(this.#chunkOf(group)[offsetOf(group, priority)] ?? 0) >>> 0;
  }

  setFirst(group: number, priority: Priority, reference: number): void {
    this.#chunkOf(group)[offsetOf(group, priority)] = ~reference;
  }

  #chunkOf(group: number): Uint32Array {
    const number = Math.floor(group / CHUNK_GROUPS);
    let chunk = this.#chunks.get(number);
    if (chunk === undefined) {
      chunk = new Uint32Array(CHUNK_GROUPS * ROW_WORDS);
      this.#chunks.set(number, chunk);
    }
    return chunk;
  }
}

function offsetOf(group: number, column: Counter | Priority): number {
  return (group % CHUNK_GROUPS) * ROW_WORDS + COLUMNS[column];
}
