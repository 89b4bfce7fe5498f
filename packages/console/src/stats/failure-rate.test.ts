/** Tests the failure rate. */
import { expect, test } from "vitest";
import { failedPercentOf, failureSeverityOf, formatFailureRate } from "./failure-rate.ts";

test.each([
  [0, 0, "0%"],
  [1, 999, "<1%"],
  [1, 3, "25%"],
  [2, 0, "100%"],
])(
  "%d failures and %d acknowledgements per second give a failure rate of %s",
  (failedPerSecond, deletedPerSecond, text) => {
    const receivedPerSecond = failedPerSecond + deletedPerSecond;
    expect(
      formatFailureRate(failedPercentOf({ failedPerSecond, deletedPerSecond, receivedPerSecond })),
    ).toBe(text);
  },
);

test("a queue that dead-letters every message has a failure rate of 100%", () => {
  expect(
    formatFailureRate(
      failedPercentOf({ failedPerSecond: 2, deletedPerSecond: 2, receivedPerSecond: 2 }),
    ),
  ).toBe("100%");
});

test("a failure rate is a warning from 5% and critical from 50%", () => {
  const severities = [4, 5, 49, 50].map(failureSeverityOf);
  expect(severities).toEqual([undefined, "warning", "warning", "critical"]);
});
