/**
 * Keeps web pages of other origins from using the node through a visitor's browser, while SDKs, curl and proxies need
 * no configuration. It stops two attacks:
 *
 * - Cross-site request forgery: a page makes the browser send a request, with any credentials that it remembers. The
 *   browser reveals this in `Sec-Fetch-Site`, which it sends only to HTTPS and loopback URLs, or in `Origin`, which it
 *   omits from most GET requests.
 * - DNS rebinding: the page's own host name starts to resolve to the node, so the browser sees a single origin. Only
 *   `Host` reveals this. The browser has no credentials for that name, so only a node without authentication is at
 *   risk.
 *
 * A page can set forwarding headers on requests to its own origin, so they never make a host name trusted by
 * themselves. It cannot set `Host`, `Origin`, `Connection` or any `Sec-` header.
 */
import { isIP } from "node:net";
import { echo } from "./echo.ts";
import type { PlainResponse, RequestHead } from "./exchange.ts";

/** Options for `CrossOriginPolicy`. */
export interface CrossOriginOptions {
  /** The origins whose pages may call the node. */
  readonly allowedOrigins: readonly string[];
  /** The URLs under which the node is configured to be reached. */
  readonly ownUrls: readonly string[];
  readonly listensOnLoopback: boolean;
  /** Whether some API currently serves requests without an access key. */
  readonly isOpen: () => boolean;
}

/** Names that nobody can register in the public DNS: single labels, and the suffixes of private networks. */
const PRIVATE_NAME = /^[^.]*$|\.(?:localhost|local|localdomain|internal|lan|home\.arpa|svc)$/;
/** The engine token excludes tools such as PowerShell, whose user agent also begins with "Mozilla". */
const BROWSER_AGENT = /^Mozilla\/.*(?:AppleWebKit|Gecko)/;
/** Content types that a browser sends to another origin only if a preflight request permits it. */
const PREFLIGHTED_TYPE = /^application\/(?:json|proto|connect\+|grpc|x-amz-json)/i;
const FORWARDING_HEADERS = [
  "forwarded",
  "x-forwarded-for",
  "x-forwarded-proto",
  "x-forwarded-host",
];
const EXPOSED_HEADERS =
  "x-request-id, x-amzn-requestid, x-amzn-query-error, x-amz-retry-after, retry-after, grpc-status, grpc-message, grpc-status-details-bin";

/** Decides which requests from browsers the node serves. */
export class CrossOriginPolicy {
  readonly #options: CrossOriginOptions;
  readonly #allowedOrigins: ReadonlySet<string>;
  readonly #ownNames: ReadonlySet<string>;

  constructor(options: CrossOriginOptions) {
    const { allowedOrigins, ownUrls } = options;
    this.#options = options;
    this.#allowedOrigins = new Set(allowedOrigins);
    this.#ownNames = new Set([...allowedOrigins, ...ownUrls].map((url) => new URL(url).hostname));
  }

  /** The CORS headers for the response to an allowed origin, or undefined for any other request. */
  corsHeaders(head: RequestHead): Readonly<Record<string, string>> | undefined {
    const origin = head.header("origin");
    if (origin === undefined || !this.#allowedOrigins.has(origin)) return undefined;
    return {
      "access-control-allow-origin": origin,
      "access-control-allow-credentials": "true",
      "access-control-expose-headers": EXPOSED_HEADERS,
      vary: "origin",
    };
  }

  /**
   * Returns the response to a request that must not reach its handler: a rejection, or the response to a preflight
   * request. `actsOnGet` says whether a GET request to the route has effects.
   */
  intercept(head: RequestHead, actsOnGet: boolean): PlainResponse | undefined {
    const origin = head.header("origin");
    if (origin !== undefined && this.#allowedOrigins.has(origin)) return preflightResponse(head);
    if (isCrossOrigin(head, actsOnGet)) {
      const page = origin === undefined ? "a page of another origin" : echo(origin);
      return forbidden(`Requests from ${page} are not allowed. To allow an origin,`);
    }
    if (!this.#mayBeRebound(head)) return undefined;
    return forbidden(
      `This node does not require access keys, so it does not serve browsers under the unknown host name ${echo(hostOf(head))}. To allow this URL,`,
    );
  }

  #mayBeRebound(head: RequestHead): boolean {
    if (!this.#mayBeFromBrowser(head) || isProxied(head)) return false;
    const name = hostOf(head).replace(/\.?(?::\d*)?$/, "");
    if (name.startsWith("[") || isIP(name) !== 0 || PRIVATE_NAME.test(name)) return false;
    return !this.#ownNames.has(name) && this.#options.isOpen();
  }

  #mayBeFromBrowser(head: RequestHead): boolean {
    if ((head.header("origin") ?? head.header("sec-fetch-site")) !== undefined) return true;
    // Browsers send `Origin` with every other method.
    if (!isRead(head)) return false;
    if (hasBrowserAgent(head)) return true;
    // Browsers also send `Origin` when they open a WebSocket.
    if (head.header("upgrade") !== undefined) return false;
    // Some browsers let a page replace the user agent. A node on loopback, where other names are rare, therefore
    // suspects every read. Only Node's `fetch` sends `Sec-Fetch-Mode` without `Sec-Fetch-Site`.
    return this.#options.listensOnLoopback && head.header("sec-fetch-mode") === undefined;
  }
}

function isCrossOrigin(head: RequestHead, actsOnGet: boolean): boolean {
  const site = head.header("sec-fetch-site");
  if (site !== undefined) return site !== "same-origin" && site !== "none";
  const origin = head.header("origin");
  if (origin !== undefined) {
    // A proxy may have replaced `Host`, so a request that needs a preflight is accepted too: the node refuses the
    // preflight requests of other origins.
    return !isOwnUrl(head, origin) && !(hasBrowserAgent(head) && needsPreflight(head));
  }
  // This may be an image on another page. That page cannot read the response, so only effects matter.
  if (!actsOnGet || !isRead(head) || !hasBrowserAgent(head)) return false;
  return !isOwnUrl(head, head.header("referer") ?? "");
}

/** Whether `url` has the host and port to which the request was sent. */
function isOwnUrl(head: RequestHead, url: string): boolean {
  if (!URL.canParse(url)) return false;
  const { host, protocol } = new URL(url);
  const defaultPort = protocol === "https:" ? 443 : 80;
  const forwarded = head.header("x-forwarded-host")?.split(",", 1)[0];
  return [hostOf(head), forwarded].some((own) => own === host || own === `${host}:${defaultPort}`);
}

function needsPreflight(head: RequestHead): boolean {
  if (head.method === "DELETE") return true;
  return head.method === "POST" && PREFLIGHTED_TYPE.test(head.header("content-type") ?? "");
}

/**
 * Whether the request cannot have come straight from a browser over plain HTTP, as a rebinding attack does. Browsers
 * always send one of two `Connection` headers, and send `Sec-Fetch-Site` to a public name only over HTTPS.
 */
function isProxied(head: RequestHead): boolean {
  if (head.header("connection") !== "keep-alive" && head.header("upgrade") === undefined) {
    return true;
  }
  const isForwarded = FORWARDING_HEADERS.some((name) => head.header(name) !== undefined);
  return isForwarded && head.header("sec-fetch-site") !== undefined;
}

function isRead({ method }: RequestHead): boolean {
  return method === "GET" || method === "HEAD";
}

function hasBrowserAgent(head: RequestHead): boolean {
  return BROWSER_AGENT.test(head.header("user-agent") ?? "");
}

function hostOf(head: RequestHead): string {
  return (head.header("host") ?? head.header(":authority") ?? "").toLowerCase();
}

function preflightResponse(head: RequestHead): PlainResponse | undefined {
  if (head.method !== "OPTIONS") return undefined;
  const headers = {
    "access-control-allow-methods": "GET, HEAD, POST, DELETE",
    "access-control-allow-headers": head.header("access-control-request-headers") ?? "",
    "access-control-max-age": "600",
  };
  return { status: 200, headers, body: "" };
}

function forbidden(reason: string): PlainResponse {
  return {
    status: 403,
    headers: { "content-type": "text/plain; charset=utf-8", "x-content-type-options": "nosniff" },
    body: `${reason} add it to the setting allowedOrigins (--allowed-origins).\n`,
  };
}
