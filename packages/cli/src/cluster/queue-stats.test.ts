/** Tests how the command line shows the counts of dead letters in the statistics. */
import { expect, test } from "vitest";
import { formatDeadLetterCounts, type QueueRow } from "../render/dead-letters.ts";
import { withDeadLetterCounts } from "./queue-stats.ts";

const EMPTY: QueueRow = {
  name: "failed",
  isPaused: false,
  deadLetterQueue: undefined,
  available: 0,
  inFlight: 0,
  delayed: 0,
  oldestMs: 0,
  sentPerSecond: 0,
  receivedPerSecond: 0,
  deletedPerSecond: 0,
  receivesWaiting: 0,
};

test("a count of dead letters is unknown, and not 0, if the caller may not see their store", () => {
  const shown = (deadLetterQueue: string, stores: readonly QueueRow[]): string => {
    const row: QueueRow = { ...EMPTY, name: "q", deadLetterQueue, hasUnknownDeadLetters: true };
    return formatDeadLetterCounts(withDeadLetterCounts([row], stores)[0]?.deadLetterCounts);
  };
  expect(shown("failed", [])).toBe("unknown in failed");
  expect(shown("failed", [EMPTY])).toBe("0 in failed");
  expect(shown("q.dead", [])).toBe("0");
});
