/**
 * A ring buffer in shared memory through which the main thread passes new leases to the renewal thread. Calling
 * `postMessage` for every receive would cost a busy worker more than all its other lease handling.
 *
 * One record describes the leases of one receive. It starts with six 32-bit integers: the record length, the batch id,
 * and the lengths of four byte strings. Three 64-bit floats follow: the lease expiry, the renewal length and
 * `blockedMaxMs`. Then come the byte strings: the queue name, the prefix that all receipts share (`head`), their
 * individual parts, and their shared suffix (`tail`). A record length of 0 tells the reader to wrap to the start. The
 * reader is in renewal-thread-main.ts.
 */
import type { HotReceiptRun } from "@kqueuey/contract";
import type { LeaseTimes } from "./renewal-thread-main.ts";

/** Enough for two of the thread's check intervals at several hundred thousand messages per second. */
const RING_BYTES = 262_144;
/** The header holds the read offset and the write offset. */
const HEADER_BYTES = 8;
const NUMBERS_BYTES = 24;
const FIXED_BYTES = NUMBERS_BYTES + 24;
const READ_AT = 0;
const WRITE_AT = 1;
/** The largest batch id that fits in a record. A busy worker reaches it after some weeks. */
export const BATCH_ID_MAX: number = 2 ** 31 - 1;

/** Returns the id after `id`, wrapping to 1 after the largest. */
export function batchIdAfter(id: number): number {
  return id === BATCH_ID_MAX ? 1 : id + 1;
}

/** The writing side of the ring buffer. */
export class SharedRing {
  readonly memory: SharedArrayBuffer = new SharedArrayBuffer(HEADER_BYTES + RING_BYTES);
  readonly #offsets = new Int32Array(this.memory, 0, 2);
  readonly #numbers = new Int32Array(this.memory, HEADER_BYTES);
  readonly #times = new Float64Array(this.memory, HEADER_BYTES);
  readonly #bytes = Buffer.from(this.memory, HEADER_BYTES);
  #end = 0;

  /** Appends a record. Returns false, and writes nothing, if the ring is full. */
  write(
    id: number,
    queue: string,
    { head, parts, tail }: HotReceiptRun,
    times: LeaseTimes,
  ): boolean {
    const texts = queue.length + head.length + parts.length + tail.length;
    const length = FIXED_BYTES + ((texts + 7) & ~7);
    const at = this.#offsetFor(length);
    if (at === undefined) return false;
    const numbers = at / 4;
    this.#numbers[numbers] = length;
    this.#numbers[numbers + 1] = id;
    this.#numbers[numbers + 2] = queue.length;
    this.#numbers[numbers + 3] = head.length;
    this.#numbers[numbers + 4] = parts.length;
    this.#numbers[numbers + 5] = tail.length;
    const timesIndex = (at + NUMBERS_BYTES) / 8;
    this.#times[timesIndex] = times.untilMs;
    this.#times[timesIndex + 1] = times.leaseMs;
    this.#times[timesIndex + 2] = times.blockedMaxMs;
    let next = at + FIXED_BYTES;
    next += this.#bytes.write(queue, next, "latin1");
    for (const bytes of [head, parts, tail]) {
      this.#bytes.set(bytes, next);
      next += bytes.length;
    }
    this.#end = (at + length) % RING_BYTES;
    Atomics.store(this.#offsets, WRITE_AT, this.#end);
    return true;
  }

  /**
   * Finds the offset for a record. Equal read and write offsets mean an empty ring, so the writer must never reach the
   * reader.
   */
  #offsetFor(length: number): number | undefined {
    const read = Atomics.load(this.#offsets, READ_AT);
    const end = this.#end;
    if (end < read) return end + length < read ? end : undefined;
    const fits = end + length < RING_BYTES || (end + length === RING_BYTES && read > 0);
    if (fits) return end;
    if (length >= read) return undefined;
    this.#numbers[end / 4] = 0;
    return 0;
  }
}
