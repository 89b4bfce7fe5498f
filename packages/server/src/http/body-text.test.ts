/** Tests that the fast decoder for large bodies agrees with the standard decoders. */
import { decodeUtf8 } from "@kqueuey/base";
import { expect, test } from "vitest";
import { decodeBody } from "./body-text.ts";

const TEXT = "aé€😀\0\ufeff".repeat(10_000);

test.each([
  ["characters of every length", Buffer.from(TEXT)],
  ["an offset in its buffer", Buffer.from(`a${TEXT}`).subarray(1)],
  ["a byte order mark", Buffer.from(`\ufeff${TEXT}`)],
  ["a truncated character", Buffer.from(TEXT).subarray(0, -1)],
  ["an encoded surrogate", Buffer.concat([Buffer.from(TEXT), Buffer.of(0xed, 0xa0, 0x80)])],
])("a large body with %s is decoded as by the standard decoders", (_, body) => {
  const lenient = (bytes: Uint8Array): string => new TextDecoder().decode(bytes);
  expect(decodeBody(body, decodeUtf8) === decodeUtf8(body)).toBe(true);
  expect(decodeBody(body, lenient) === lenient(body)).toBe(true);
});
