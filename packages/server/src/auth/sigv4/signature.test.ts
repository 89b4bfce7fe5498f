/** Tests the limits of the cache of parsed Authorization headers. */
import { expect, test } from "vitest";
import { readSignature } from "./signature.ts";

/** Parses a header of the given length. Two results are the same array only if the second came from the cache. */
function signedHeadersOf(id: string, length = 200): unknown {
  const start = `AWS4-HMAC-SHA256 Credential=${id}/20261124/r/sqs/aws4_request, SignedHeaders=`;
  const end = `, Signature=${"0".repeat(64)}`;
  const authorization = start.padEnd(length - end.length, "h") + end;
  const header = (name: string) => (name === "authorization" ? authorization : "20261124T120000Z");
  return readSignature({ method: "POST", path: "/", query: "", header })?.signedHeaders;
}

test("an Authorization header is cached only up to 640 characters", () => {
  expect(signedHeadersOf("long", 640)).toBe(signedHeadersOf("long", 640));
  expect(signedHeadersOf("long", 641)).not.toBe(signedHeadersOf("long", 641));
});

test("the cache holds at most 1,000 Authorization headers", () => {
  const first = signedHeadersOf("first");
  for (let id = 1; id < 1_000; id++) signedHeadersOf(String(id));
  expect(signedHeadersOf("first")).toBe(first);
  signedHeadersOf("last");
  expect(signedHeadersOf("first")).not.toBe(first);
});
