/** Tests the diagnosis and ranking of stalled backlogs, and the cost of scanning for them. */
import { expect, test } from "vitest";
import {
  type Backlog,
  describeBacklogLimit,
  diagnoseBacklog,
  rankBacklogs,
  scanBacklogs,
  scanStalledParents,
} from "./backlog.ts";

function backlog(queue: string, changes: Partial<Backlog> = {}): Backlog {
  const idle = { inFlight: 0, receivedPerSecond: 0, receivesWaiting: 0, isPaused: false };
  return { queue, available: 5, oldestMs: 60_000, ...idle, ...changes };
}

test.each([
  ["an old backlog without receives", backlog("a"), "unconsumed"],
  ["a young backlog", backlog("a", { oldestMs: 59_999 }), undefined],
  ["a queue with only delayed messages", backlog("a", { available: 0 }), undefined],
  ["a standard queue with a slow consumer", backlog("a", { inFlight: 1 }), undefined],
  ["a paused queue", backlog("a", { isPaused: true, oldestMs: 1n }), "paused"],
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
  [
    "a FIFO queue that has not reached its limit",
    backlog("a.fifo", { inFlight: 1, limitedBy: "" }),
    "blocked",
  ],
])("%s has the expected diagnosis", (_, stats, problem) => {
  expect(diagnoseBacklog(stats)).toBe(problem);
});

test.each([
  ["rate", "its rate limit"],
  ["in_flight", "its concurrency limit"],
  ["group", "the limit or hold of a message group"],
  ["from a later release", "a limit"],
])("the limit %j is described as %j", (limitedBy, text) => {
  expect(describeBacklogLimit({ limitedBy })).toBe(text);
});

test("backlogs are ranked by urgency and then by size, and each queue appears once", () => {
  const ranked = rankBacklogs([
    backlog("paused", { isPaused: true, available: 900 }),
    backlog("small"),
    backlog("drained"),
    backlog("large", { available: 557 }),
    backlog("held.fifo", { inFlight: 1 }),
    backlog("drained", { available: 0 }),
  ]);
  expect(ranked.map(({ queue }) => queue)).toEqual(["held.fifo", "large", "small", "paused"]);
});

test.each([
  [0, 1],
  [999, 1],
  [2_500, 3],
])("a scan finds %i old backlogs among 100,000 queues with %i requests", async (old, requests) => {
  const all = Array.from({ length: 100_000 }, (_, at) =>
    backlog(`q${at}`, { oldestMs: at < old ? 90_000 : 1_000 }),
  );
  const counts: number[] = [];
  const pages = scanBacklogs(async ({ offset, limit }) => all.slice(offset, offset + limit));
  for await (const { backlogs } of pages) counts.push(backlogs.length);
  expect(counts).toHaveLength(requests);
  expect(counts.reduce((sum, count) => sum + count)).toBe(old);
});

test.each([
  [0, 0, 0],
  [2, 1, 2],
  [3, 1, 3],
])(
  "a scan for %i stalled parents finds %i queues with %i requests",
  async (total, queues, requests) => {
    const all = Array.from({ length: 100_000 }, (_, at) => ({
      delayed: at < 2_500 ? 2 : 0,
      stalledParents: at === 1_500 ? 2 : 0,
    }));
    const offsets: number[] = [];
    const found = await scanStalledParents(total, async ({ offset, limit }) => {
      offsets.push(offset);
      return all.slice(offset, offset + limit);
    });
    expect([found.length, offsets.length]).toEqual([queues, requests]);
  },
);
