/** Tests which sequences of polls count as a stall. */
import { expect, test } from "vitest";
import type { PolledTarget } from "./batch-store.ts";
import { STALL_MS, StallDetector } from "./stall-detector.ts";

const TARGET: PolledTarget = { target: "queue q", nextId: "1", isAvailable: true, error: null };

test.each([
  ["the same next row", true, {}],
  ["an unavailable cluster", true, { error: "UNAVAILABLE: no leader" }],
  ["another next row", false, { nextId: "2" }],
  ["only blocked rows", false, { nextId: null }],
  ["a full queue", false, { error: "QUEUE_FULL: q" }],
])("a target with %s after 15 seconds is stalled: %s", (_, isStalled, change) => {
  let nowMs = 0;
  const detector = new StallDetector(() => nowMs);
  const isStalledAfterSweep = (atMs: number, targets: PolledTarget[]): boolean => {
    nowMs = atMs;
    detector.pollSucceeded(targets, false);
    detector.pollSucceeded([], true);
    return detector.reason !== undefined;
  };
  expect(isStalledAfterSweep(0, [TARGET])).toBe(false);
  expect(isStalledAfterSweep(STALL_MS - 1, [TARGET])).toBe(false);
  expect(isStalledAfterSweep(STALL_MS, [{ ...TARGET, ...change }])).toBe(isStalled);
  expect(isStalledAfterSweep(STALL_MS, [])).toBe(false);
});

test("a poll that hangs is a stall, and a long pause between polls is not", () => {
  let nowMs = 0;
  const detector = new StallDetector(() => nowMs);
  detector.pollStarted();
  nowMs += STALL_MS;
  expect(detector.reason).toContain("has not responded");
  detector.pollSucceeded([], true);
  nowMs += STALL_MS;
  expect(detector.reason).toBeUndefined();
});
