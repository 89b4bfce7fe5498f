/** Tests for how long a follower counts as catching up by snapshot. */
import { logIndex, monotonic, nodeId } from "@kqueuey/base";
import { expect, test } from "vitest";
import { CATCH_UP_IDLE_MS, CatchUpTracker } from "./catch-up-tracker.ts";

const FOLLOWER = nodeId(2);

/** Starts a transfer at time 0, and returns the function that updates the tracker. */
function transferring() {
  const tracker = new CatchUpTracker();
  tracker.recordProgress(FOLLOWER, monotonic(0));
  return (match: number, applied: number, atMs: number) =>
    tracker.update([{ id: FOLLOWER, match: logIndex(match) }], logIndex(applied), monotonic(atMs));
}

test("the log is needed for as long as the follower replays it, however long that takes", () => {
  const update = transferring();
  for (let step = 1; step <= 10; step++)
    expect(update(step, 100, step * (CATCH_UP_IDLE_MS - 1))).toBe(step + 1);
});

test("a follower that makes no progress stops counting", () => {
  const update = transferring();
  expect(update(0, 100, CATCH_UP_IDLE_MS - 1)).toBe(1);
  expect(update(0, 100, CATCH_UP_IDLE_MS)).toBeUndefined();
});

test("under load, a follower has caught up when it has what the leader had at the last update", () => {
  const update = transferring();
  expect(update(50, 100, 200)).toBe(51);
  expect(update(100, 110, 400)).toBeUndefined();
  expect(update(100, 120, 600)).toBeUndefined();
});
