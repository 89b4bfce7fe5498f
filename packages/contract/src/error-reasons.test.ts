/** Tests that errors are recognised by their reason, and by the messages of released servers, which send no reason. */
import { describe, expect, test } from "vitest";
import { httpError } from "./admin-routes.ts";
import { errorFromText, errorWithReason, hasReason } from "./error-reasons.ts";
import { KQueueyError } from "./errors.ts";

describe.each([
  [
    "deduplication-id-required",
    "INVALID_ARGUMENT",
    "The queue should either have ContentBasedDeduplication enabled or MessageDeduplicationId provided explicitly",
  ],
  [
    "deduplication-scope",
    "INVALID_ATTRIBUTE",
    'the FIFO queue q.fifo can have partitions only if it deduplicates within each message group: set attributes.fifo.deduplication_scope to "messageGroup" in the same call',
  ],
  [
    "deduplication-scope",
    "INVALID_ATTRIBUTE",
    "queue q.fifo deduplicates across all its message groups, which partitions cannot do: set its deduplication scope to messageGroup in the same call",
  ],
  ["partition-unavailable", "UNAVAILABLE", "partition 1-0, in group 2, is unavailable: no leader"],
  ["removal-pending", "UNAVAILABLE", "node 4 is being removed, but it still has replicas"],
  ["transfer-failed", "UNAVAILABLE", "node 2 did not become leader: it may be down"],
  ["transfer-failed", "UNAVAILABLE", "node 2 did not take over"],
] as const)("the reason %s", (reason, code, message) => {
  test("an error without a reason is recognised by its code and message", () => {
    expect(hasReason(new KQueueyError(code, message), reason)).toBe(true);
    expect(hasReason(new KQueueyError("INTERNAL", message), reason)).toBe(false);
    expect(hasReason(new KQueueyError(code, "another failure"), reason)).toBe(false);
  });

  test("a stated reason takes precedence over the message", () => {
    expect(hasReason(errorWithReason(reason, "reworded"), reason)).toBe(true);
    const details = { reason: "from-a-newer-server" };
    expect(hasReason(new KQueueyError(code, message, { details }), reason)).toBe(false);
  });

  test("an error from an admin route gets its reason back", () => {
    expect(httpError(503, JSON.stringify({ code, message })).details).toEqual({ reason });
    expect(errorFromText(code, "another failure").details).toEqual({});
  });
});
