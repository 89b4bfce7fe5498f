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
    expect(failureRateOf({ failedPerSecond, deletedPerSecond })).toBe(text);
  },
);
