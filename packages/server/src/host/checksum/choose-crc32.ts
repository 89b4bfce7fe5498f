/**
 * Chooses between two implementations of CRC-32 by timing them, which takes about 10 ms. Which is faster depends
 * on the processor and on how Node's zlib was built. Both return the same values, so the choice affects only speed.
 */
import type { Crc32 } from "@kqueuey/base";

/** The sample spans several chunks of the folded CRC, and does not end at a vector boundary. */
const SAMPLE_BYTES = 50_001;
/** The fastest round counts, because the others may have been interrupted. */
const ROUNDS = 16;

/** Returns the candidate if it can be created, agrees with `fallback` and is faster. Otherwise returns `fallback`. */
export function chooseCrc32(
  fallback: Crc32,
  createCandidate: () => Crc32,
  nowMs: () => number,
): Crc32 {
  const sample = Buffer.alloc(SAMPLE_BYTES, "a sample for the checksum");
  const time = (crc32: Crc32): number => {
    const startedMs = nowMs();
    crc32(sample, 0);
    return nowMs() - startedMs;
  };
  try {
    const candidate = createCandidate();
    if (candidate(sample, 1) !== fallback(sample, 1)) return fallback;
    let candidateMs = Number.POSITIVE_INFINITY;
    let fallbackMs = Number.POSITIVE_INFINITY;
    for (let round = 0; round < ROUNDS; round++) {
      candidateMs = Math.min(candidateMs, time(candidate));
      fallbackMs = Math.min(fallbackMs, time(fallback));
    }
    return candidateMs < fallbackMs ? candidate : fallback;
  } catch {
    return fallback;
  }
}
