/** Reads the option `at`. A value that is not a time is refused, because ignoring it would run the job now. */
import { types } from "node:util";
import type { Timers } from "../api/transport.ts";
import type { Rule } from "../validation/arguments.ts";

const ISO_8601 = /^(\d{4}-\d\d-(\d\d))([T ]\d\d:\d\d(:\d\d(\.\d+)?)?(Z|[+-]\d\d:?\d\d)?)?$/;
/** A smaller number would be before 1974, so it is a time in seconds or a delay. */
const EPOCH_MS_MIN = 100_000_000_000;

/** Returns the Unix time in milliseconds of a `Date`, an ISO 8601 text or such a number, and otherwise NaN. */
export function epochMsOf(at: unknown): number {
  if (types.isDate(at)) return at.getTime();
  if (typeof at === "number") return at >= EPOCH_MS_MIN ? new Date(at).getTime() : Number.NaN;
  if (typeof at !== "string") return Number.NaN;
  const [, date = "", day] = ISO_8601.exec(at) ?? [];
  // `Date.parse` would read 30 February as a day in March.
  return new Date(date).getUTCDate() === Number(day) ? Date.parse(at) : Number.NaN;
}

/** Accepts the values that `epochMsOf` can read. */
export const isTime: Rule = (value) =>
  Number.isNaN(epochMsOf(value))
    ? 'a Date, an ISO 8601 time such as "2030-06-01T09:00:00Z", or milliseconds since 1970'
    : undefined;

/** Returns the Unix time in milliseconds against which `at` is measured. */
export function wallMsOf(timers: Timers): number {
  return timers.wallMs?.() ?? Date.now();
}
