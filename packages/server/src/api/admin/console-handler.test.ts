/** Tests how the web console's static files are served: routing, caching, compression and security headers. */
import { gunzipSync, gzipSync } from "node:zlib";
import { describe, expect, test } from "vitest";
import { HangUp } from "../../broker/call-signal.ts";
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
    signal: new HangUp(),
  };
}

function textOf(body: string | Uint8Array): string {
  return typeof body === "string" ? body : new TextDecoder().decode(body);
}

describe("the console's files", () => {
  const handler = createConsoleHandler(built);

  test("one page stands at every address of the console, compressed for who takes it", async () => {
    const plain = await handler.handle(get("/console/queues/orders"));
    expect(textOf(plain.body)).toBe(PAGE);
    const gzip = await handler.handle(get("/console", { "accept-encoding": "gzip, br;q=0" }));
    expect(gzip.headers["content-encoding"]).toBe("gzip");
    expect(gunzipSync(gzip.body).toString()).toBe(PAGE);
  });

  test("the page is asked for anew and answered in a word; its assets are kept", async () => {
    const { headers } = await handler.handle(get("/console"));
    expect(headers["cache-control"]).toBe("no-cache");
    const again = await handler.handle(get("/console", { "if-none-match": headers["etag"] ?? "" }));
    expect(again).toMatchObject({ status: 304, body: "" });
    const asset = await handler.handle(get("/console/assets/main-1a2b.js"));
    expect(asset.headers["cache-control"]).toContain("immutable");
    expect(asset.headers["content-type"]).toContain("text/javascript");
  });

  test("nothing but its own files runs on the page", async () => {
    const { headers } = await handler.handle(get("/console"));
    expect(headers["content-security-policy"]).toMatch(/default-src 'none'; script-src 'self';/);
    expect(headers["content-security-policy"]).not.toContain("unsafe");
  });

  test("refuses what is not there, and other methods", async () => {
    expect((await handler.handle(get("/console/assets/..%2f..%2fetc"))).status).toBe(404);
    expect((await handler.handle(get("/console", {}, "POST"))).status).toBe(405);
    expect((await handler.handle(get("/console", {}, "HEAD"))).body).toBe("");
  });

  test("has nobody keep the word that a file is missing: the next node may have it", async () => {
    const gone = await handler.handle(get("/console/assets/main-3c4d.js"));
    const bare = createConsoleHandler({ read: async () => undefined });
    const kept = [gone, await bare.handle(get("/console"))].map(
      ({ headers }) => headers["cache-control"],
    );
    expect(kept).toEqual(["no-store", "no-store"]);
  });

  test("says what to do when the files were not built", async () => {
    const bare = createConsoleHandler({ read: async () => undefined });
    const answer = await bare.handle(get("/console"));
    expect(answer.status).toBe(503);
    expect(answer.body).toContain("npm run build");
  });

  test("sends a browser on that came to the bare address, and leaves requests of SQS alone", async () => {
    const visit = get("/", { accept: "text/html,application/xhtml+xml" });
    expect(isConsoleRequest(visit)).toBe(true);
    expect(await handler.handle(visit)).toMatchObject({ status: 303 });
    expect(isConsoleRequest(get("/", { accept: "*/*" }))).toBe(false);
    expect(isConsoleRequest({ ...visit, query: "Action=ListQueues" })).toBe(false);
    expect(isConsoleRequest(get("/consoles"))).toBe(false);
  });
});
