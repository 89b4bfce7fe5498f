/** Converts the request line and headers of a Node request to plain values. */
import type { RequestHead } from "./exchange.ts";
import type { NodeRequest } from "./node-types.ts";

/** Reads a request's method, path, query and headers. */
export function readHead(request: NodeRequest): RequestHead {
  const target = pathOf(request.url ?? "/");
  const at = target.indexOf("?");
  const { headers } = request;
  return {
    method: request.method ?? "GET",
    path: at < 0 ? target : target.slice(0, at),
    query: at < 0 ? "" : target.slice(at + 1),
    header(name) {
      const value = headers[name];
      if (typeof value === "string") return value;
      // A signature can list any name, including that of an inherited property such as `constructor`.
      return Array.isArray(value) ? value.join(", ") : undefined;
    },
  };
}

/** Reduces an absolute-form target ("http://host/path"), as sent to proxies, to its path. */
function pathOf(target: string): string {
  if (target.startsWith("/")) return target;
  const scheme = target.indexOf("://");
  if (scheme < 0) return "/";
  const path = target.indexOf("/", scheme + 3);
  return path < 0 ? "/" : target.slice(path);
}
