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

const PIECE = Buffer.from("a piece of a backup");

test.each<[string, RequestListener]>([
  ["never comes", () => undefined],
  [
    "stops half-way",
    (_, response) => {
      response.writeHead(200, { "content-length": PIECE.length });
      response.write(PIECE.subarray(0, 5));
    },
  ],
  [
    "breaks off",
    (_, response) => {
      response.writeHead(200, { "content-length": PIECE.length });
      response.write(PIECE.subarray(0, 5), () => response.destroy());
    },
  ],
])("a piece is asked for again when the store's answer %s", async (_, fail) => {
  let asked = 0;
  const bucket = await startHttpNode((request, response) => {
    asked += 1;
    if (asked === 1) fail(request, response);
    else response.end(PIECE);
  });
  onTestFinished(bucket.close);
  const { signal } = new AbortController();
  const options = { url: "s3://backups/orders", endpoint: bucket.url, signal, silenceMsMax: 300 };
  const store = await S3Store.open(options);
  expect(Buffer.from((await store.read("piece")) ?? [])).toEqual(PIECE);
  // On a busy machine the second response may time out too.
  expect(asked).toBeGreaterThan(1);
});
