/** The last failure reason of each failed message in a queue, and the memory that those reasons use. */
import { textBytes } from "./page-jobs.ts";

/** The estimated memory of a map entry and of a string's header. */
const ENTRY_BYTES = 80;

/** Failure reasons by sequence number. */
export class FailureReasons {
  readonly #reasons = new Map<number, string>();
  #bytes = 0;

  get size(): number {
    return this.#reasons.size;
  }

  get bytes(): number {
    return this.#bytes;
  }

  get(sequence: number): string | undefined {
    return this.#reasons.get(sequence);
  }

  set(sequence: number, reason: string): void {
    this.#bytes += bytesOf(reason) - bytesOf(this.get(sequence));
    this.#reasons.set(sequence, reason);
  }

  delete(sequence: number): void {
    if (this.#bytes === 0) return;
    this.#bytes -= bytesOf(this.get(sequence));
    this.#reasons.delete(sequence);
  }
}

function bytesOf(reason: string | undefined): number {
  return reason === undefined ? 0 : ENTRY_BYTES + textBytes(reason);
}
