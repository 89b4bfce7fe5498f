/** Compares the headers of the canonical request with those of the library that the AWS SDK signs with. */
import { getCanonicalHeaders } from "@smithy/signature-v4";
import fc from "fast-check";
import { expect, test } from "vitest";
import { canonicalRequestOf } from "./canonical-request.ts";

const SIGNED = ["a", "a-b", "host", "user-agent", "x-amz-date"];
const HEADERS = fc.dictionary(
  fc.constantFrom("unsigned", ...SIGNED),
  fc.string({ unit: fc.constantFrom(" ", " ", "\t", "\r", "\n", "\u00a0", "A", "b", '"', "ä") }),
);

test("signed headers have the library's canonical form, whatever their white space", () => {
  const property = fc.property(HEADERS, (given) => {
    const { unsigned: _unsigned, ...signed } = given;
    const headers = { ...signed, host: "sqs.test" };
    const plain = { method: "POST", protocol: "", hostname: "", path: "/", headers };
    const canonical = getCanonicalHeaders(plain, undefined, new Set(SIGNED));
    const lines = Object.entries(canonical).map((pair) => pair.join(":"));
    const request = {
      method: "POST",
      path: "/",
      query: "",
      header: (name: string) => given[name],
      body: new Uint8Array(0),
      origin: "http://sqs.test",
      signal: new AbortController().signal,
    };
    expect(canonicalRequestOf(request, SIGNED, "hash")).toBe(
      ["POST", "/", "", ...lines, "", Object.keys(canonical).join(";"), "hash"].join("\n"),
    );
  });
  fc.assert(property, { seed: 1, numRuns: 500 });
});
