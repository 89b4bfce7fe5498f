/** JSON request and response bodies for plain handlers. */
import type { PlainRequest, PlainResponse } from "./exchange.ts";
import { hasTooManyValues } from "./json-size.ts";

/** Creates an uncached JSON response. */
export function json(status: number, value: unknown): PlainResponse {
  const headers = { "content-type": "application/json", "cache-control": "no-store" };
  return { status, headers, body: `${JSON.stringify(value)}\n` };
}

/**
 * Whether the request has a JSON content type. Browsers send it cross-origin only after a preflight request, so
 * requiring it prevents cross-site request forgery.
 */
export function isJson(request: PlainRequest): boolean {
  return /^application\/json\b/i.test(request.header("content-type") ?? "");
}

/** Parses a UTF-8 JSON body. Returns undefined if it is invalid or has too many values. */
export function parseJson(body: Uint8Array): unknown {
  if (hasTooManyValues(body)) return undefined;
  try {
    return JSON.parse(new TextDecoder("utf-8", { fatal: true }).decode(body));
  } catch {
    return undefined;
  }
}

/** A parsed JSON object whose members have not been validated. */
export type JsonRecord = Readonly<Record<string, unknown>>;

/** Whether `value` is an object other than an array. */
export function isJsonRecord(value: unknown): value is JsonRecord {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}
