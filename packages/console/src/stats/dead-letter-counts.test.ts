/** Tests how the counts of dead letters in statistics are shown. */
import { create } from "@bufbuild/protobuf";
import { QueueStatsSchema } from "@kqueuey/contract";
import { expect, test } from "vitest";
import { formatBound, ownDeadLettersOf, storedDeadLettersOf, sumOf } from "./dead-letter-counts.ts";

/** Formats the sum of the dead letters of queues, each of which is given as its count and whether that is exact. */
function shown(...queues: readonly (readonly [number, boolean])[]): string {
  const stats = queues.map(([deadLetters, hasExactDeadLetters]) =>
    create(QueueStatsSchema, { deadLetterQueue: "failed", deadLetters, hasExactDeadLetters }),
  );
  return formatBound(sumOf(stats.map(ownDeadLettersOf)), String);
}

test("a count that is not exact is shown as a bound or as unknown, and never as zero", () => {
  expect([shown([0, true]), shown([3, true]), shown([3, false]), shown([0, false])]).toEqual([
    "0",
    "3",
    "≤ 3",
    "unknown",
  ]);
});

test("a sum of dead letters is unknown if one of its counts is", () => {
  expect(shown([2, true], [3, false])).toBe("≤ 5");
  expect(shown([2, true], [0, false])).toBe("unknown");
});

test("without a count from the leader, the stored dead letters are unknown unless the queue is empty", () => {
  const storedIn = (available: number): string =>
    formatBound(storedDeadLettersOf(create(QueueStatsSchema, { available })), String);
  expect([storedIn(2), storedIn(0)]).toEqual(["unknown", "0"]);
});
