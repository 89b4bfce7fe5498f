/** Tests the overview's lists of queues that need attention. */
import { create, type MessageInitShape } from "@bufbuild/protobuf";
import { QueueStatsSchema } from "@kqueuey/contract";
import { expect, test } from "vitest";
import { attentionOf } from "./attention.ts";

function statsOf(...rows: MessageInitShape<typeof QueueStatsSchema>[]) {
  return rows.map((row) => create(QueueStatsSchema, row));
}

test("dead letters are listed under their queue, and never as a backlog or as a queue without workers", () => {
  const lists = attentionOf({
    oldest: statsOf(
      { queue: "shared-dead", available: 9 },
      { queue: "invoices-dead", available: 3 },
      { queue: "forgotten", available: 2 },
      { queue: "paused", available: 2, isPaused: true },
      {
        queue: "busy",
        available: 2,
        workers: 1,
        inFlight: 1,
        receivedPerSecond: 1,
        oldestMs: 90_000n,
      },
      { queue: "flowing", available: 2, inFlight: 5, workers: 1, oldestMs: 40n },
      { queue: "later", delayed: 2 },
    ),
    failing: statsOf(
      { queue: "invoices", deadLetterQueue: "invoices-dead", recentFailures: 3 },
      { queue: "idle" },
    ),
    managed: statsOf({ queue: "mail.dead.fifo", available: 4 }, { queue: "idle.dead" }),
    backlogs: { urgent: [], omitted: 0, deadLetterQueues: new Set(["shared-dead"]) },
  });
  const names = (rows: readonly { queue: string }[]) => rows.map(({ queue }) => queue);
  expect(names(lists.failures)).toEqual(["invoices"]);
  // The overview reads only some queues, so `invoices` may not be the only source of `invoices-dead`.
  expect(names(lists.deadLetters)).toEqual(["shared-dead", "mail.fifo", "invoices-dead"]);
  expect(names(lists.oldest)).toEqual(["busy", "forgotten", "paused"]);
  expect(names(lists.withoutWorkers)).toEqual(["forgotten"]);
  expect(names(lists.suspects)).toEqual(["invoices", "busy"]);
});

test("a full queue is diagnosed although its messages are young, and an isolated failure is not listed", () => {
  const lists = attentionOf({
    oldest: statsOf({ queue: "capped", available: 19, inFlight: 1, workers: 1, maxMessages: 20 }),
    failing: statsOf(
      { queue: "large", recentFailures: 10, recentDeliveries: 5_000 },
      { queue: "healthy", recentFailures: 1, recentDeliveries: 217 },
      { queue: "small", recentFailures: 1, recentDeliveries: 20 },
    ),
    managed: [],
    backlogs: { urgent: [], omitted: 0, deadLetterQueues: new Set() },
  });
  expect(lists.failures.map(({ queue }) => queue)).toEqual(["large", "small"]);
  expect(lists.suspects.map(({ queue }) => queue)).toEqual(["large", "capped"]);
});

test("the retention of a named dead-letter queue is not a loss of jobs", () => {
  const expiring = { expired: 3n, lastExpiredAgoMs: 1_000n };
  const { suspects, deadLetterQueues } = attentionOf({
    oldest: statsOf(
      { queue: "orders", deadLetterQueue: "failed", ...expiring },
      { queue: "failed", ...expiring },
    ),
    failing: [],
    managed: [],
    backlogs: { urgent: [], omitted: 0, deadLetterQueues: new Set() },
  });
  expect(suspects.map(({ queue }) => queue)).toEqual(["orders"]);
  expect(deadLetterQueues).toContain("failed");
});

test("a queue with a stalled parent is a suspect, although it has no old message", () => {
  const { suspects } = attentionOf({
    oldest: statsOf({ queue: "later", delayed: 2 }),
    failing: [],
    managed: [],
    stalled: statsOf({ queue: "assemble", delayed: 1, stalledParents: 1 }),
    backlogs: { urgent: [], omitted: 0, deadLetterQueues: new Set() },
  });
  expect(suspects.map(({ queue }) => queue)).toEqual(["assemble"]);
});
