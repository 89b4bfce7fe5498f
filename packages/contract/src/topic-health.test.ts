/** Tests which states of topics and subscriptions count as problems. */
import { expect, test } from "vitest";
import { diagnoseSubscription, diagnoseTopic } from "./topic-health.ts";

const CLOCK = { nowMs: 10_000_000, formatDuration: (ms: number) => `${ms} ms` };
const IDLE = { backlog: 0, oldestAgeMs: 0, dropped: 0 };

test.each([
  [{}, []],
  [{ backlog: 5, oldestAgeMs: 59_999 }, []],
  [
    { backlog: 5_000n, oldestAgeMs: 60_000n },
    ["topic t has 5,000 copies waiting, the oldest for 60000 ms"],
  ],
  [{ dropped: 1, lastDroppedAtMs: 6_400_000 }, []],
  [
    { dropped: 1n, lastDroppedAtMs: 6_400_001n },
    ["topic t has dropped 1 copy, most recently 3599999 ms ago"],
  ],
])("a topic with the counts %o has the problems %j", (counts, expected) => {
  const problems = diagnoseTopic({ name: "t", counts: { ...IDLE, ...counts } }, CLOCK);
  expect(problems.map(({ summary }) => summary)).toEqual(expected);
});

test.each([
  [{ state: "full" }, []],
  [{ state: "missing", isDraining: true }, []],
  [{ state: "missing" }, ["queue q does not exist, so its copies from topic t are dropped"]],
  [
    { state: "forbidden", deadLetterQueue: "d" },
    ["queue q forbids delivery, so its copies from topic t go to d"],
  ],
])("an idle subscription with %j has the problems %j", (status, expected) => {
  const subscription = { topic: "t", queue: "q", isDraining: false, counts: IDLE, ...status };
  expect(diagnoseSubscription(subscription, CLOCK).map(({ summary }) => summary)).toEqual(expected);
});
