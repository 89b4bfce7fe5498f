/** Parses the endpoints that users configure into WebSocket URLs. */
import { KQueueyError, STREAM_PATH } from "@kqueuey/contract";

const SCHEMES: Readonly<Record<string, string>> = {
  "http:": "ws:",
  "https:": "wss:",
  "ws:": "ws:",
  "wss:": "wss:",
};
const DEFAULT_PORT = 9_324;

/**
 * Returns the WebSocket ("stream") URL of an endpoint (`http://host:9324`, `https://host`, `host:9324` or `host`), or
 * undefined if the endpoint is invalid. Equivalent endpoints yield the same URL.
 */
export function streamUrl(endpoint: string): string | undefined {
  const trimmed = endpoint.trim();
  const hasScheme = /^[a-z]+:\/\//i.test(trimmed);
  try {
    const url = new URL(hasScheme ? trimmed : `http://${trimmed}`);
    const scheme = SCHEMES[url.protocol];
    if (scheme === undefined || url.hostname === "") return undefined;
    // A bare host uses KQueuey's default port. A URL with a scheme uses the scheme's default port.
    const bare = !hasScheme && url.port === "" && !/^[^/]*:\d+(\/|$)/.test(trimmed);
    const host = bare ? `${url.hostname}:${DEFAULT_PORT}` : url.host;
    return `${scheme}//${host}${url.pathname.replace(/\/+$/, "")}${STREAM_PATH}`;
  } catch {
    return undefined;
  }
}

/** Returns the HTTP URL, without a trailing slash, of the node whose WebSocket URL `streamUrl` returned. */
export function httpUrl(url: string): string {
  return `http${url.slice("ws".length, -STREAM_PATH.length)}`;
}

/** Returns `endpoints` if it is an array of strings. Throws INVALID_ARGUMENT otherwise. */
export function checkEndpoints(endpoints: unknown): readonly string[] {
  const given: readonly unknown[] = Array.isArray(endpoints) ? endpoints : [];
  const texts = given.filter((endpoint) => typeof endpoint === "string");
  if (Array.isArray(endpoints) && texts.length === given.length) return texts;
  const text = 'endpoints must be an array of addresses, such as ["http://127.0.0.1:9324"]';
  throw new KQueueyError("INVALID_ARGUMENT", text);
}

/** Returns the distinct WebSocket URLs of a client's endpoints. Throws INVALID_ARGUMENT. */
export function streamUrls(endpoints: readonly string[]): string[] {
  if (endpoints.length === 0) {
    throw new KQueueyError("INVALID_ARGUMENT", "endpoints is empty; name at least one node");
  }
  const urls = endpoints.map((endpoint) => {
    const url = streamUrl(endpoint);
    if (url === undefined) {
      throw new KQueueyError(
        "INVALID_ARGUMENT",
        `${JSON.stringify(endpoint)} is not an endpoint; write http://host:port or host:port`,
      );
    }
    return url;
  });
  return [...new Set(urls)];
}
