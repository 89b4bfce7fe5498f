/** Tests which losses of jobs need attention. */
import { expect, test } from "vitest";
import { totalOf } from "../inspect/queue-stats.ts";
import { diagnoseQueue } from "./queue-diagnosis.ts";

const IDLE = { ...totalOf([]), queue: "q" };
const DELETING = { expired: 3, lastExpiredAgoMs: 899_999 };
const LIMITED = { available: 5, oldestMs: 90_000, workers: 1, limitedBy: "rate" } as const;

test.each([
  ["a recent deletion", DELETING, "retention"],
  ["a deletion 15 minutes ago", { ...DELETING, lastExpiredAgoMs: 900_000 }, undefined],
  ["a deletion behind a rate limit", { ...DELETING, ...LIMITED }, "retention"],
  ["a deletion in a paused queue", { ...DELETING, isPaused: true }, "retention"],
  ["a deletion in the audit queue", { ...DELETING, isAuditQueue: true as const }, undefined],
  ["a deletion of dead letters", { ...DELETING, queue: "q.dead" }, undefined],
  ["a deletion in a named dead-letter queue", { ...DELETING, isDeadLetterQueue: true }, undefined],
  ["nine tenths of the maximum", { maxMessages: 100, delayed: 89, inFlight: 1 }, "full"],
  ["less than nine tenths of the maximum", { maxMessages: 100, delayed: 89 }, undefined],
  ["a full queue behind a rate limit", { ...LIMITED, maxMessages: 5 }, "full"],
])("%s has the expected diagnosis, and is never normal operation", (_, changes, kind) => {
  const [diagnosis] = diagnoseQueue({ ...IDLE, ...changes });
  expect([diagnosis?.kind, diagnosis?.isExpected]).toEqual([kind, undefined]);
});
