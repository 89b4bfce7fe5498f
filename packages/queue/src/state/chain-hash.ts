/**
 * A running hash over every state transition, used to detect replica divergence. It has two 32-bit lanes and costs a
 * few multiplications per step. Replicas that applied the same entries have the same hash, and checkpoints include it.
 */
export class ChainHash {
  // 0x811c9dc5 and 0x9e3779b9 as signed 32-bit integers, like all later values.
  #a = -2_128_831_035;
  #b = -1_640_531_527;

  /** Mixes in a 32-bit word. */
  mix(word: number): void {
    this.#a = nextFirstLane(this.#a, word);
    this.#b = nextSecondLane(this.#b, word, this.#a);
  }

  /** Mixes in `count` words that start at `first` and increase by `step`. */
  mixSeries(first: number, step: number, count: number): void {
    let a = this.#a;
    let b = this.#b;
    for (let i = 0, word = first | 0; i < count; i++, word = (word + step) | 0) {
      a = nextFirstLane(a, word);
      b = nextSecondLane(b, word, a);
    }
    this.#a = a;
    this.#b = b;
  }

  /** Mixes in an integer from 0 to 2^53 - 1. */
  number(value: number): void {
    this.mix(value | 0);
    this.mix(Math.floor(value / 0x1_0000_0000));
  }

  /** The first lane as an unsigned integer. A checkpoint stores both lanes. */
  get first(): number {
    return this.#a >>> 0;
  }

  /** The second lane as an unsigned integer. */
  get second(): number {
    return this.#b >>> 0;
  }

  /** Continues from the lanes stored in a checkpoint. */
  restore(first: number, second: number): void {
    this.#a = first | 0;
    this.#b = second | 0;
  }

  /** The hash as 16 hex digits. */
  get text(): string {
    return this.first.toString(16).padStart(8, "0") + this.second.toString(16).padStart(8, "0");
  }
}

function nextFirstLane(lane: number, word: number): number {
  const product = Math.imul(lane ^ word, 0x01000193);
  return (product << 13) | (product >>> 19);
}

function nextSecondLane(lane: number, word: number, firstLane: number): number {
  const mixed = Math.imul(lane + word, 0xcc9e2d51) ^ firstLane;
  return (mixed << 15) | (mixed >>> 17);
}
