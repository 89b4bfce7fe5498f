/** Tests the operating system's random source. */
import { expect, test } from "vitest";
import { nodeRandom, randomBytes } from "./random.ts";

test("random numbers cover the 32-bit range across buffer refills", () => {
  const drawn = Array.from({ length: 5_000 }, () => nodeRandom.nextU32());
  expect(new Set(drawn).size).toBeGreaterThan(4_990);
  expect(drawn.every((value) => Number.isInteger(value) && value >= 0 && value < 2 ** 32)).toBe(
    true,
  );
  expect(Math.max(...drawn)).toBeGreaterThan(2 ** 31);
});

test("randomBytes returns a buffer that is not shared", () => {
  const bytes = randomBytes(32);
  expect(bytes).toHaveLength(32);
  expect(bytes.buffer.byteLength).toBe(32);
  expect(randomBytes(32)).not.toEqual(bytes);
});
