/** The base64 and timestamp formats of envelopes. A deterministic package has neither `Buffer` nor `Date`. */
import { decodeUtf8, encodeUtf8 } from "@kqueuey/base";

const ALPHABET = encodeUtf8("ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/");
const PADDING = 0x3d;
const DAY_MS = 86_400_000;
const MONTH_DAYS = [31, 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31];

/** Encodes bytes in standard base64 with padding. */
export function toBase64(bytes: Uint8Array): string {
  const text = new Uint8Array(Math.ceil(bytes.length / 3) * 4);
  for (let from = 0, to = 0; from < bytes.length; from += 3) {
    const bits =
      ((bytes[from] ?? 0) << 16) | ((bytes[from + 1] ?? 0) << 8) | (bytes[from + 2] ?? 0);
    for (let shift = 18; shift >= 0; shift -= 6) text[to++] = ALPHABET[(bits >>> shift) & 63] ?? 0;
  }
  return decodeUtf8(text.fill(PADDING, Math.ceil((bytes.length * 4) / 3))) ?? "";
}

/** Formats a wall-clock time in ISO 8601, in UTC and with milliseconds. */
export function toTimestamp(wallMs: number): string {
  let day = Math.floor(wallMs / DAY_MS);
  let year = 1970;
  for (; day >= 365 + leapDays(year); year++) day -= 365 + leapDays(year);
  let month = 0;
  for (; day >= daysIn(year, month); month++) day -= daysIn(year, month);
  const ms = wallMs % DAY_MS;
  const time = `${digits(ms / 3_600_000)}:${digits((ms / 60_000) % 60)}:${digits((ms / 1_000) % 60)}`;
  return `${year}-${digits(month + 1)}-${digits(day + 1)}T${time}.${digits(ms % 1_000, 3)}Z`;
}

function leapDays(year: number): number {
  return Number(year % (year % 100 === 0 ? 400 : 4) === 0);
}

function daysIn(year: number, month: number): number {
  return (MONTH_DAYS[month] ?? 31) + (month === 1 ? leapDays(year) : 0);
}

function digits(value: number, count = 2): string {
  return String(Math.floor(value)).padStart(count, "0");
}
