/** Parses the durations that tests pass to the test cluster. */
import { KQueueyError } from "@kqueuey/contract";
import type { Duration } from "../api/test-cluster-types.ts";

const UNITS: Readonly<Record<string, number>> = {
  ms: 1,
  s: 1_000,
  m: 60_000,
  h: 3_600_000,
  d: 86_400_000,
};

/** Converts a duration to whole milliseconds. Throws INVALID_ARGUMENT, using `what` as the argument's name. */
export function durationMs(what: string, duration: Duration): number {
  // JavaScript callers can pass any value.
  const given: unknown = duration;
  if (typeof given === "number" && given >= 0 && Number.isFinite(given)) return Math.ceil(given);
  const [, count = "", unit = ""] =
    (typeof given === "string" && /^\s*(\d+(?:\.\d+)?)\s*(ms|s|m|h|d)\s*$/.exec(given)) || [];
  const unitMs = UNITS[unit];
  if (unitMs !== undefined) return Math.ceil(Number(count) * unitMs);
  const text = typeof given === "string" ? JSON.stringify(given) : String(given);
  throw new KQueueyError(
    "INVALID_ARGUMENT",
    `${what} is ${text}; it must be a number of milliseconds or a string such as "500ms", "31s", "5m" or "12h"`,
  );
}
