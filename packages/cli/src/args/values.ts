/** Parsers for option values. Each returns the value or throws an error that describes the valid form. */
import { InvalidArgumentError } from "commander";

const DURATION_UNITS_MS: Readonly<Record<string, number>> = {
  ms: 1,
  s: 1_000,
  m: 60_000,
  h: 3_600_000,
  d: 86_400_000,
};
const SIZE_UNITS: Readonly<Record<string, number>> = {
  B: 1,
  KiB: 1_024,
  MiB: 1_048_576,
  GiB: 1_073_741_824,
};

/** Parses a duration into milliseconds: 500ms, 30s, 5m, 2h, 4d or 0. */
export function parseDuration(text: string): number {
  const match = /^(\d+(?:\.\d+)?)(ms|s|m|h|d)$/.exec(text.trim());
  if (match === null) {
    if (text.trim() === "0") return 0;
    throw new InvalidArgumentError("It must have a unit, such as 500ms, 30s, 5m, 2h or 4d.");
  }
  const product = Number(match[1]) * (DURATION_UNITS_MS[match[2] ?? ""] ?? 1);
  // Round away floating-point error: 1.1 hours would otherwise be 3,960,000.0000000005 ms.
  const ms = Number(product.toPrecision(15));
  if (!Number.isSafeInteger(ms))
    throw new InvalidArgumentError("It must be a whole number of milliseconds.");
  return ms;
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
  const match = /^(\d+)(B|KiB|MiB|GiB)?$/.exec(text.trim());
  const bytes = Number(match?.[1]) * (SIZE_UNITS[match?.[2] ?? "B"] ?? 1);
  if (Number.isSafeInteger(bytes)) return bytes;
  throw new InvalidArgumentError("It must be a size, such as 1024, 256KiB or 1MiB.");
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
const TLS = "https://";

/** The default addresses of `kqueuey dev`. */
export const DEFAULT_ENDPOINTS = "127.0.0.1:9324,9334,9344";

/**
 * Parses comma-separated client addresses, each `host:port` or a URL. A bare port reuses the previous host, so
 * `127.0.0.1:9324,9334` names two nodes. An address without a scheme uses `https://` if the previous address does.
 * Otherwise an access key would be sent in plaintext just because the user wrote the scheme only once.
 */
export function parseEndpoints(text: string): readonly string[] {
  const endpoints: string[] = [];
  let before = "";
  for (const part of text.split(",").map((piece) => piece.trim())) {
    if (part === "") continue;
    const scheme = before.startsWith(TLS) && !part.includes("://") ? TLS : "";
    const endpoint = /^\d+$/.test(part) ? `${before}${part}` : `${scheme}${part}`;
    const [, port] =
      /^(?:https?:\/\/)?(?:[^\s/:[\]]+|\[[\w:.]+\]):(\d{1,5})\/?$/.exec(endpoint) ?? [];
    if (!(Number(port) >= 1 && Number(port) <= PORT_MAX)) {
      throw new InvalidArgumentError(
        `"${part}" must be host:port or a URL with a port, such as 10.0.0.1:9324.`,
      );
    }
    before = endpoint.replace(/\d+\/?$/, "");
    endpoints.push(endpoint);
  }
  if (endpoints.length === 0)
    throw new InvalidArgumentError("It must contain at least one address.");
  return endpoints;
}
