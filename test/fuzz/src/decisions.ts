/** Interprets a fuzz input as a sequence of choices, for targets that need structured input. */

/** Reads numbers and byte ranges from a fuzz input. Past the end of the input, every number is 0. */
export class Decisions {
  readonly #bytes: Uint8Array;
  #at = 0;

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
  }

  get empty(): boolean {
    return this.#at >= this.#bytes.length;
  }

  byte(): number {
    const byte = this.#bytes[this.#at] ?? 0;
    this.#at += 1;
    return byte;
  }

  /** Reads an integer from 0 to 2^32 - 1. */
  word(): number {
    return this.byte() + this.byte() * 0x100 + this.byte() * 0x1_0000 + this.byte() * 0x100_0000;
  }

  /** Reads an integer from 0 to `limit` - 1. Returns 0 without consuming input if `limit` is at most 1. */
  below(limit: number): number {
    if (limit <= 1) return 0;
    return (limit <= 0x100 ? this.byte() : this.word()) % limit;
  }

  pick<T>(items: readonly T[]): T | undefined {
    return items[this.below(items.length)];
  }

  /** Reads up to `length` bytes. */
  take(length: number): Uint8Array {
    const chunk = this.#bytes.slice(this.#at, this.#at + length);
    this.#at += length;
    return chunk;
  }

  rest(): Uint8Array {
    return this.take(Math.max(0, this.#bytes.length - this.#at));
  }
}
