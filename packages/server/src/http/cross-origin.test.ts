/** Tests which requests of browsers, programs and proxies a listener serves under the cross-origin policy. */
import http from "node:http";
import { afterEach, expect, test } from "vitest";
import { listenerDefaults } from "../../test/default-deps.ts";
import { type CrossOriginOptions, CrossOriginPolicy } from "./cross-origin.ts";
import { createListener, type Listener } from "./listener.ts";
import { exactPath } from "./router.ts";

type HeaderValues = Readonly<Record<string, string>>;
type Case = readonly [name: string, request: string, headers: HeaderValues];

const BROWSER = { "user-agent": "Mozilla/5.0 (X11; Linux x86_64) AppleWebKit/537.36 Chrome/140" };
const JSON_CALL = { ...BROWSER, "content-type": "application/json" };
const OTHER = { origin: "http://site.test" };
const REBOUND = { ...JSON_CALL, host: "site.test:9324", origin: "http://site.test:9324" };
const UPGRADE = { connection: "Upgrade", upgrade: "websocket" };
const APP = "https://app.example.org";

let listener: Listener | undefined;
afterEach(() => listener?.stop(0));

async function call(
  request: string,
  given: HeaderValues,
  options: Partial<CrossOriginOptions> = {},
): Promise<http.IncomingMessage> {
  const crossOrigin = new CrossOriginPolicy({
    allowedOrigins: [APP],
    ownUrls: ["http://node.example.org:9324"],
    listensOnLoopback: true,
    isOpen: () => true,
    ...options,
  });
  const handler = { handle: () => Promise.resolve({ status: 200, headers: {}, body: "" }) };
  listener = createListener(
    { ...listenerDefaults(), host: "127.0.0.1", port: 0, crossOrigin },
    {
      requests: [
        exactPath("/read", handler),
        { ...exactPath("/act", handler), onGet: "acts" },
        { ...exactPath("/console", handler), onGet: "static" },
      ],
      upgrades: [{ path: "/stream", handle: (_, socket) => socket.end("HTTP/1.1 200 OK\r\n\r\n") }],
    },
  );
  const { host, port } = await listener.listen();
  const [method, path] = request.split(" ");
  const headers = { host: "localhost:9324", connection: "keep-alive", ...given };
  return new Promise((resolve, reject) => {
    http
      .request({ host, port, method, path, headers, agent: false }, (r) => resolve(r.resume()))
      .on("error", reject)
      .end();
  });
}

test.each<Case>([
  ["an image on another site", "GET /act", { "sec-fetch-site": "cross-site" }],
  ["a page on another port", "POST /act", { "sec-fetch-site": "same-site" }],
  ["an image without fetch metadata", "GET /act", { ...BROWSER, host: "10.0.0.1:9324" }],
  ["a form on another site", "POST /act", { ...BROWSER, ...OTHER, "content-type": "text/plain" }],
  ["a form in a sandbox", "POST /act", { ...BROWSER, origin: "null" }],
  ["a preflight from another site", "OPTIONS /act", { ...JSON_CALL, ...OTHER }],
  ["a WebSocket from another site", "GET /stream", { ...JSON_CALL, ...UPGRADE, ...OTHER }],
  ["a call under a rebound name", "POST /act", REBOUND],
  [
    "a rebound call that claims a proxy",
    "POST /act",
    { ...REBOUND, "x-forwarded-host": "localhost" },
  ],
  ["a rebound WebSocket", "GET /stream", { ...REBOUND, ...UPGRADE }],
  ["a rebound read with any user agent", "GET /read", { host: "site.test.:9324" }],
])("%s is refused", async (_, request, headers) => {
  expect((await call(request, headers)).statusCode).toBe(403);
});

test.each<Case>([
  ["an SDK under any name", "POST /act", { host: "sqs.example.org" }],
  ["a read under a Compose service name", "GET /act", { host: "kqueuey:9324" }],
  ["a read from a container", "GET /act", { host: "host.docker.internal:9324" }],
  ["a read by Node's fetch", "GET /act", { host: "a.example.org", "sec-fetch-mode": "cors" }],
  ["the client's WebSocket", "GET /stream", { ...UPGRADE, host: "sqs.example.org" }],
  ["a URL in the address bar", "GET /act", { ...BROWSER, "sec-fetch-site": "none" }],
  ["a link to the console", "GET /console", { ...BROWSER, "sec-fetch-site": "cross-site" }],
  ["the console", "POST /act", { origin: "http://localhost:9324" }],
  ["the console under an IPv6 address", "GET /read", { ...BROWSER, host: "[fd00::1]:9324" }],
  ["the console under a configured name", "GET /read", { ...BROWSER, host: "node.example.org" }],
  ["the console behind a proxy that replaces Host", "POST /act", { ...JSON_CALL, ...OTHER }],
  ["the console behind a proxy that keeps Host", "POST /act", { ...REBOUND, connection: "close" }],
  [
    "the console behind a TLS proxy",
    "POST /act",
    { ...REBOUND, "sec-fetch-site": "same-origin", "x-forwarded-proto": "https" },
  ],
  ["a WebSocket from an allowed origin", "GET /stream", { ...UPGRADE, origin: APP }],
])("%s is served", async (_, request, headers) => {
  expect((await call(request, headers)).statusCode).toBe(200);
});

test("a node that requires access keys serves its console under any name", async () => {
  expect((await call("POST /act", REBOUND, { isOpen: () => false })).statusCode).toBe(200);
});

test("a node on a network serves the reads of programs under any name", async () => {
  const response = await call("GET /act", { host: "a.example.org" }, { listensOnLoopback: false });
  expect(response.statusCode).toBe(200);
});

test("a preflight from an allowed origin gets the CORS headers", async () => {
  const { statusCode, headers } = await call("OPTIONS /act", {
    origin: APP,
    "sec-fetch-site": "cross-site",
    "access-control-request-headers": "authorization",
  });
  expect(statusCode).toBe(200);
  expect(headers["access-control-allow-origin"]).toBe(APP);
  expect(headers["access-control-allow-headers"]).toBe("authorization");
});
