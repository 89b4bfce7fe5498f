/** Tests the failure rate. */
import { expect, test } from "vitest";
import { failureRateOf } from "./failure-rate.ts";

test.each([
  [0, 0, "0%"],
  [1, 999, "<1%"],
  [1, 3, "25%"],
  [2, 0, "100%"],
])(
  "%d failures and %d acknowledgements per second give a failure rate of %s",
  (failedPerSecond, deletedPerSecond, text) => {
    const receivedPerSecond = failedPerSecond + deletedPerSecond;
    expect(failureRateOf({ failedPerSecond, deletedPerSecond, receivedPerSecond })).toBe(text);
  },
);

test("a queue that dead-letters every message has a failure rate of 100%", () => {
  expect(failureRateOf({ failedPerSecond: 2, deletedPerSecond: 2, receivedPerSecond: 2 })).toBe(
    "100%",
  );
});
