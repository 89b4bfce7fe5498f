/**
 * Encodes delays and retention periods in 32 bits. Values below 2^31 ms (24.8 days) are stored as ms; longer ones as
 * whole seconds with the top bit set. Years fit, and data written before long durations existed keeps its meaning.
 */
const IN_SECONDS = 0x8000_0000;

/** Encodes `ms` as a 32-bit word. Conversion to seconds rounds up, so that nothing becomes due early. */
export function durationWord(ms: number): number {
  return ms < IN_SECONDS ? ms : IN_SECONDS + Math.ceil(ms / 1_000);
}

/** Decodes a word from `durationWord` to ms. */
export function durationMs(word: number): number {
  return word < IN_SECONDS ? word : (word - IN_SECONDS) * 1_000;
}
