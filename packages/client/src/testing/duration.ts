/** Parses the durations that tests pass to the test cluster. */
import { KQueueyError, parseDurationText } from "@kqueuey/contract";
import type { Duration } from "../api/test-cluster-types.ts";

/** Converts a duration to whole milliseconds. Throws INVALID_ARGUMENT, using `what` as the argument's name. */
export function durationMs(what: string, duration: Duration): number {
  // JavaScript callers can pass any value.
  const given: unknown = duration;
  if (typeof given === "number" && given >= 0 && Number.isFinite(given)) return Math.ceil(given);
  if (typeof given === "string") {
    // Unlike a flag, a single term may have a space before its unit, and a fraction of a millisecond.
    const [, count = "1", unit] = /^\s*(\d+(?:\.\d+)?)\s*([a-z]+)\s*$/.exec(given) ?? [];
    const parsed = parseDurationText(unit === undefined ? given : `1${unit}`);
    if (parsed.ok) return Math.ceil(Number(count) * parsed.value);
  }
  const text = typeof given === "string" ? JSON.stringify(given) : String(given);
  throw new KQueueyError(
    "INVALID_ARGUMENT",
    `${what} is ${text}; it must be a number of milliseconds or a string such as "500ms", "31s", "5m" or "12h"`,
  );
}
