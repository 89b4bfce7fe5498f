/** Tests how the web console's static files are served: routing, caching, compression and security headers. */
import { gunzipSync, gzipSync } from "node:zlib";
import { describe, expect, test } from "vitest";
import { CallAborter } from "../../broker/call-signal.ts";
import type { BuiltFiles } from "../../host/built-files.ts";
import type { PlainRequest } from "../../http/exchange.ts";
import { createConsoleHandler, isConsoleRequest } from "./console-handler.ts";

const PAGE = "<!doctype html><title>KQueuey</title>";

const built: BuiltFiles = {
  async read(name, encodings) {
    if (name !== "index.html" && name !== "assets/main-1a2b.js") return undefined;
    const plain = new TextEncoder().encode(PAGE);
    return encodings.includes("gzip")
      ? { bytes: gzipSync(plain), encoding: "gzip" }
      : { bytes: plain, encoding: "identity" };
  },
};

function get(path: string, headers: Record<string, string> = {}, method = "GET"): PlainRequest {
  return {
    method,
    path,
    query: "",
    header: (name) => headers[name],
    body: new Uint8Array(),
    origin: "http://localhost:9324",
    signal: new CallAborter(),
  };
}

function textOf(body: string | Uint8Array): string {
  return typeof body === "string" ? body : new TextDecoder().decode(body);
}

describe("console handler", () => {
  const handler = createConsoleHandler(built);

  test("every console path serves the same page, compressed if the client accepts it", async () => {
    const plain = await handler.handle(get("/console/queues/orders"));
    expect(textOf(plain.body)).toBe(PAGE);
    const gzip = await handler.handle(get("/console", { "accept-encoding": "gzip, br;q=0" }));
    expect(gzip.headers["content-encoding"]).toBe("gzip");
    expect(gunzipSync(gzip.body).toString()).toBe(PAGE);
  });

  test("the page is revalidated with an ETag, and assets are cached as immutable", async () => {
    const { headers } = await handler.handle(get("/console"));
    expect(headers["cache-control"]).toBe("no-cache");
    const again = await handler.handle(get("/console", { "if-none-match": headers["etag"] ?? "" }));
    expect(again).toMatchObject({ status: 304, body: "" });
    const asset = await handler.handle(get("/console/assets/main-1a2b.js"));
    expect(asset.headers["cache-control"]).toContain("immutable");
    expect(asset.headers["content-type"]).toContain("text/javascript");
  });

  test("the content security policy allows only the console's own scripts", async () => {
    const { headers } = await handler.handle(get("/console"));
    expect(headers["content-security-policy"]).toMatch(/default-src 'none'; script-src 'self';/);
    expect(headers["content-security-policy"]).not.toContain("unsafe");
  });

  test("a missing asset returns 404, POST returns 405 and HEAD returns no body", async () => {
    expect((await handler.handle(get("/console/assets/..%2f..%2fetc"))).status).toBe(404);
    expect((await handler.handle(get("/console", {}, "POST"))).status).toBe(405);
    expect((await handler.handle(get("/console", {}, "HEAD"))).body).toBe("");
  });

  test("responses for missing files are not cacheable, because another node may have the file", async () => {
    const missing = await handler.handle(get("/console/assets/main-3c4d.js"));
    const unbuilt = createConsoleHandler({ read: async () => undefined });
    const cacheControl = [missing, await unbuilt.handle(get("/console"))].map(
      ({ headers }) => headers["cache-control"],
    );
    expect(cacheControl).toEqual(["no-store", "no-store"]);
  });

  test("a console that was not built returns 503 with build instructions", async () => {
    const unbuilt = createConsoleHandler({ read: async () => undefined });
    const response = await unbuilt.handle(get("/console"));
    expect(response.status).toBe(503);
    expect(response.body).toContain("npm run build");
  });

  test("a browser at the root URL is redirected to the console, and SQS requests are not", async () => {
    const visit = get("/", { accept: "text/html,application/xhtml+xml" });
    expect(isConsoleRequest(visit)).toBe(true);
    expect(await handler.handle(visit)).toMatchObject({ status: 303 });
    expect(isConsoleRequest(get("/", { accept: "*/*" }))).toBe(false);
    expect(isConsoleRequest({ ...visit, query: "Action=ListQueues" })).toBe(false);
    expect(isConsoleRequest(get("/consoles"))).toBe(false);
  });
});
