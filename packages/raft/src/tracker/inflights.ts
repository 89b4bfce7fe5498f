/**
 * Flow control for one follower: tracks the appends that were sent but not yet acknowledged. Each append contains at
 * least one entry, so `windowEntriesMax` also bounds the number of appends.
 */
import { must } from "@kqueuey/base";

/** The unacknowledged appends to one follower, oldest first. */
export class Inflights {
  // Parallel arrays avoid allocating a short-lived object per append.
  readonly #lastIndexes: number[] = [];
  readonly #sizes: number[] = [];
  #bytes = 0;

  /** The number of appends in flight. */
  get count(): number {
    return this.#sizes.length;
  }

  /** The entry bytes in flight. */
  get bytes(): number {
    return this.#bytes;
  }

  /** Records a sent append whose last entry is `lastIndex`. */
  add(lastIndex: number, bytes: number): void {
    this.#lastIndexes.push(lastIndex);
    this.#sizes.push(bytes);
    this.#bytes += bytes;
  }

  /** Removes the appends that end at or before `index`. */
  acknowledge(index: number): void {
    while ((this.#lastIndexes[0] ?? Number.POSITIVE_INFINITY) <= index) {
      this.#lastIndexes.shift();
      this.#bytes -= must(this.#sizes.shift(), "a size for each append");
    }
  }
}
