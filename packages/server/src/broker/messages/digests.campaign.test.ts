/** Compares the fast digests with those of `node:crypto`. */
import { createHash, createHmac } from "node:crypto";
import { expect, test } from "vitest";
import { createMac, createTextMac, digestOf } from "./digests.ts";

test("digestOf and createMac match Node's SHA-256 and HMAC", () => {
  for (let i = 0; i < 100; i++) {
    const text = `orders ü ${i}`;
    const whole = createHash("sha256").update(text).digest();
    expect(digestOf(text, 16)).toEqual(new Uint8Array(whole.subarray(0, 16)));
    const secret = createHash("sha512")
      .update(text)
      .digest()
      .subarray(0, i % 65);
    const mac = createHmac("sha256", secret).update(text).digest();
    expect(createMac(secret, 32)(Buffer.from(text))).toEqual(new Uint8Array(mac));
  }
});

test("createTextMac matches Node's HMAC for successive texts of equal and different lengths", () => {
  const secret = createHash("sha256").update("secret").digest();
  const mac = createTextMac(secret);
  for (const text of ["", "ab", "cd", "ü", "üü", "x".repeat(200), "a"]) {
    expect(mac(text)).toBe(createHmac("sha256", secret).update(text).digest("hex"));
  }
});
