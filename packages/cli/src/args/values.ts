/** Parsers for option values. Each returns the value or throws an error that describes the valid form. */
import {
  formatDurationRange,
  isWithin,
  type Parsed,
  parseDurationText,
  parseSizeText,
  type Range,
  splitEndpoints,
} from "@kqueuey/contract";
import { InvalidArgumentError } from "commander";

/** Returns the parsed value, or throws the reason as the error of an option. */
export function optionValueOf<T>(parsed: Parsed<T>): T {
  if (parsed.ok) return parsed.value;
  throw new InvalidArgumentError(`It ${parsed.reason}.`);
}

/** Parses a duration into milliseconds: 500ms, 30s, 5m, 2h, 4d or 0. */
export function parseDuration(text: string): number {
  return optionValueOf(parseDurationText(text));
}

/** Returns a parser for durations within the range. */
export function durationParser(range: Range): (text: string) => number {
  return (text) => {
    const ms = parseDuration(text);
    if (isWithin(range, ms)) return ms;
    throw new InvalidArgumentError(`It must be ${formatDurationRange(range)}.`);
  };
}

/** Parses an ISO 8601 time. It needs a UTC offset, because a script may run in any time zone. */
export function parseTime(text: string): Date {
  const [, day] =
    /^(\d{4}-\d\d-\d\d)[T ]\d\d:\d\d(?::\d\d(?:\.\d+)?)?(?:Z|[+-]\d\d:?\d\d)$/.exec(text) ?? [];
  const time = new Date(text);
  // `Date` reads 30 February as a day in March.
  const isRealDay = day !== undefined && new Date(day).toJSON()?.startsWith(day);
  if (isRealDay && !Number.isNaN(time.getTime())) return time;
  throw new InvalidArgumentError(
    "It must be a date and time with a UTC offset, such as 2030-01-31T09:00+01:00 or 2030-01-31T08:00Z.",
  );
}

/** The longest delay that Node's timers support. */
const TIMEOUT_MS_MAX = 2 ** 31 - 1;

/** Parses a polling interval. */
export function parseInterval(text: string): number {
  const ms = parseDuration(text);
  if (ms <= TIMEOUT_MS_MAX) return ms;
  throw new InvalidArgumentError("It must be at most 24d.");
}

/** Parses a call timeout. */
export function parseTimeout(text: string): number {
  const ms = parseDuration(text);
  if (ms >= 1 && ms <= TIMEOUT_MS_MAX) return ms;
  throw new InvalidArgumentError("It must be from 1ms to 24d.");
}

/** Parses a size into bytes: 1024, 256KiB or 1MiB. */
export function parseSize(text: string): number {
  return optionValueOf(parseSizeText(text));
}

/** Returns a parser for sizes within the range. */
export function sizeParser(range: Range): (text: string) => number {
  return (text) => {
    const bytes = parseSize(text);
    if (isWithin(range, bytes)) return bytes;
    throw new InvalidArgumentError(`It must be from ${range.min} to ${range.max} bytes.`);
  };
}

/** The option value that turns a setting off. */
export const OFF = "off";
/** The value of an option that can be turned off. */
export type OrOff<T> = T | typeof OFF;

/** Returns a parser that also accepts `off`. */
export function orOff<T>(parse: (text: string) => T): (text: string) => OrOff<T> {
  return (text) => {
    try {
      return text === OFF ? OFF : parse(text);
    } catch (error) {
      if (!(error instanceof InvalidArgumentError)) throw error;
      throw new InvalidArgumentError(error.message.replace(/\.$/, ", or be off."));
    }
  };
}

/** Returns a parser for integers from `min` to `max`. */
export function countParser(min: number, max: number): (text: string) => number {
  return (text) => {
    const value = /^\d+$/.test(text.trim()) ? Number(text) : Number.NaN;
    if (value >= min && value <= max) return value;
    throw new InvalidArgumentError(`It must be a whole number from ${min} to ${max}.`);
  };
}

/** Collects the `name=value` pairs of a repeatable option. */
export function collectPair(
  text: string,
  previous: Readonly<Record<string, string>> | undefined,
): Readonly<Record<string, string>> {
  const at = text.indexOf("=");
  if (at < 1) throw new InvalidArgumentError("It must be name=value.");
  return { ...previous, [text.slice(0, at)]: text.slice(at + 1) };
}

const PORT_MAX = 65_535;
/** Matches a scheme, a host, a port and the path prefix of a proxy. Only the host is required. */
const ENDPOINT = /^(https?:\/\/)?(?:[^\s/:[\]]+|\[[\w:.]+\])(?::(\d{1,5}))?(?:\/[^\s?#]*)?$/;

/** The default addresses of `kqueuey dev`. */
export const DEFAULT_ENDPOINTS = "127.0.0.1:9324,9334,9344";

/**
 * Parses comma-separated client addresses, each `host:port` or a URL. A bare port reuses the previous host, so
 * `127.0.0.1:9324,9334` names two nodes. An address without a scheme uses `https://` if the previous address does.
 * Otherwise an access key would be sent in plaintext just because the user wrote the scheme only once.
 */
export function parseEndpoints(text: string): readonly string[] {
  const endpoints: string[] = [];
  for (const { written: part, endpoint } of splitEndpoints(text)) {
    const [, scheme, port = scheme && "80"] = ENDPOINT.exec(endpoint) ?? [];
    if (!(Number(port) >= 1 && Number(port) <= PORT_MAX)) {
      throw new InvalidArgumentError(
        `"${part}" must be host:port or a URL, such as 10.0.0.1:9324 or https://example.com/mq.`,
      );
    }
    endpoints.push(endpoint);
  }
  if (endpoints.length === 0)
    throw new InvalidArgumentError("It must contain at least one address.");
  return endpoints;
}
