/** Validates a batch of messages against its queue. */
import type { KQueueyError } from "@kqueuey/contract";
import type { QueueAttributes } from "@kqueuey/queue";
import type { NewMessage } from "../broker.ts";
import { validateFifoMessages } from "./fifo-messages.ts";
import { hasJobOptions, validateJobOptions } from "./job-options.ts";
import { validateMessageDelay, validateMessageSize } from "./message-limits.ts";

/** The result of validating a batch against a queue's attributes. */
export interface Validation {
  readonly attributes: QueueAttributes;
  /** The error that rejects the whole batch. FIFO batches are all or nothing. */
  readonly batchError: KQueueyError | undefined;
  /** The errors of individual messages by index, or undefined if all are valid. */
  readonly messageErrors: ReadonlyMap<number, KQueueyError> | undefined;
}

/** Validates each message. */
export function validateBatch(
  messages: readonly NewMessage[],
  attributes: QueueAttributes,
): Validation {
  const { fifo } = attributes;
  let batchError = fifo === undefined ? undefined : validateFifoMessages(messages, fifo);
  let messageErrors: Map<number, KQueueyError> | undefined;
  messages.forEach((message, at) => {
    const jobError = jobErrorOf(message, attributes);
    // A parent can end at any time, which must not fail the messages that share a batch with its child.
    if (fifo !== undefined && message.refusal === undefined) batchError ??= jobError;
    const error =
      jobError ??
      validateMessageSize(message, attributes) ??
      validateMessageDelay(message, attributes);
    if (error === undefined) return;
    messageErrors ??= new Map();
    messageErrors.set(at, error);
  });
  return { attributes, batchError, messageErrors };
}

/**
 * Removes the job options that the cluster would not accept. The result is only for a command that repeats an earlier
 * one, and therefore stores nothing.
 */
export function withoutInvalidOptions(
  messages: readonly NewMessage[],
  { attributes }: Validation,
): readonly NewMessage[] {
  return messages.map((message) =>
    jobErrorOf(message, attributes) ? { ...message, job: undefined } : message,
  );
}

function jobErrorOf(message: NewMessage, { fifo }: QueueAttributes): KQueueyError | undefined {
  return hasJobOptions(message)
    ? (message.refusal ?? validateJobOptions(message, { isFifo: fifo !== undefined }))
    : undefined;
}
