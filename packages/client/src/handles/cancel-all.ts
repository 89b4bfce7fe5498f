/** Cancels all messages of a message group, with one request for each page. */

import { formatCount, KQueueyError } from "@kqueuey/contract";
import type { QueueCalls } from "../admin/queue-calls.ts";
import type { CancelAllOptions, CancelledMessages } from "../api/queue-handle-types.ts";
import { limitOfRequests } from "../rpc/with-deadline.ts";
import {
  CALL_RULES,
  checkOptions,
  checkValues,
  isId,
  oneOf,
  type RulesOf,
} from "../validation/arguments.ts";

const RULES: RulesOf<CancelAllOptions> = {
  ...CALL_RULES,
  groupId: isId,
  running: oneOf(true, false),
  deadLetters: oneOf(true, false),
};

const OVERRIDES = { newFeature: "cancellations of message groups" } as const;

/** Implements `QueueHandle.cancelAll`. */
export async function cancelAll(
  calls: QueueCalls,
  given: CancelAllOptions,
): Promise<CancelledMessages> {
  const checked = checkOptions("cancelAll", given ?? {}, RULES);
  checkValues(checked, { groupId: isId }, { required: true });
  const { groupId = "", running = false, deadLetters = false } = checked;
  const remaining = limitOfRequests("cancelAll", calls.timers, checked);
  const counts = { cancelled: 0, running: 0, moving: 0 };
  let cursor = "";
  try {
    do {
      const request = { groupId, running, deadLetters, cursor, ...calls.head() };
      const page = await calls.execute("cancelMessages", request, remaining(), OVERRIDES);
      counts.cancelled += page.cancelled;
      counts.running += page.running;
      counts.moving += page.moving;
      cursor = page.cursor;
    } while (cursor !== "");
  } catch (error) {
    throw withCounts(KQueueyError.from(error), counts);
  }
  return counts;
}

function withCounts(cause: KQueueyError, counts: CancelledMessages): KQueueyError {
  const progress = ` (cancelled so far: ${formatCount(counts.cancelled)}; repeat the call to cancel the rest)`;
  const text = cause.message + (counts.cancelled > 0 ? progress : "");
  return new KQueueyError(cause.code, text, { details: { ...cause.details, ...counts }, cause });
}
