/**
 * The interfaces (ports) through which the code reads the host's clocks and computes checksums, so that tests and the
 * simulator can replace them. The disk and network ports are declared in their own layers.
 */
import type { MonotonicMs, WallTimeMs } from "./ids.ts";

/**
 * The host's wall clock and monotonic clock. Only the outermost, I/O layer reads them. It passes the values to the
 * deterministic code.
 */
export interface Clock {
  /** Wall-clock ms since 1970 UTC; may jump. */
  nowMs(): WallTimeMs;
  /** Monotonic time in ms. Only differences are meaningful. */
  monotonicMs(): MonotonicMs;
}

/** CRC-32 (IEEE, as zlib's) of `bytes`, continued from `seed` (0 at first); 0 … 2^32 - 1. */
export type Crc32 = (bytes: Uint8Array, seed?: number) => number;
