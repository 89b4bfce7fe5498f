/** Tests what the statistics of a queue say about its backlog. */
import { expect, test } from "vitest";
import { totalOf } from "../inspect/queue-stats.ts";
import type { QueueStats } from "../inspect-api.ts";
import { diagnoseBacklog } from "./backlog.ts";

function backlog(queue: string, changes: Partial<QueueStats> = {}): QueueStats {
  return { ...totalOf([]), queue, available: 5, oldestMs: 60_000, ...changes };
}

test.each([
  ["an old backlog without receives", backlog("a"), "unconsumed"],
  ["a young backlog", backlog("a", { oldestMs: 59_999 }), undefined],
  ["a queue with only delayed messages", backlog("a", { available: 0 }), undefined],
  ["a standard queue with a slow consumer", backlog("a", { inFlight: 1 }), undefined],
  ["a paused queue", backlog("a", { isPaused: true, oldestMs: 1 }), "paused"],
  ["a FIFO queue without receives", backlog("a.fifo"), "unconsumed"],
  ["a FIFO queue whose only group is held", backlog("a.fifo", { inFlight: 1 }), "blocked"],
  [
    "a FIFO queue whose other groups flow",
    backlog("a.fifo", { receivedPerSecond: 9, receivesWaiting: 2 }),
    "blocked",
  ],
  ["a FIFO queue with busy consumers", backlog("a.fifo", { receivedPerSecond: 9 }), undefined],
  [
    "a rate-limited FIFO queue with waiting receives",
    backlog("a.fifo", { receivesWaiting: 2, limitedBy: "rate" }),
    "limited",
  ],
  [
    "a FIFO queue at its concurrency limit",
    backlog("a.fifo", { inFlight: 1, limitedBy: "in_flight" }),
    "limited",
  ],
  [
    "a slow rate limit with short polls",
    backlog("a", { workers: 1, limitedBy: "rate" }),
    "limited",
  ],
  ["a limited queue without workers", backlog("a", { limitedBy: "rate" }), "unconsumed"],
  ["a FIFO queue that has not reached its limit", backlog("a.fifo", { inFlight: 1 }), "blocked"],
])("%s has the expected diagnosis", (_, stats, problem) => {
  expect(diagnoseBacklog(stats)).toBe(problem);
});
