/** Allocates the memory of peer frames and log entries. */
import { BufferPool } from "@kqueuey/base";

/** From this size on, an uninitialised buffer is cheaper than a zero-filled one. */
const UNINITIALIZED_BYTES_MIN = 1_024;
const SLAB_BYTES_MIN = 16 * 1_024;
const FREE_BYTES_MAX = 16 * 1_048_576;

/** Creates the pool that a node's engine and peer transport share. */
export function createBufferPool(): BufferPool {
  return new BufferPool({
    slabBytesMin: SLAB_BYTES_MIN,
    freeBytesMax: FREE_BYTES_MAX,
    create: allocateUninitialized,
  });
}

/** Allocates a buffer that the caller must fill before reading it. It is not a `Buffer`, whose `slice` does not copy. */
export function allocateUninitialized(length: number): Uint8Array {
  if (length < UNINITIALIZED_BYTES_MIN) return new Uint8Array(length);
  return new Uint8Array(Buffer.allocUnsafeSlow(length).buffer);
}
