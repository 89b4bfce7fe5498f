/**
 * The recent samples of one queue. A sample that equals the one before it is not stored, so a queue that does not
 * change takes the memory of a single sample.
 */
import type { StatsSample } from "../api/inspect-query.ts";

/** The number of samples that a series keeps. */
export const SAMPLES_MAX = 121;

/** The values of a sample. Instead of an age it has a time, which stays the same while the queue does not change. */
export interface SampleValues extends Omit<StatsSample, "oldestMs"> {
  /** The cluster second in which the oldest message was sent, plus 1, or 0 if the queue is empty. */
  readonly oldest: number;
}

/** The values of an empty and idle queue. */
export const EMPTY_VALUES: SampleValues = {
  available: 0,
  inFlight: 0,
  delayed: 0,
  oldest: 0,
  sent: 0,
  received: 0,
  deleted: 0,
  failed: 0,
};

/** A stored sample consists of its number and its eight values. */
const WORDS = 9;
/** There is room for one more sample, because a series is read while the next sample is being taken. */
const CAPACITY = SAMPLES_MAX + 1;
/** With this factor, the buffer is reallocated only twice. */
const GROWTH = 12;
const WORD_MAX = 0xffff_ffff;

/** A ring buffer of the samples at which the values changed. Before the first of them, the values are empty. */
export class SampleSeries {
  #words = new Uint32Array(WORDS);
  /** The number of samples that were ever stored. */
  #count = 0;

  /** Records the values that hold from the sample `number` on. The numbers must increase. */
  record(number: number, values: SampleValues): void {
    if (areEqual(this.#valuesAt(this.#count - 1), values)) return;
    if (this.#count < CAPACITY && this.#count * WORDS === this.#words.length) {
      const grown = new Uint32Array(Math.min(this.#count * GROWTH, CAPACITY) * WORDS);
      grown.set(this.#words);
      this.#words = grown;
    }
    const words = this.#words;
    const at = offsetOf(this.#count);
    words[at] = number;
    words[at + 1] = values.available;
    words[at + 2] = values.inFlight;
    words[at + 3] = values.delayed;
    words[at + 4] = values.oldest;
    words[at + 5] = Math.min(values.sent, WORD_MAX);
    words[at + 6] = Math.min(values.received, WORD_MAX);
    words[at + 7] = Math.min(values.deleted, WORD_MAX);
    words[at + 8] = Math.min(values.failed, WORD_MAX);
    this.#count += 1;
  }

  /** Returns the values of a sample, which must be one of the last `SAMPLES_MAX`. */
  valuesOf(number: number): SampleValues {
    const oldest = Math.max(0, this.#count - CAPACITY);
    for (let position = this.#count - 1; position >= oldest; position--) {
      if (this.#numberAt(position) <= number) return this.#valuesAt(position);
    }
    return EMPTY_VALUES;
  }

  /** Whether the sample `number` and all later ones are empty. */
  isEmptySince(number: number): boolean {
    const last = this.#count - 1;
    return this.#numberAt(last) <= number && areEqual(this.#valuesAt(last), EMPTY_VALUES);
  }

  #numberAt(position: number): number {
    return this.#words[offsetOf(position)] ?? 0;
  }

  #valuesAt(position: number): SampleValues {
    if (position < 0) return EMPTY_VALUES;
    const words = this.#words;
    const at = offsetOf(position);
    return {
      available: words[at + 1] ?? 0,
      inFlight: words[at + 2] ?? 0,
      delayed: words[at + 3] ?? 0,
      oldest: words[at + 4] ?? 0,
      sent: words[at + 5] ?? 0,
      received: words[at + 6] ?? 0,
      deleted: words[at + 7] ?? 0,
      failed: words[at + 8] ?? 0,
    };
  }
}

/** Whether two samples have the same values. */
export function areEqual(a: SampleValues, b: SampleValues): boolean {
  return (
    a.available === b.available &&
    a.inFlight === b.inFlight &&
    a.delayed === b.delayed &&
    a.oldest === b.oldest &&
    a.sent === b.sent &&
    a.received === b.received &&
    a.deleted === b.deleted &&
    a.failed === b.failed
  );
}

function offsetOf(position: number): number {
  return (position % CAPACITY) * WORDS;
}
