/** Records by log index, for a log whose indexes jump when the cluster is aged. */

/** Holds one record for each index. An index before the last jump shares the last record from before that jump. */
export class IndexRecords<T> {
  #records: T[] = [];
  #base = 0;
  #beforeJump: T | undefined;

  /** The first index after the last jump, or 1. */
  get first(): number {
    return this.#base + 1;
  }

  get last(): number {
    return this.#base + this.#records.length;
  }

  /** Index 0 has no record, because the checkers use it for an event that never happened. */
  at(index: number): T | undefined {
    if (index < 1) return undefined;
    return index > this.#base ? this.#records[index - this.#base - 1] : this.#beforeJump;
  }

  push(record: T): void {
    this.#records.push(record);
  }

  /** Makes `index` the last index. */
  jumpTo(index: number): void {
    this.#beforeJump = this.at(this.last);
    this.#records = [];
    this.#base = index;
  }

  /** Returns the last index since the jump whose record matches, or else the index before `first`. */
  findLastIndex(matches: (record: T) => boolean): number {
    return this.first + this.#records.findLastIndex(matches);
  }
}
