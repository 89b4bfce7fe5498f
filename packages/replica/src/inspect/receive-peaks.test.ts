/** Tests the record of each queue's highest number of concurrent receives. */
import { queueId } from "@kqueuey/queue";
import { expect, test } from "vitest";
import { ReceivePeaks } from "./receive-peaks.ts";

const [A, B] = [queueId(1), queueId(2)];

test("a peak is reported for its own queue until the end of the next period", () => {
  const peaks = new ReceivePeaks();
  peaks.record(A, 5, 100_000);
  peaks.record(A, 2, 101_000);
  expect([peaks.of(A, 101_000), peaks.of(B, 101_000)]).toEqual([5, 0]);
  peaks.record(A, 3, 131_000);
  expect([159_999, 160_000, 190_000].map((nowMs) => peaks.of(A, nowMs))).toEqual([5, 3, 0]);
});

test("a peak is forgotten after a minute in which nothing was recorded or read", () => {
  const peaks = new ReceivePeaks();
  peaks.record(A, 5, 100_000);
  expect(peaks.of(A, 160_000)).toBe(0);
});
