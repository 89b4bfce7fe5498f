/** The SQS DeleteMessage action. */
import { must } from "@kqueuey/base";
import type { ReceiptResult } from "../../../broker/broker.ts";
import type { AwsError } from "../../aws/aws-error.ts";
import { requiredString } from "../../aws/input.ts";
import { sqsErrorOf } from "../broker-errors.ts";
import { NO_OUTPUT, type SqsAction, type SqsCall } from "../call.ts";
import { invalidParameter, receiptHandleIsInvalid } from "../errors.ts";
import { isFifoQueueName, queueNameOf } from "../queue-url.ts";

/** No receipt handle contains a colon, so this prefix is unambiguous. */
const SLOT_PREFIX = "slot:";

/**
 * Deletes a message. As in Amazon SQS, a standard queue also accepts the handle of an earlier delivery, and the call
 * succeeds if the message is already deleted. The handle `slot:NAME` cancels the waiting message of that slot.
 */
export const deleteMessage: SqsAction = async (call, input) => {
  const queue = queueNameOf(input);
  const handle = requiredString(input, "ReceiptHandle");
  if (namesSlot(handle)) {
    await cancelSlot(call, queue, handle);
    return NO_OUTPUT;
  }
  const results = await call.broker.tombstone(call.context, queue, [handle], {
    acceptsEarlier: true,
  });
  const error = deletionErrorMapper(queue)(handle, must(results[0], "a receipt has a result"));
  if (error !== undefined) throw error;
  return NO_OUTPUT;
};

/** Whether a `ReceiptHandle` names a slot instead of a delivery. */
export function namesSlot(handle: string): boolean {
  return handle.startsWith(SLOT_PREFIX);
}

/** Cancels the waiting message of the slot that `handle` names. Like any delete, it succeeds if there is none. */
export async function cancelSlot(call: SqsCall, queue: string, handle: string): Promise<void> {
  await call.broker.cancelMessage(call.context, queue, { slot: handle.slice(SLOT_PREFIX.length) });
}

/**
 * Returns a function that maps a delete result to its SQS error, or to undefined if SQS treats it as a success. Only
 * FIFO queues report an expired receipt handle, because the message group may have advanced without that consumer.
 */
export function deletionErrorMapper(
  queue: string,
): (handle: string, result: ReceiptResult) => AwsError | undefined {
  const isFifo = isFifoQueueName(queue);
  return (handle, result) => {
    const isStale = result.ok
      ? !result.effective && result.reason === "stale"
      : result.error.code === "RECEIPT_STALE";
    if (isStale && isFifo) {
      return invalidParameter("ReceiptHandle", handle, "The receipt handle has expired.");
    }
    if (isStale || result.ok) return undefined;
    return result.error.code === "RECEIPT_INVALID"
      ? receiptHandleIsInvalid(handle)
      : sqsErrorOf(result.error);
  };
}
