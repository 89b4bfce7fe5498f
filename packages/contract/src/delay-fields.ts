/** Converts a message's delay to and from its two protobuf fields. `delay_ms` has only 32 bits. */
import { LONG_MS } from "./limits.ts";

/** The fields that carry a delay in a request. */
interface DelayFields {
  readonly delayMs: number;
  readonly longDelayMs?: bigint;
}

/**
 * Returns the fields for a delay. A long delay also sets `delayMs` to its maximum, so that a node without
 * `longDelayMs` refuses the delay for exceeding the retention period.
 */
export function toDelayFields(delayMs: number): DelayFields {
  return delayMs > LONG_MS ? { delayMs: LONG_MS, longDelayMs: BigInt(delayMs) } : { delayMs };
}

/** Returns the delay of a request, or undefined if it has none. */
export function fromDelayFields(fields: {
  readonly delayMs?: number | undefined;
  readonly longDelayMs?: bigint | undefined;
}): number | undefined {
  return fields.longDelayMs === undefined ? fields.delayMs : Number(fields.longDelayMs);
}
