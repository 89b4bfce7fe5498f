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

/** Returns a limiter whose key has used up both of its limits with a send. */
function exhausted() {
  const clock = { nowMs: 0 };
  const limiter = new RateLimiter(() => clock.nowMs);
  const take = (call: "send" | "extend" | "complete", bytes = 0): boolean =>
    limiter.take("shop", { callsPerSecond: 1, bytesPerSecond: 100 }, bytes, call) === undefined;
  expect([take("send", 100), take("send")]).toEqual([true, false]);
  /** Renews each lease in a call of its own, and returns how many calls were admitted. */
  const renew = (leases: readonly string[]): number =>
    leases.filter((lease) => {
      const isAdmitted = take("extend", 256);
      if (isAdmitted) limiter.credit("shop", [lease]);
      return isAdmitted;
    }).length;
  return { clock, take, renew };
}

const LEASES = Array.from({ length: 2_000 }, (_, at) => `lease ${at}`);

test("a key at its limits keeps renewing leases that another node has granted, and builds up no debt", () => {
  const { clock, take, renew } = exhausted();
  for (; clock.nowMs < 300_000; clock.nowMs += 3_000) expect(renew(LEASES)).toBe(LEASES.length);
  expect(take("send")).toBe(true);
});

test("renewing one lease in a loop is throttled, and the allowance recovers for other leases", () => {
  const { clock, renew } = exhausted();
  expect(renew(LEASES.map(() => "one"))).toBe(1_001);
  clock.nowMs += 100;
  expect(renew(LEASES)).toBe(LEASES.length);
});

test("texts beyond the byte limit use up the lease allowance", () => {
  const { take } = exhausted();
  expect([take("extend", 3_000_000), take("extend")]).toEqual([true, false]);
});

test("results take precedence over sends, but count against the byte limit", () => {
  const { clock, take } = exhausted();
  expect([take("complete", 150), take("complete", 1)]).toEqual([true, false]);
  clock.nowMs += 1_000;
  expect([take("send"), take("complete", 1)]).toEqual([false, true]);
});

test("a key limit must be a positive integer", () => {
  expect(() => checkLimits({})).not.toThrow();
  expect(() => checkLimits({ callsPerSecond: 0 })).toThrow("callsPerSecond is 0; it must be");
  expect(() => checkLimits({ bytesPerSecond: 1.5 })).toThrow("bytesPerSecond is 1.5; it must be");
});

test("a key stays throttled however many other keys call", () => {
  let nowMs = 0;
  const throttle = new RateLimiter(() => nowMs);
  const limits = { bytesPerSecond: 1_000 };
  expect(throttle.take("shop", limits, 100_000)).toBeUndefined();
  for (; nowMs < 30_000; nowMs++) throttle.take(`key-${nowMs}`, limits, 1);
  expect(throttle.take("shop", limits, 1)).toMatchObject({ details: { retryAfterMs: 69_001 } });
});
