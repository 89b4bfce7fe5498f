/** Durations, sizes and rates as people write them in flags and files: `30s`, `256KiB`, `10/s`. */
import type { RateFields } from "./attribute-defaults.ts";
import type { Parsed } from "./ids.ts";
import { JOB_LIMITS, RATE_UNITS, type RateUnit, rateLimitsOf } from "./job-limits.ts";
import type { Range } from "./limits.ts";

/** At most `count` events per `perMs` milliseconds. */
export interface CountPerPeriod {
  readonly count: number;
  readonly perMs: number;
  readonly unit?: RateUnit | undefined;
}

const DURATION_UNITS_MS: Readonly<Record<string, number>> = {
  d: 86_400_000,
  h: 3_600_000,
  m: 60_000,
  s: 1_000,
  ms: 1,
};
/** Weeks are read but never printed, so that earlier releases can read every printed duration. */
const READ_UNITS_MS = Object.entries({ w: 604_800_000, ...DURATION_UNITS_MS });
/** Each unit appears at most once, from the largest to the smallest, so `1m2d` cannot be mistaken for a month. */
const DURATION = new RegExp(
  `^(?=\\d)${READ_UNITS_MS.map(([unit]) => `(?:(\\d+(?:\\.\\d+)?)${unit} ?)?`).join("")}$`,
);
const RATE = new RegExp(`^(\\d{1,15})(?: ?(${RATE_UNITS.join("|")}))? ?/ ?(\\S+)$`);
const SIZE_UNITS: Readonly<Record<string, number>> = {
  B: 1,
  KiB: 1_024,
  MiB: 1_048_576,
  GiB: 1_073_741_824,
};

/** Parses a duration into milliseconds: 500ms, 30s, 5m, 1h30m, 4d, 1w or 0. The reason for a failure starts with "must". */
export function parseDurationText(text: string): Parsed<number> {
  if (text.trim() === "0") return { ok: true, value: 0 };
  const counts = DURATION.exec(text.trim())?.slice(1);
  if (counts === undefined) {
    const reason = /^\s*[\d.]+[a-z]+ ?\d/.test(text)
      ? "must have a unit after each number, from the largest unit to the smallest, such as 1h30m"
      : "must have a unit, such as 500ms, 30s, 5m, 2h or 4d";
    return { ok: false, reason };
  }
  const total = READ_UNITS_MS.reduce((sum, [, ms], at) => sum + Number(counts[at] ?? 0) * ms, 0);
  // Round away floating-point error: 1.1 hours would otherwise be 3,960,000.0000000005 ms.
  const value = Number(total.toPrecision(15));
  if (Number.isSafeInteger(value)) return { ok: true, value };
  return { ok: false, reason: "must be a whole number of milliseconds" };
}

/** Parses a size into bytes: 1024, 256KiB or 1MiB. The reason for a failure starts with "must". */
export function parseSizeText(text: string): Parsed<number> {
  const match = /^(\d+)(B|KiB|MiB|GiB)?$/.exec(text.trim());
  const value = Number(match?.[1]) * (SIZE_UNITS[match?.[2] ?? "B"] ?? 1);
  if (Number.isSafeInteger(value)) return { ok: true, value };
  return { ok: false, reason: "must be a size, such as 1024, 256KiB or 1MiB" };
}

/** Parses a rate limit: 10/s, 600/m, 600/min, 5/30s or 90000cost/m. The reason for a failure starts with "must". */
export function parseRateText(text: string): Parsed<CountPerPeriod> {
  const [, digits = "", word, written = ""] = RATE.exec(text.trim()) ?? [];
  const unit = RATE_UNITS.find((each) => each === word);
  const count = Number(digits);
  const period = written.replace(/min$/, "m");
  const perMs = parseDurationText(/\d/.test(period) ? period : `1${period}`);
  if (count === 0 || !perMs.ok || perMs.value === 0) {
    return { ok: false, reason: "must be a whole number per period, such as 10/s, 600/m or 1/30s" };
  }
  const { ratePerMs } = JOB_LIMITS;
  const { count: rateCount, perSecond: ratePerSecond } = rateLimitsOf(unit);
  const perSecond = (count * 1_000) / perMs.value;
  if (count <= rateCount.max && perMs.value <= ratePerMs.max && perSecond <= ratePerSecond.max) {
    return { ok: true, value: { count, perMs: perMs.value, ...(unit && { unit }) } };
  }
  const reason = `must be at most ${ratePerSecond.max}/s, with at most ${rateCount.max} per period and a period of at most 31d`;
  return { ok: false, reason };
}

/** Formats a duration in the largest unit that divides it: 90s, 4d, 1500ms. */
export function formatDurationText(ms: number): string {
  if (ms === 0) return "0s";
  const [name, unit] = Object.entries(DURATION_UNITS_MS).find(([, each]) => ms % each === 0) ?? [];
  return unit === undefined ? `${ms}ms` : `${ms / unit}${name}`;
}

/** Describes a range of durations, such as "from 1s to 49d". A maximum above a day is rounded down to days. */
export function formatDurationRange({ min, max }: Range): string {
  const dayMs = 86_400_000;
  const longest = max > dayMs ? max - (max % dayMs) : max;
  return `from ${formatDurationText(min)} to ${formatDurationText(longest)}`;
}

/** Formats a rate as `parseRateText` reads it. */
export function formatRateText({
  count,
  perMs,
  unit,
}: Pick<CountPerPeriod, "count" | "perMs"> & Pick<RateFields, "unit">): string {
  return `${count}${unit === "cost" ? unit : ""}/${formatDurationText(perMs).replace(/^1(?=[a-z])/, "")}`;
}

/**
 * Formats a duration in at most two units: 40s, 3m 20s, 2h 5m, 3d 4h. Negative values, caused by clock skew, become 0s.
 */
export function formatShortDuration(ms: number): string {
  const seconds = Math.max(0, Math.ceil(ms / 1_000));
  if (seconds < 60) return `${seconds}s`;
  const minutes = Math.floor(seconds / 60);
  if (minutes < 60) return `${minutes}m ${seconds % 60}s`;
  const hours = Math.floor(minutes / 60);
  return hours < 48 ? `${hours}h ${minutes % 60}m` : `${Math.floor(hours / 24)}d ${hours % 24}h`;
}

/** Formats an integer with thousands separators: 138,398. */
export function formatCount(count: number): string {
  return Math.round(count).toLocaleString("en-US");
}

/** The number of names that a sentence lists. */
const NAMES_MAX = 5;

/** Lists the first names, and counts the others. */
export function formatNames(names: readonly string[]): string {
  const more = names.length - NAMES_MAX;
  return `${names.slice(0, NAMES_MAX).join(", ")}${more > 0 ? ` and ${formatCount(more)} more` : ""}`;
}
