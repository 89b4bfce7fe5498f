/** The last failure reason of each failed message in a queue, and the memory that those reasons use. */
import { ShardedMap } from "../units/sharded-map.ts";
import { textBytes } from "./page-jobs.ts";

/** Stands for a reason that equals that of the message's last failed attempt, so that the text is stored only once. */
export const IN_LAST_ATTEMPT = 0;

/** The estimated memory of a map entry, and of one with a string's header. */
const ENTRY_BYTES = 48;
const TEXT_ENTRY_BYTES = 80;

type StoredReason = string | typeof IN_LAST_ATTEMPT;

/** Failure reasons by sequence number. */
export class FailureReasons {
  readonly #reasons = new ShardedMap<number, StoredReason>();
  #bytes = 0;

  get size(): number {
    return this.#reasons.size;
  }

  get bytes(): number {
    return this.#bytes;
  }

  get(sequence: number): StoredReason | undefined {
    return this.#reasons.get(sequence);
  }

  set(sequence: number, reason: StoredReason): void {
    this.#bytes += bytesOf(reason) - bytesOf(this.get(sequence));
    this.#reasons.set(sequence, reason);
  }

  delete(sequence: number): void {
    if (this.#bytes === 0) return;
    this.#bytes -= bytesOf(this.get(sequence));
    this.#reasons.delete(sequence);
  }
}

function bytesOf(reason: StoredReason | undefined): number {
  if (reason === undefined) return 0;
  return reason === IN_LAST_ATTEMPT ? ENTRY_BYTES : TEXT_ENTRY_BYTES + textBytes(reason);
}
