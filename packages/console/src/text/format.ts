/** Formats numbers, durations, sizes and timestamps for display. */
import { escapeDisplayControls, startOfText } from "@kqueuey/contract";

const COUNT = new Intl.NumberFormat("en-US");
const SHORT = new Intl.NumberFormat("en-US", { notation: "compact", maximumFractionDigits: 1 });

/** Formats a number with thousands separators. */
export function count(value: number): string {
  return COUNT.format(value);
}

/** Formats a number compactly from 10,000 on: 12.3K. */
export function shortCount(value: number): string {
  return value < 10_000 ? COUNT.format(value) : SHORT.format(value);
}

/** Formats a per-second rate, with more precision for small values. */
export function rate(perSecond: number): string {
  if (perSecond === 0) return "0";
  if (perSecond < 0.1) return "<0.1";
  return perSecond < 10 ? perSecond.toFixed(1) : shortCount(Math.round(perSecond));
}

const UNITS = [
  ["d", 86_400],
  ["h", 3_600],
  ["min", 60],
  ["s", 1],
] as const;

/** Formats a duration in its two largest units: `2 d 4 h`, `3 min 12 s`, `0 s`. */
export function duration(ms: number): string {
  const seconds = Math.max(0, Math.floor(ms / 1_000));
  const first = UNITS.findIndex(([, length]) => seconds >= length);
  if (first === -1) return "0 s";
  let rest = seconds;
  const parts: string[] = [];
  for (const [unit, length] of UNITS.slice(first, first + 2)) {
    const whole = Math.floor(rest / length);
    rest -= whole * length;
    if (whole > 0) parts.push(`${whole} ${unit}`);
  }
  return parts.join(" ");
}

/** Formats a measured time in one unit: `35 ms`, `1.2 s`, `14 min`. */
export function elapsed(ms: number): string {
  const [unit, seconds] = UNITS.find(([, length]) => ms >= length * 1_000) ?? ["ms", 0.001];
  const value = ms / (seconds * 1_000);
  return `${Number(value.toFixed(value < 10 ? 1 : 0))} ${unit}`;
}

/** Formats a duration exactly, for configured values: `1 min 30 s`, `500 ms`. */
export function exactDuration(ms: number): string {
  let rest = ms;
  const parts: string[] = [];
  for (const [unit, seconds] of [...UNITS, ["ms", 0.001] as const]) {
    const whole = Math.floor(rest / (seconds * 1_000));
    rest -= whole * seconds * 1_000;
    if (whole > 0) parts.push(`${whole} ${unit}`);
  }
  return parts.length === 0 ? "0 s" : parts.join(" ");
}

/** Formats a duration in its largest unit only, for table columns: `2 d`. */
export function age(ms: number): string {
  return duration(ms).split(" ").slice(0, 2).join(" ");
}

/** Formats a size in binary units. */
export function bytes(value: number): string {
  const units = ["B", "KiB", "MiB", "GiB", "TiB"];
  let at = 0;
  let rest = value;
  while (rest >= 1_024 && at < units.length - 1) {
    rest /= 1_024;
    at++;
  }
  return `${at === 0 || rest >= 100 ? Math.round(rest) : rest.toFixed(1)} ${units[at]}`;
}

/** Formats a count with its noun: `1 message`, `2 messages`. */
export function plural(value: number, noun: string): string {
  return `${count(value)} ${noun}${value === 1 ? "" : "s"}`;
}

/** Turns a lower-case server message into a sentence. */
export function sentence(text: string): string {
  const first = escapeDisplayControls(text.charAt(0).toUpperCase() + text.slice(1));
  return /[.!?]$/.test(first) ? first : `${first}.`;
}

const EXCERPT_LENGTH = 160;

/** Returns the start of an untrusted text as one line. */
export function excerpt(text: string): string {
  return escapeDisplayControls(startOfText(text, EXCERPT_LENGTH).replace(/\s+/g, " "));
}

const CLOCK = new Intl.DateTimeFormat("en-GB", { dateStyle: "medium", timeStyle: "medium" });

/** Formats a timestamp in the user's time zone. */
export function timestamp(ms: number): string {
  return CLOCK.format(ms);
}
