/** Tests which refused calls a node reports, and for how long. */
import { type ErrorCode, KQueueyError } from "@kqueuey/contract";
import { expect, test, vi } from "vitest";
import { RecentRefusals, reportRefusalsTo } from "./recent-refusals.ts";

test.each<[ErrorCode, string, number]>([
  ["STORAGE_FULL", "the disk is full", 1],
  ["LIMIT_REACHED", "a node has no memory left", 1],
  ["THROTTLED", "a node's memory is almost full", 1],
  ["QUEUE_FULL", "queue memory has reached its maximum", 0],
  ["UNAVAILABLE", "no leader", 0],
])("%s (%s) is reported until it has not recurred for ten seconds", (code, message, shortages) => {
  let nowMs = 0;
  const refusals = new RecentRefusals(() => nowMs);
  const counts = () => [refusals.shortages().length, refusals.others().length];
  refusals.onRefusal(new KQueueyError(code, message), "orders");
  expect(counts()).toEqual([shortages, 0]);
  nowMs += 2_000;
  refusals.onRefusal(new KQueueyError(code, message), "orders");
  nowMs += 9_999;
  expect(counts()).toEqual([shortages, 1 - shortages]);
  nowMs += 1;
  expect(counts()).toEqual([0, 0]);
});

test("a caller's mistake is not a refusal", () => {
  const record = vi.fn();
  reportRefusalsTo(record)(new KQueueyError("REQUEST_TOO_LARGE", "the body is too large"));
  expect(record).not.toHaveBeenCalled();
});

test("the refusals of many queues take limited memory, and do not hide a shortage", () => {
  let nowMs = 0;
  const refusals = new RecentRefusals(() => nowMs);
  for (; nowMs < 3_000; nowMs++)
    refusals.onRefusal(new KQueueyError("THROTTLED", "rate limit"), `q${nowMs % 100}`);
  refusals.onRefusal(new KQueueyError("STORAGE_FULL", "the disk is full"), "orders");
  expect(refusals.others()).toHaveLength(20);
  expect(refusals.shortages()).toMatchObject([{ queues: "orders" }]);
});
