/** A cursor over the messages of a lane. A shipment has thousands of copies, so it allocates no object for them. */

import { type LogIndex, logIndex, must } from "@kqueuey/base";
import { sizeOfClass } from "../../format/messages/size-class.ts";
import { isShipped } from "../../state/outbox-messages.ts";
import type { QueueState } from "../../state/queue.ts";
import type { OutboxLane } from "../../state/transfers/outbox-lane.ts";

/** A position in a lane, which must not change while the cursor is in use. It starts before the first message. */
export class LaneCursor {
  sequence = 0;
  /** The message's number in the outbox. These numbers increase along a lane. */
  number = 0;
  /** With `offset`, the location of the body record in the Raft log. */
  entry: LogIndex = logIndex(0);
  offset = 0;
  /** An upper bound of the size of the body record. */
  bytes = 0;
  isShipped = false;
  readonly #queue: QueueState | undefined;
  readonly #lane: OutboxLane | undefined;
  #position = -1;

  constructor(queue: QueueState | undefined, target: number) {
    this.#queue = queue;
    this.#lane = queue?.lanes?.get(target);
  }

  /** Moves before the first message with a higher outbox number, and returns how many messages precede that one. */
  skipThrough(number: number): number {
    let [low, high] = [0, this.#lane?.length ?? 0];
    while (low < high) {
      const middle = (low + high) >>> 1;
      this.#position = middle - 1;
      if (this.next() && this.number <= number) low = middle + 1;
      else high = middle;
    }
    this.#position = low - 1;
    return low;
  }

  /** Moves to the next message, or returns false at the end of the lane. */
  next(): boolean {
    this.#position += 1;
    if (this.#lane === undefined || this.#position >= this.#lane.length) return false;
    this.sequence = this.#lane.at(this.#position);
    const page = must(this.#queue?.find(this.sequence), "a page for each element of a lane");
    const position = this.sequence - page.firstSequence;
    this.entry = logIndex(page.entry(position));
    this.number = page.token(position);
    this.offset = page.offset(position);
    this.bytes = sizeOfClass(page.sizeClass(position));
    this.isShipped = isShipped({ page, position });
    return true;
  }
}
