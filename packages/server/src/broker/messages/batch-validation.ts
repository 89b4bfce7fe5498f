/** Validates a batch of messages against its queue. */
import type { KQueueyError } from "@kqueuey/contract";
import type { QueueAttributes } from "@kqueuey/queue";
import type { NewMessage } from "../broker.ts";
import { hasJobOptions, validateJobOptions } from "../jobs/job-options.ts";
import { validateFifoMessages } from "./fifo-messages.ts";
import { validateMessageDelay, validateMessageSize } from "./message-limits.ts";

/** What decides, besides the queue's attributes, whether a batch may use job options. */
export interface JobSupport {
  readonly isPartitioned: boolean;
  /** The result of `featureLevelOf`. */
  readonly level: number;
  /** Set if the cluster's feature level is too low for job options. */
  readonly levelError?: KQueueyError | undefined;
}

/** The result of validating a batch against a queue's attributes. */
export interface Validation {
  readonly attributes: QueueAttributes;
  /** Undefined if no message has job options. */
  readonly support: JobSupport | undefined;
  /** The error that rejects the whole batch. FIFO batches are all or nothing. */
  readonly batchError: KQueueyError | undefined;
  /** The errors of individual messages by index, or undefined if all are valid. */
  readonly messageErrors: ReadonlyMap<number, KQueueyError> | undefined;
}

/** Validates each message. `support` may be undefined only if no message has job options. */
export function validateBatch(
  messages: readonly NewMessage[],
  attributes: QueueAttributes,
  support: JobSupport | undefined,
): Validation {
  const { fifo } = attributes;
  let batchError = fifo === undefined ? undefined : validateFifoMessages(messages, fifo);
  let messageErrors: Map<number, KQueueyError> | undefined;
  messages.forEach((message, at) => {
    const jobError = support && jobErrorOf(message, attributes, support);
    if (fifo !== undefined) batchError ??= jobError;
    const error =
      jobError ??
      validateMessageSize(message, attributes) ??
      validateMessageDelay(message, attributes);
    if (error === undefined) return;
    messageErrors ??= new Map();
    messageErrors.set(at, error);
  });
  return { attributes, support, batchError, messageErrors };
}

/**
 * Removes the job options that the cluster would not accept. The result is only for a command that repeats an earlier
 * one, and therefore stores nothing.
 */
export function withoutInvalidOptions(
  messages: readonly NewMessage[],
  { attributes, support }: Validation,
): readonly NewMessage[] {
  return messages.map((message) =>
    support && jobErrorOf(message, attributes, support) ? { ...message, job: undefined } : message,
  );
}

function jobErrorOf(
  message: NewMessage,
  { fifo }: QueueAttributes,
  { isPartitioned, level, levelError }: JobSupport,
): KQueueyError | undefined {
  if (!hasJobOptions(message)) return undefined;
  return (
    levelError ?? validateJobOptions(message, { isFifo: fifo !== undefined, isPartitioned }, level)
  );
}
