/** Tests that the S3 repository retries downloads that stall or break. */
import type { RequestListener } from "node:http";
import { beforeEach, expect, onTestFinished, test, vi } from "vitest";
import { startHttpNode } from "../testing/http-node.ts";
import { S3Store } from "./s3-store.ts";

beforeEach(() => {
  vi.stubEnv("AWS_ACCESS_KEY_ID", "any");
  vi.stubEnv("AWS_SECRET_ACCESS_KEY", "any");
  vi.stubEnv("AWS_REGION", "us-east-1");
  return () => vi.unstubAllEnvs();
});

const CHUNK = Buffer.from("a piece of a backup");

test.each<[string, RequestListener]>([
  ["never arrives", () => undefined],
  [
    "stalls halfway",
    (_, response) => {
      response.writeHead(200, { "content-length": CHUNK.length });
      response.write(CHUNK.subarray(0, 5));
    },
  ],
  [
    "is cut off",
    (_, response) => {
      response.writeHead(200, { "content-length": CHUNK.length });
      response.write(CHUNK.subarray(0, 5), () => response.destroy());
    },
  ],
])("a chunk download is retried when the response %s", async (_, fail) => {
  let requests = 0;
  const bucket = await startHttpNode((request, response) => {
    requests += 1;
    if (requests === 1) fail(request, response);
    else response.end(CHUNK);
  });
  onTestFinished(bucket.close);
  const { signal } = new AbortController();
  const options = { url: "s3://backups/orders", endpoint: bucket.url, signal, idleTimeoutMs: 300 };
  const store = await S3Store.open(options);
  expect(Buffer.from((await store.read("piece")) ?? [])).toEqual(CHUNK);
  // On a busy machine the second response may time out too.
  expect(requests).toBeGreaterThan(1);
});
