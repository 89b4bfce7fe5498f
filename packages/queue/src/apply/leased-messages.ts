/**
 * The messages that one receive has leased, in grant order. They are kept as ranges, so a follower does no work for
 * each message of a batch. A range consists of consecutive positions of one page whose fencing tokens are consecutive
 * and whose leases are otherwise equal.
 */
import type { ByteWriter } from "@kqueuey/base";
import type { QueuePage } from "../state/queue.ts";

/** A list of leased messages, which is reused for all commands. */
export class LeasedMessages {
  #count = 0;
  /** The page of each range. The other two arrays keep their capacity, and may have stale values beyond its length. */
  #pages: QueuePage[] = [];
  readonly #firstPositions: number[] = [];
  readonly #lengths: number[] = [];

  /** The number of messages. */
  get count(): number {
    return this.#count;
  }

  clear(): void {
    if (this.#count === 0) return;
    this.#count = 0;
    this.#pages = [];
  }

  /** Adds a message as the start of a new range. */
  add(page: QueuePage, position: number): void {
    this.#firstPositions[this.#pages.length] = position;
    this.#lengths[this.#pages.length] = 1;
    this.#pages.push(page);
    this.#count += 1;
  }

  /** Adds the next `count` positions to the last range. */
  extendRange(count: number): void {
    const last = this.#pages.length - 1;
    this.#lengths[last] = (this.#lengths[last] ?? 0) + count;
    this.#count += count;
  }

  forEachRange(visit: (page: QueuePage, firstPosition: number, length: number) => void): void {
    this.#pages.forEach((page, range) => {
      visit(page, this.#firstPositions[range] ?? 0, this.#lengths[range] ?? 0);
    });
  }

  /** Visits each message with its position in the grant. */
  forEachMessage(visit: (page: QueuePage, position: number, index: number) => void): void {
    let index = 0;
    this.forEachRange((page, first, length) => {
      for (let position = first; position < first + length; position++)
        visit(page, position, index++);
    });
  }

  /** Returns one value for each message. */
  map<Value>(read: (page: QueuePage, position: number) => Value): Value[] {
    const values: Value[] = [];
    this.forEachMessage((page, position) => values.push(read(page, position)));
    return values;
  }

  /** Whether any page that holds one of the messages passes the test. */
  hasPage(test: (page: QueuePage) => boolean): boolean {
    return this.#pages.some(test);
  }

  /**
   * Writes the sequence numbers of one or more messages as pairs of (first, length). Adjacent ranges are merged,
   * because the bytes are replicated state, whereas the boundaries between ranges may differ between replicas.
   */
  writeSequences(record: ByteWriter): void {
    let first = -1;
    let length = 0;
    this.forEachRange((page, position, rangeLength) => {
      const sequence = page.firstSequence + position;
      if (sequence !== first + length) {
        record.u48(sequence);
        record.u16(0);
        first = sequence;
        length = 0;
      }
      length += rangeLength;
      record.setU16(record.length - 2, length);
    });
  }
}
