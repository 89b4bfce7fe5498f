/** Property tests of which strings the SQS API accepts as base64, and of what they decode to. */
import fc from "fast-check";
import { expect, test } from "vitest";
import { decodeBase64, encodeBase64 } from "./base64.ts";

const ALPHABET = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

/** A bit-by-bit reference decoder that does not use `Buffer`. */
function referenceDecode(text: string): Uint8Array | undefined {
  const values = [...text.replace(/={1,2}$/, "")].map((digit) => ALPHABET.indexOf(digit));
  if (values.includes(-1) || values.length % 4 === 1) return undefined;
  const bits = values.map((value) => value.toString(2).padStart(6, "0")).join("");
  return Uint8Array.from(bits.match(/.{8}/g) ?? [], (byte) => Number.parseInt(byte, 2));
}

test("encoded bytes are padded and decode to the original, with or without their padding", () => {
  fc.assert(
    fc.property(fc.uint8Array({ maxLength: 64 }), fc.nat(3), (whole, offset) => {
      const bytes = whole.subarray(offset);
      const text = encodeBase64(bytes);
      expect(text).toBe(btoa(String.fromCharCode(...bytes)));
      expect(decodeBase64(text)).toEqual(bytes);
      expect(decodeBase64(text.replaceAll("=", ""))).toEqual(bytes);
    }),
  );
});

test("any string is accepted, rejected and decoded exactly as by the reference decoder", () => {
  const character = fc.oneof(
    { weight: 12, arbitrary: fc.constantFrom(...ALPHABET) },
    { weight: 1, arbitrary: fc.constantFrom(..."=-_ \n\0\u00e9\u0141\u{1f600}") },
  );
  const digits = fc.string({ unit: character, maxLength: 12 });
  fc.assert(
    fc.property(digits, fc.nat(3), (start, padding) => {
      const text = start + "=".repeat(padding);
      expect(decodeBase64(text)).toEqual(referenceDecode(text));
    }),
    { numRuns: 5_000 },
  );
});

test.each(["a", "ab=c", "a===", "====", "ab\u00e9d", "ab d", "ab-_", "abcd\n", "\u{1f600}"])(
  "%j is rejected as base64",
  (text) => {
    expect(decodeBase64(text)).toBeUndefined();
  },
);
