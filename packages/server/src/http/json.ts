/** JSON as plain handlers take and give it. */
import type { PlainRequest, PlainResponse } from "./exchange.ts";

export function json(status: number, value: unknown): PlainResponse {
  const headers = { "content-type": "application/json", "cache-control": "no-store" };
  return { status, headers, body: `${JSON.stringify(value)}\n` };
}

/** Browsers send it to strangers only after asking, so no page can change anything in a user's name. */
export function isJson(request: PlainRequest): boolean {
  return /^application\/json\b/i.test(request.header("content-type") ?? "");
}

/** Undefined for what is none. */
export function parseJson(body: Uint8Array): unknown {
  try {
    return JSON.parse(new TextDecoder("utf-8", { fatal: true }).decode(body));
  } catch {
    return undefined;
  }
}
