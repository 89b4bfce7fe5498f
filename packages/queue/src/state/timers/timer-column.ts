/**
 * The due times of a few hundred numbered items, which need only one entry in a `TimerHeap` between them. Finding the
 * next item takes a scan of the column, which is cheaper than an object and a heap entry for each.
 */
import { NOT_SET, type NumberedTimer, type TimerHeap } from "./timer-heap.ts";

const NO_ROW = -1;

/** Row i has the time of the item with the number `key + i`. Only a positive time is a running timer. */
export class TimerColumn implements NumberedTimer {
  readonly key: number;
  dueAt = 0;
  position: number = NOT_SET;
  /** The row that is due first, or -1. The lowest row wins a tie. */
  first: number = NO_ROW;
  readonly #times: Float64Array;

  constructor(key: number, rows: number) {
    this.key = key;
    this.#times = new Float64Array(rows);
  }

  get(row: number): number {
    return this.#times[row] ?? 0;
  }

  /** The caller must call `updateHeap` afterwards. */
  set(row: number, time: number): void {
    const { first } = this;
    const earliest = first === NO_ROW ? Number.POSITIVE_INFINITY : this.get(first);
    this.#times[row] = time;
    if (time > 0 && (time < earliest || (time === earliest && row <= first))) this.first = row;
    // The items of a batch are due together and usually leave in order, which saves the scan.
    else if (row === first) this.first = this.get(row + 1) === earliest ? row + 1 : this.#scan();
  }

  /** Sets the column's entry in a heap to its earliest time, or removes the entry if no timer is running. */
  updateHeap(heap: TimerHeap<TimerColumn>): void {
    if (this.first === NO_ROW) heap.remove(this);
    else heap.set(this, this.get(this.first));
  }

  #scan(): number {
    const times = this.#times;
    let first = NO_ROW;
    let earliest = Number.POSITIVE_INFINITY;
    for (let row = 0; row < times.length; row++) {
      const time = times[row] ?? 0;
      if (time <= 0 || time >= earliest) continue;
      first = row;
      earliest = time;
    }
    return first;
  }
}
