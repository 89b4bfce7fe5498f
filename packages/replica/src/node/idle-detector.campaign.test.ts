/** Tests which work keeps a node from sleeping until its next deadline. */

import { expect, test } from "vitest";
import { failure } from "../api/engine-request.ts";
import { SLEEP_MS_MAX, TICK_EVERY_MS } from "../clock/tick-intervals.ts";
import { IdleDetector, type IdleDetectorDeps } from "./idle-detector.ts";

function startedDetector(changes: Partial<IdleDetectorDeps> = {}): IdleDetector {
  const detector = new IdleDetector({
    diskChanges: () => 0,
    isWaiting: () => false,
    needsTicks: () => false,
    nextDeadlineMs: () => Number.POSITIVE_INFINITY,
    nextTickMs: () => Number.POSITIVE_INFINITY,
    maySkipTicksFor: () => true,
    replicas: () => [],
    ...changes,
  });
  expect(detector.sleepMs(0)).toBe(TICK_EVERY_MS);
  return detector;
}

test("after ordinary work, a node sleeps until its next deadline", () => {
  const detector = startedDetector({ nextDeadlineMs: () => 1_040 });
  detector.recordActivity();
  expect(detector.sleepMs(1_000)).toBe(40);
});

test("background writes keep a node ticking", () => {
  let changes = 0;
  const detector = startedDetector({ diskChanges: () => changes, maySkipTicksFor: () => false });
  changes += 1;
  expect([detector.sleepMs(1_100), detector.sleepMs(2_000)]).toEqual([TICK_EVERY_MS, SLEEP_MS_MAX]);
});

test("a call that waits for its retry keeps a node ticking", () => {
  expect(startedDetector({ isWaiting: () => true }).sleepMs(3_000)).toBe(TICK_EVERY_MS);
});

test("a large frame in flight keeps a node ticking while requests arrive", () => {
  const detector = startedDetector({ needsTicks: () => true });
  detector.recordFrame("request");
  expect([detector.sleepMs(1_000), detector.sleepMs(2_000)]).toEqual([TICK_EVERY_MS, SLEEP_MS_MAX]);
});

test("a snapshot frame and a failed call each keep a node ticking for a while", () => {
  const detector = startedDetector();
  detector.recordFrame("snapshot");
  expect([detector.sleepMs(1_000), detector.sleepMs(2_000)]).toEqual([TICK_EVERY_MS, SLEEP_MS_MAX]);
  detector.recordReply(failure("UNAVAILABLE", "retry"));
  expect([detector.sleepMs(3_000), detector.sleepMs(4_000)]).toEqual([TICK_EVERY_MS, SLEEP_MS_MAX]);
});
