/** Tests the conversion of `Retry-After`. */
import { expect, test } from "vitest";
import { retryAfterMs } from "./http-application.ts";

test.each([
  ["120", 120_000],
  ["0", 1_000],
  ["", 5_000],
  ["-1", 5_000],
  ["99999999999", 30 * 86_400_000],
  ["Thu, 01 Jan 1970 00:01:00 GMT", 50_000],
  ["Thu, 01 Jan 1970 00:00:00 GMT", 1_000],
])("Retry-After %j postpones a job by %d ms", (header, ms) => {
  expect(retryAfterMs(header, 10_000)).toBe(ms);
});
