/**
 * A ring buffer in shared memory through which the main thread passes new leases to the renewal thread. Calling
 * `postMessage` for every receive would cost a busy worker more than all its other lease handling.
 *
 * One record describes the leases of one receive. It starts with six 32-bit integers: the record length, the batch id,
 * and the lengths of four byte strings. The batch's other numbers follow as 64-bit floats. Then come the byte strings:
 * the queue name, the prefix that all receipts share (`head`), their individual parts, and their shared suffix
 * (`tail`). A record length of 0 tells the reader to wrap to the start.
 */
import type { HotReceiptRun } from "@kqueuey/contract";
import type { ThreadBatch } from "./thread-messages.ts";

/** Enough for two of the thread's check intervals at several hundred thousand messages per second. */
const RING_BYTES = 262_144;
/** The header holds the read offset and the write offset. */
const HEADER_BYTES = 8;
const NUMBERS_BYTES = 24;
const FIXED_BYTES = NUMBERS_BYTES + 8 * 8;
const READ_AT = 0;
const WRITE_AT = 1;
/** The largest batch id that fits in a record. A busy worker reaches it after some weeks. */
export const BATCH_ID_MAX: number = 2 ** 31 - 1;

/** Returns the id after `id`, wrapping to 1 after the largest. */
export function batchIdAfter(id: number): number {
  return id === BATCH_ID_MAX ? 1 : id + 1;
}

/** Either thread's view of the ring buffer. */
export class SharedRing {
  readonly memory: SharedArrayBuffer;
  readonly #offsets: Int32Array;
  readonly #numbers: Int32Array;
  readonly #floats: Float64Array;
  readonly #bytes: Buffer;
  #end = 0;

  constructor(memory: SharedArrayBuffer = new SharedArrayBuffer(HEADER_BYTES + RING_BYTES)) {
    this.memory = memory;
    this.#offsets = new Int32Array(memory, 0, 2);
    this.#numbers = new Int32Array(memory, HEADER_BYTES);
    this.#floats = new Float64Array(memory, HEADER_BYTES);
    this.#bytes = Buffer.from(memory, HEADER_BYTES);
  }

  /** Appends a record. Returns false, and writes nothing, if the ring is full. */
  write(batch: Omit<ThreadBatch, "receipts">, { head, parts, tail }: HotReceiptRun): boolean {
    const { id, queue } = batch;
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
    const floats = (at + NUMBERS_BYTES) / 8;
    this.#floats[floats] = batch.untilMs;
    this.#floats[floats + 1] = batch.receivedMs;
    this.#floats[floats + 2] = batch.leaseMs;
    this.#floats[floats + 3] = batch.longestMs;
    this.#floats[floats + 4] = batch.ageMaxMs;
    this.#floats[floats + 5] = batch.blockedMaxMs;
    this.#floats[floats + 6] = batch.firstMark;
    this.#floats[floats + 7] = batch.concurrency;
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

  /** Removes and returns the oldest record, if there is one. */
  read(): ThreadBatch | undefined {
    const at = Atomics.load(this.#offsets, READ_AT);
    if (at === Atomics.load(this.#offsets, WRITE_AT)) return undefined;
    const length = this.#numbers[at / 4] ?? 0;
    const batch = length === 0 ? undefined : this.#recordAt(at);
    Atomics.store(this.#offsets, READ_AT, length === 0 ? 0 : (at + length) % RING_BYTES);
    return batch ?? this.read();
  }

  #recordAt(at: number): ThreadBatch {
    let end = at + FIXED_BYTES;
    // Copy the bytes, because the main thread will reuse this part of the ring.
    const nextBytes = (field: number): Buffer => {
      const start = end;
      end += this.#numbers[at / 4 + field] ?? 0;
      return Buffer.from(this.#bytes.subarray(start, end));
    };
    const float = (field: number): number => this.#floats[(at + NUMBERS_BYTES) / 8 + field] ?? 0;
    return {
      id: this.#numbers[at / 4 + 1] ?? 0,
      queue: nextBytes(2).toString("latin1"),
      receipts: { head: nextBytes(3), parts: nextBytes(4), tail: nextBytes(5) },
      untilMs: float(0),
      receivedMs: float(1),
      leaseMs: float(2),
      longestMs: float(3),
      ageMaxMs: float(4),
      blockedMaxMs: float(5),
      firstMark: float(6),
      concurrency: float(7),
    };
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
