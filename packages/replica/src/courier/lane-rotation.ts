/**
 * Limits the number of outbox lanes that one pass examines. A full or unavailable queue that is subscribed to tens of
 * thousands of topics keeps as many lanes open, and the leader passes over the lanes after every change.
 */

/** The maximum number of lanes in one pass. */
export const LANES_PER_PASS = 4_096;
/** With steps of the golden ratio, every lane has its turn even if only each n-th pass can start a shipment. */
const STEP = 0.618_033_988_749_895;

/** Chooses the lanes of successive passes. */
export class LaneRotation {
  /** Where the next pass starts among the older lanes, from 0 to 1. */
  #start = 0;

  /** Returns all lanes if they are few. Otherwise half are the newest, for which callers wait, and the rest rotate. */
  next<Lane>(lanes: Iterable<Lane>): readonly Lane[] {
    const all = [...lanes];
    if (all.length <= LANES_PER_PASS) return all;
    const half = LANES_PER_PASS / 2;
    const newest = all.splice(-half);
    const from = Math.floor(this.#start * all.length);
    this.#start = (this.#start + STEP) % 1;
    const older = all.slice(from, from + half);
    return older.concat(all.slice(0, half - older.length), newest);
  }
}
