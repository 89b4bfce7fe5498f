/** Tests which refused calls a node reports, and for how long. */
import { type ErrorCode, type ErrorDetails, KQueueyError } from "@kqueuey/contract";
import { expect, test, vi } from "vitest";
import { RecentRefusals, reportRefusalsTo } from "./recent-refusals.ts";

test.each<[ErrorCode, ErrorDetails, number]>([
  ["STORAGE_FULL", {}, 1],
  ["LIMIT_REACHED", { resource: "memory" }, 1],
  ["THROTTLED", { reason: "backlog-full", resource: "memory" }, 1],
  ["THROTTLED", { reason: "backlog-full" }, 0],
  ["QUEUE_FULL", {}, 0],
  ["UNAVAILABLE", {}, 0],
])("%s (%j) is reported until it has not recurred for ten seconds", (code, details, shortages) => {
  let nowMs = 0;
  const refusals = new RecentRefusals(() => nowMs);
  const counts = () => [refusals.shortages().length, refusals.others().length];
  refusals.onRefusal(new KQueueyError(code, "refused", { details }), "orders");
  expect(counts()).toEqual([shortages, 0]);
  nowMs += 2_000;
  refusals.onRefusal(new KQueueyError(code, "refused", { details }), "orders");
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
