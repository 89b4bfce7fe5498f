/** Tests which work keeps a node from becoming idle. */

import { expect, test } from "vitest";
import { SLEEP_MS_MAX, TICK_EVERY_MS } from "../clock/tick-intervals.ts";
import { IdleDetector } from "./idle-detector.ts";

test("background writes and waiting calls keep a node ticking", () => {
  const node = { diskChanges: 0, isWaiting: false };
  const detector = new IdleDetector({
    diskChanges: () => node.diskChanges,
    isWaiting: () => node.isWaiting,
    maySkipTicksFor: () => false,
    hasPartitionPolls: () => false,
    replicas: () => [],
  });
  expect([detector.sleepMs(0), detector.sleepMs(1_000)]).toEqual([TICK_EVERY_MS, SLEEP_MS_MAX]);
  node.diskChanges += 1;
  expect([detector.sleepMs(1_100), detector.sleepMs(2_000)]).toEqual([TICK_EVERY_MS, SLEEP_MS_MAX]);
  node.isWaiting = true;
  expect(detector.sleepMs(3_000)).toBe(TICK_EVERY_MS);
});
