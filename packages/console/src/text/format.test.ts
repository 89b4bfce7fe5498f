/** Tests the formatting of numbers, durations and server messages. */
import { expect, test } from "vitest";
import { bytes, duration, exactDuration, plural, rate, sentence, shortCount } from "./format.ts";

test("a duration is formatted in its two largest units", () => {
  expect([0, 900, 12_000, 192_000, 7_200_000, 187_200_000].map(duration)).toEqual([
    "0 s",
    "0 s",
    "12 s",
    "3 min 12 s",
    "2 h",
    "2 d 4 h",
  ]);
});

test("a configured duration is formatted exactly", () => {
  expect([0, 1, 500, 90_500, 345_600_000, 4_294_967_295].map(exactDuration)).toEqual([
    "0 s",
    "1 ms",
    "500 ms",
    "1 min 30 s 500 ms",
    "4 d",
    "49 d 17 h 2 min 47 s 295 ms",
  ]);
});

test("small rates, counts and sizes keep more precision than large ones", () => {
  expect([0, 0.04, 1.26, 118.4, 12_300].map(rate)).toEqual(["0", "<0.1", "1.3", "118", "12.3K"]);
  expect([9_999, 1_234_567].map(shortCount)).toEqual(["9,999", "1.2M"]);
  expect([12, 1_536, 1_048_576].map(bytes)).toEqual(["12 B", "1.5 KiB", "1.0 MiB"]);
  expect([plural(1, "message"), plural(1_200, "message")]).toEqual(["1 message", "1,200 messages"]);
});

test("a server message is capitalised and ends with a full stop", () => {
  expect(["no node leads", "Try again."].map(sentence)).toEqual(["No node leads.", "Try again."]);
});
