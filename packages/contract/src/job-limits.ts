/** The limits of job control, which are the same in every API. */
import type { Range } from "./limits.ts";

type JobLimit =
  | "retryDelayMs"
  | "retryFactor"
  | "retryJitterPercent"
  | "inFlight"
  | "rateCount"
  | "ratePerMs"
  | "ratePerSecond"
  | "rateBurst"
  | "cost"
  | "costRateCount"
  | "costRatePerSecond"
  | "groupOverrides"
  | "pausedGroups"
  | "holdGroupMs"
  | "maxMessages"
  | "ttlMs"
  | "slotLength"
  | "maxDelayMs"
  | "keepResultMs"
  | "resultBytes"
  | "resultWaitMs"
  | "resultsPerCall"
  | "progressBytes"
  | "followUpMessages"
  | "children"
  | "scheduleNameLength"
  | "scheduleEveryMs"
  | "scheduleMessageBytes"
  | "scheduleAttributes"
  | "scheduleListLimit";

/** The valid range of each job control parameter. Times are in ms and sizes in bytes. */
export const JOB_LIMITS: Readonly<Record<JobLimit, Range>> = {
  retryDelayMs: { min: 0, max: 2_592_000_000 },
  retryFactor: { min: 1, max: 100 },
  retryJitterPercent: { min: 0, max: 100 },
  inFlight: { min: 0, max: 1_000_000 },
  rateCount: { min: 1, max: 1_000_000 },
  ratePerMs: { min: 1, max: 2_678_400_000 },
  ratePerSecond: { min: 0, max: 100_000 },
  rateBurst: { min: 1, max: 1_000_000 },
  cost: { min: 1, max: 1_000_000 },
  costRateCount: { min: 1, max: 1_000_000_000 },
  costRatePerSecond: { min: 0, max: 100_000_000 },
  groupOverrides: { min: 0, max: 1_000 },
  pausedGroups: { min: 0, max: 1_000 },
  holdGroupMs: { min: 0, max: 86_400_000 },
  maxMessages: { min: 0, max: 4_294_967_295 },
  ttlMs: { min: 1, max: 4_294_967_295 },
  slotLength: { min: 1, max: 128 },
  maxDelayMs: { min: 0, max: 4_294_967_295 },
  keepResultMs: { min: 1, max: 86_400_000 },
  resultBytes: { min: 0, max: 65_536 },
  resultWaitMs: { min: 0, max: 20_000 },
  resultsPerCall: { min: 1, max: 64 },
  progressBytes: { min: 0, max: 256 },
  followUpMessages: { min: 0, max: 100 },
  children: { min: 0, max: 100_000 },
  scheduleNameLength: { min: 1, max: 80 },
  scheduleEveryMs: { min: 1_000, max: 4_294_967_295 },
  scheduleMessageBytes: { min: 1, max: 65_536 },
  scheduleAttributes: { min: 0, max: 8 },
  scheduleListLimit: { min: 1, max: 100 },
};

/** What a rate can count. A rate without a unit counts deliveries. */
export const RATE_UNITS = ["deliveries", "cost"] as const;
/** One of `RATE_UNITS`. */
export type RateUnit = (typeof RATE_UNITS)[number];

/** Returns the valid ranges of a rate in this unit. */
export function rateLimitsOf(unit: unknown): Record<"count" | "burst" | "perSecond", Range> {
  const { rateCount, rateBurst, ratePerSecond, costRateCount, costRatePerSecond } = JOB_LIMITS;
  return unit === "cost"
    ? { count: costRateCount, burst: costRateCount, perSecond: costRatePerSecond }
    : { count: rateCount, burst: rateBurst, perSecond: ratePerSecond };
}

/** Describes the names that `isScheduleName` accepts. */
export const SCHEDULE_NAME_FORM: string = `1 to ${JOB_LIMITS.scheduleNameLength.max} printable characters, without a space at either end`;

/** Whether a schedule can have this name. Each run sends it in a message attribute. */
export function isScheduleName(name: string): boolean {
  const isPrintable =
    /^[^\p{Cc}\p{Cs}\p{Zl}\p{Zp}\p{Bidi_Control}\p{Noncharacter_Code_Point}]+$/u.test(name);
  return isPrintable && name.length <= JOB_LIMITS.scheduleNameLength.max && name === name.trim();
}
