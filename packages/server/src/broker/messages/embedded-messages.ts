/** Validates and converts the messages that schedules and acknowledgements send. */
import type { WallTimeMs } from "@kqueuey/base";
import type { KQueueyError } from "@kqueuey/contract";
import type { JobMessage, QueueAttributes } from "@kqueuey/queue";
import type { NewMessage } from "../broker.ts";
import { validateBatch } from "./batch-validation.ts";
import { fifoMessage, groupedMessage } from "./fifo-messages.ts";
import { withJobOptions } from "./job-options.ts";
import { recordOf } from "./message-records.ts";

/** Validates a message against its queue. Unlike in a send, a FIFO message needs no deduplication id. */
export function validateSingleMessage(
  message: NewMessage,
  attributes: QueueAttributes,
): KQueueyError | undefined {
  const fifo = attributes.fifo && { ...attributes.fifo, contentBasedDeduplication: true };
  const { batchError, messageErrors } = validateBatch([message], { ...attributes, fifo });
  return batchError ?? messageErrors?.get(0);
}

/** Converts a valid message. It is deduplicated only if it has a deduplication id. */
export function toJobMessage(
  message: NewMessage,
  sentAtMs: WallTimeMs,
  sender: string,
): JobMessage {
  const { deduplicationId: key } = message;
  const record = recordOf(message, sentAtMs, sender);
  return withJobOptions(
    key === undefined ? groupedMessage(record) : fifoMessage(record, key),
    message,
  );
}

/** Converts the message of a stored schedule. */
export function fromJobMessage(message: JobMessage): NewMessage {
  const { body, attributes, traceHeader, groupId, delayMs } = message;
  const { priority, ttlMs, slot, isUnique, maxDelayMs, keepResultMs, cost } = message;
  const job = {
    // The stored form of a message that is unique or has a cost always has a priority.
    priority: priority === "normal" ? undefined : priority,
    ttlMs,
    ...(isUnique ? { uniqueSlot: slot } : { slot, maxDelayMs }),
    keepResultMs,
    cost,
  };
  return {
    body,
    attributes,
    ...(traceHeader !== undefined && { traceHeader }),
    ...(groupId !== undefined && { groupId }),
    ...(delayMs !== undefined && { delayMs }),
    ...(Object.values(job).some((value) => value !== undefined) && { job }),
  };
}
