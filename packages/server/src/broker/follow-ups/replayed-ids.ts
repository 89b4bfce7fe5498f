/**
 * Finds the ids of keyed follow-up messages for a retried `complete`. A standard queue gives such a message a new id,
 * and only the leader that delivered it knows which. Any later leader replays the id that it had in the outbox.
 */
import { isFifoQueueName, KQueueyError } from "@kqueuey/contract";
import type { StoredMessage } from "@kqueuey/queue";
import type { CallContext } from "../broker.ts";
import { CallAborter } from "../call-signal.ts";
import type { QueueCalls } from "../calls/queue-calls.ts";
import type { FollowUpMessage } from "../job-api.ts";
import { findRemembered } from "../message-changes/key-lookup.ts";
import { withChildKey } from "../messages/child-keys.ts";

/** An acknowledgement must not depend on the availability of its targets. */
const LOOKUP_MS_MAX = 2_000;

/** Returns the message that a standard queue has for the key of a follow-up message, if that queue responds in time. */
export async function findKeyedFollowUp(
  calls: QueueCalls,
  { principal }: CallContext,
  { queue, isTopic, message }: FollowUpMessage,
): Promise<StoredMessage | undefined> {
  const { deduplicationId } = withChildKey(message);
  if (deduplicationId === undefined || isTopic === true || isFifoQueueName(queue)) return undefined;
  const context = { principal, signal: new CallAborter() };
  const cancelTimer = calls.host.after(LOOKUP_MS_MAX, () => context.signal.abort());
  try {
    return await calls.onQueue(context, queue, (location) =>
      findRemembered(calls, { context, queue, location }, deduplicationId),
    );
  } catch (error) {
    if (!KQueueyError.is(error) || error.code === "INTERNAL") throw error;
    return undefined;
  } finally {
    cancelTimer();
  }
}
