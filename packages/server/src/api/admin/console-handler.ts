/**
 * Serves the web console at `/console`: a static single-page application that calls this node's native API. The files
 * need no authentication because they contain no data; the page fetches its data with the visitor's own access key.
 */
import { createHash } from "node:crypto";
import type { BuiltFiles, Encoding } from "../../host/built-files.ts";
import type {
  PlainHandler,
  PlainRequest,
  PlainResponse,
  RequestHead,
} from "../../http/exchange.ts";

const PATH = "/console";
const ASSETS = `${PATH}/assets/`;

/** Where a build puts the console's files: next to the bundled program, or in the console package. */
export const CONSOLE_FOLDERS: readonly string[] = ["./console/", "../../../console/site/"];

const TYPES: Readonly<Record<string, string>> = {
  css: "text/css; charset=utf-8",
  html: "text/html; charset=utf-8",
  js: "text/javascript; charset=utf-8",
  svg: "image/svg+xml",
  txt: "text/plain; charset=utf-8",
  woff2: "font/woff2",
};

/** Security headers: the page loads nothing from other origins, runs only its own scripts and cannot be framed. */
const SECURITY_HEADERS: Readonly<Record<string, string>> = {
  "content-security-policy":
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; font-src 'self'; " +
    "connect-src 'self'; base-uri 'none'; form-action 'self'; frame-ancestors 'none'",
  "cross-origin-opener-policy": "same-origin",
  "referrer-policy": "no-referrer",
  "x-content-type-options": "nosniff",
};

/**
 * Headers for errors, which must not be cached: during a rolling upgrade, one node behind a proxy may have a file that
 * another node lacks.
 */
const UNCACHED_HEADERS: Readonly<Record<string, string>> = {
  ...SECURITY_HEADERS,
  "cache-control": "no-store",
};

const NOT_BUILT_PAGE = `<!doctype html><html lang="en"><meta charset="utf-8"><title>KQueuey</title>
<h1>The console is not part of this build</h1>
<p>The node itself is running. In a clone of the repository, run <code>npm run build</code> to build the console,
then reload this page. Release packages and images include the console.</p></html>
`;

/** Whether a request is for the console, or is a browser's visit to the node's root URL. */
export function isConsoleRequest(head: RequestHead): boolean {
  const { path } = head;
  return path === PATH || path.startsWith(`${PATH}/`) || isRootVisit(head);
}

/** Creates the handler that serves the console from `files`. */
export function createConsoleHandler(files: BuiltFiles): PlainHandler {
  return {
    async handle(request) {
      const { method, path } = request;
      if (method !== "GET" && method !== "HEAD") {
        const rejection = plain(405, `${PATH} supports GET, not ${method}`);
        return { ...rejection, headers: { ...rejection.headers, allow: "GET, HEAD" } };
      }
      if (isRootVisit(request)) return { status: 303, headers: { location: PATH }, body: "" };
      const response = path.startsWith(ASSETS)
        ? await asset(files, request)
        : await page(files, request);
      return method === "HEAD" ? { ...response, body: "" } : response;
    },
  };
}

/**
 * Whether a browser is visiting the root URL. The SQS query protocol also uses `GET /`, so the `Accept` header must ask
 * for HTML.
 */
function isRootVisit(head: RequestHead): boolean {
  if (head.path !== "/" || head.query !== "" || head.method !== "GET") return false;
  return head.header("accept")?.includes("text/html") === true;
}

/** Serves an asset. Asset names contain a content hash, so browsers may cache them indefinitely. */
async function asset(files: BuiltFiles, request: PlainRequest): Promise<PlainResponse> {
  const name = request.path.slice(PATH.length + 1);
  const found = await files.read(name, encodingsOf(request));
  if (found === undefined) return plain(404, "console file not found: reload the page");
  const headers = headersOf(name, found.encoding);
  const cached = { ...headers, "cache-control": "public, max-age=31536000, immutable" };
  return { status: 200, headers: cached, body: found.bytes };
}

/** Serves `index.html` for every other path under `/console`; the page does its own routing. */
async function page(files: BuiltFiles, request: PlainRequest): Promise<PlainResponse> {
  const name = "index.html";
  const found = await files.read(name, encodingsOf(request));
  if (found === undefined) {
    const headers = {
      ...UNCACHED_HEADERS,
      "content-type": TYPES["html"] ?? "",
      "retry-after": "30",
    };
    return { status: 503, headers, body: NOT_BUILT_PAGE };
  }
  const etag = `"${createHash("sha256").update(found.bytes).digest("base64url").slice(0, 22)}"`;
  const headers = { ...headersOf(name, found.encoding), "cache-control": "no-cache", etag };
  if (request.header("if-none-match") === etag) return { status: 304, headers, body: "" };
  return { status: 200, headers, body: found.bytes };
}

function headersOf(name: string, encoding: Encoding): Record<string, string> {
  const type = TYPES[name.slice(name.lastIndexOf(".") + 1)] ?? "application/octet-stream";
  return {
    ...SECURITY_HEADERS,
    "content-type": type,
    vary: "accept-encoding",
    ...(encoding === "identity" ? {} : { "content-encoding": encoding }),
  };
}

/** The content encodings that the browser accepts, best compression first. */
function encodingsOf(request: PlainRequest): readonly Encoding[] {
  const accepted = (request.header("accept-encoding") ?? "")
    .split(",")
    .filter((part) => !/;\s*q=0(\.0*)?\s*$/.test(part))
    .map((part) => part.replace(/;.*/, "").trim().toLowerCase());
  const compressed = (["br", "gzip"] as const).filter((encoding) => accepted.includes(encoding));
  return [...compressed, "identity"];
}

function plain(status: number, message: string): PlainResponse {
  const headers = { ...UNCACHED_HEADERS, "content-type": "text/plain; charset=utf-8" };
  return { status, headers, body: `${message}\n` };
}
