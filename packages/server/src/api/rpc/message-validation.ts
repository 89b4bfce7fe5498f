/** Validates a single message of a native API send. The broker checks the queue's own maximum message size. */

import type { Limits } from "@kqueuey/contract";
import {
  describeInvalidAttributes,
  describeOutOfRange,
  EMPTY_BODY,
  isTextId,
  KQueueyError,
  parseQueueName,
  TEXT_ID_FORM,
} from "@kqueuey/contract";
import type { NewMessage } from "../../broker/broker.ts";

/** The maximum number of characters in a trace header. */
export const TRACE_HEADER_LENGTH_MAX = 1_024;

/** Returns the error for an invalid message, or undefined if the message is valid. */
export function validateMessage(message: NewMessage, limits: Limits): KQueueyError | undefined {
  const { body, delayMs, attributes, traceHeader } = message;
  if (body.length === 0) return invalid(EMPTY_BODY);
  if (delayMs !== undefined) {
    const problem = describeOutOfRange("delay_ms", delayMs, limits.messageDelayMs);
    if (problem !== undefined) return new KQueueyError("INVALID_ARGUMENT", problem);
  }
  if (traceHeader !== undefined && traceHeader.length > TRACE_HEADER_LENGTH_MAX) {
    return invalid(
      `the trace header has ${traceHeader.length} characters; at most ${TRACE_HEADER_LENGTH_MAX} are allowed`,
    );
  }
  const idError =
    validateId("group_id", message.groupId) ??
    validateId("deduplication_id", message.deduplicationId);
  if (idError !== undefined) return idError;
  const parentQueue = message.job?.parent && parseQueueName(message.job.parent.queue);
  if (parentQueue?.ok === false)
    return new KQueueyError("INVALID_ARGUMENT", `parent.queue: ${parentQueue.reason}`);
  const problem = describeInvalidAttributes(attributes, limits);
  return problem === undefined ? undefined : invalid(problem);
}

/** Exempts a message for a FIFO queue from the SQS rule that it must have a deduplication id. */
export function withOptionalKey(message: NewMessage): NewMessage {
  return message.deduplicationId === undefined ? { isKeyOptional: true, ...message } : message;
}

/** Validates a group id, deduplication id or receive attempt id. Returns undefined if the id is valid or absent. */
export function validateId(name: string, id: string | undefined): KQueueyError | undefined {
  if (id === undefined || isTextId(id)) return undefined;
  return new KQueueyError("INVALID_ARGUMENT", `${name} must have ${TEXT_ID_FORM}`);
}

function invalid(message: string): KQueueyError {
  return new KQueueyError("INVALID_MESSAGE", message);
}
