/**
 * A pool of buffers for encoding large commands. Allocating a buffer per call would create garbage at the rate of the
 * traffic, and every few MiB of it makes the garbage collector mark the whole heap.
 */
import { ByteWriter } from "@kqueuey/base";

/** Smaller buffers are not worth keeping. */
const SPARE_MIN: number = 16 * 1024;
const SPARES_MAX = 64;
const SPARE_BYTES_MAX: number = 8 * 1024 * 1024;

/** A bounded pool of `ByteWriter`s. */
export class CommandWriterPool {
  readonly #spare: ByteWriter[] = [];
  #spareBytes = 0;

  /** Returns an empty writer with a capacity of at least `bytes`. */
  take(bytes: number): ByteWriter {
    const found = bytes < SPARE_MIN ? -1 : this.#spare.findIndex((each) => each.capacity >= bytes);
    const [writer] = found < 0 ? [] : this.#spare.splice(found, 1);
    if (writer === undefined) return new ByteWriter(bytes);
    this.#spareBytes -= writer.capacity;
    writer.truncate(0);
    return writer;
  }

  /** Returns a writer to the pool. The call must have finished, so that nothing still reads its command. */
  recycle(writer: ByteWriter): void {
    const { capacity } = writer;
    if (capacity < SPARE_MIN || capacity + this.#spareBytes > SPARE_BYTES_MAX) return;
    if (this.#spare.length === SPARES_MAX) return;
    this.#spareBytes += capacity;
    this.#spare.push(writer);
  }
}
