/** Tests the per-key rate limits. */
import { expect, test } from "vitest";
import { checkLimits, type KeyLimits, RateLimiter } from "./rate-limiter.ts";

test("a key is limited to its calls and bytes per second, with a burst of one second's worth", () => {
  let nowMs = 0;
  const throttle = new RateLimiter(() => nowMs);
  const limits = { callsPerSecond: 10, bytesPerSecond: 1_000 };
  const take = (bytes = 0, id = "shop"): boolean => throttle.take(id, limits, bytes) === undefined;
  expect(Array.from({ length: 12 }, () => take())).toEqual([
    ...Array.from({ length: 10 }, () => true),
    false,
    false,
  ]);
  expect(take(0, "other")).toBe(true);
  nowMs += 1_000;
  expect([take(3_000), take()]).toEqual([true, false]);
  expect(throttle.take("shop", limits, 0)).toMatchObject({
    code: "THROTTLED",
    retryable: true,
    details: { retryAfterMs: 2_001 },
  });
  nowMs += 2_001;
  expect(take()).toBe(true);
  let taken = 0;
  for (const endMs = nowMs + 10_000; nowMs < endMs; nowMs += 10) if (take()) taken += 1;
  expect(taken).toBeGreaterThanOrEqual(99);
  expect(taken).toBeLessThanOrEqual(111);
});

test("a key that is recreated with a byte limit is not charged for earlier unlimited use", () => {
  const throttle = new RateLimiter(() => 0);
  const take = (limits: KeyLimits, bytes: number): boolean =>
    throttle.take("shop", limits, bytes) === undefined;
  expect(take({ bytesPerSecond: 1_000 }, 1)).toBe(true);
  expect(take({ callsPerSecond: 10 }, 1_000_000)).toBe(true);
  expect(take({ bytesPerSecond: 1_000 }, 1)).toBe(true);
});

test("a key limit must be a positive integer", () => {
  expect(() => checkLimits({})).not.toThrow();
  expect(() => checkLimits({ callsPerSecond: 0 })).toThrow("callsPerSecond is 0; it must be");
  expect(() => checkLimits({ bytesPerSecond: 1.5 })).toThrow("bytesPerSecond is 1.5; it must be");
});
