/** Tests the text form of rates. The tests of the command line's options cover durations and sizes. */
import { expect, test } from "vitest";
import { formatRateText, parseRateText } from "./quantities.ts";

test.each([
  ["10/s", 10, 1_000],
  ["600/m", 600, 60_000],
  ["1/30s", 1, 30_000],
  ["5/100ms", 5, 100],
  ["100000/s", 100_000, 1_000],
  ["7/ms", 7, 1],
  ["1000/d", 1_000, 86_400_000],
])("the rate %s is parsed, and formatted as the same text", (text, count, perMs) => {
  expect(parseRateText(text)).toEqual({ ok: true, value: { count, perMs } });
  expect(formatRateText({ count, perMs })).toBe(text);
});

test("a rate can state its unit, and a rate in costs has higher limits", () => {
  const value = { count: 150_000_000, perMs: 60_000, unit: "cost" };
  expect(formatRateText(value)).toBe("150000000cost/m");
  for (const text of ["150000000cost/m", "150000000 cost / min"])
    expect(parseRateText(text)).toEqual({ ok: true, value });
  expect(parseRateText("10deliveries/s")).toMatchObject({ value: { unit: "deliveries" } });
  for (const text of ["150000000deliveries/m", "100000001cost/s", "10tokens/s"])
    expect(parseRateText(text).ok).toBe(false);
});

test.each(["10", "0/s", "0.5/s", "10/", "/s", "10/0", "10/0s", "10/5", "10/week", "-1/s", ""])(
  "%j is not a rate",
  (text) => {
    expect(parseRateText(text).ok).toBe(false);
  },
);

test.each(["100001/s", "101/ms", "1000001/h", "1/32d"])(
  "%s exceeds the limits of a rate",
  (text) => {
    expect(parseRateText(text)).toMatchObject({ reason: expect.stringContaining("at most") });
  },
);
