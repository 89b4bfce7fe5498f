/** Tests the growth and the reset of the pauses between failed deliveries. */
import { expect, test } from "vitest";
import { RetryPauses } from "./retry-pauses.ts";

/** Returns the times of the attempts at a target that fails throughout a period. */
function attempts(pauses: RetryPauses, fromMs: number, untilMs: number): number[] {
  const times: number[] = [];
  for (let nowMs = fromMs; nowMs < untilMs; nowMs += 10) {
    pauses.prune(nowMs);
    if (!pauses.isPaused(1, nowMs)) times.push(nowMs - fromMs);
    pauses.record(1, nowMs);
  }
  return times;
}

test("the pause doubles up to half a second, and is short again after the target has recovered", () => {
  const pauses = new RetryPauses();
  expect(attempts(pauses, 0, 2_000)).toEqual([0, 50, 150, 350, 750, 1_250, 1_750]);
  expect(pauses.isPaused(2, 2_000)).toBe(false);
  expect(attempts(pauses, 5_000, 5_200)).toEqual([0, 50, 150]);
});
