/** Validates a single message of a native API send. The broker checks the queue's own maximum message size. */

import type { Limits } from "@kqueuey/contract";
import { describeOutOfRange, isTextId, KQueueyError, TEXT_ID_FORM } from "@kqueuey/contract";
import type { MessageAttribute, NewMessage } from "../../broker/broker.ts";

/** Matches a valid attribute name. */
export const ATTRIBUTE_NAME: RegExp = /^[A-Za-z0-9_.-]{1,256}$/;
const ATTRIBUTE_TYPE = /^(String|Number|Binary)(\.[^\0]{1,256})?$/;
const NUMBER = /^[+-]?(\d+\.?\d*|\.\d+)([eE][+-]?\d{1,3})?$/;
/** The maximum length of a value of the type Number. */
export const NUMBER_BYTES_MAX = 64;
/** The maximum number of characters in a trace header. */
export const TRACE_HEADER_LENGTH_MAX = 1_024;

/** Returns the error for an invalid message, or undefined if the message is valid. */
export function validateMessage(message: NewMessage, limits: Limits): KQueueyError | undefined {
  const { body, delayMs, attributes, traceHeader } = message;
  if (body.length === 0) return invalid("the body is empty; it must have at least one byte");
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
  return attributes.length === 0 ? undefined : validateAttributes(attributes, limits);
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

function validateAttributes(
  attributes: readonly MessageAttribute[],
  limits: Limits,
): KQueueyError | undefined {
  const { max } = limits.attributesPerMessage;
  if (attributes.length > max) {
    return invalid(`the message has ${attributes.length} attributes; at most ${max} are allowed`);
  }
  const names = new Set<string>();
  for (const attribute of attributes) {
    const { name } = attribute;
    if (!ATTRIBUTE_NAME.test(name)) {
      const shown = JSON.stringify(name.slice(0, 80));
      return invalid(
        `attribute name ${shown} must have 1 to 256 letters, digits, dots, hyphens and underscores`,
      );
    }
    if (names.has(name)) return invalid(`attribute ${name} appears more than once`);
    names.add(name);
    const problem = describeInvalidValue(attribute);
    if (problem !== undefined) return invalid(`attribute ${name} ${problem}`);
  }
  return undefined;
}

function describeInvalidValue(attribute: MessageAttribute): string | undefined {
  const { type, value } = attribute;
  const match = ATTRIBUTE_TYPE.exec(type);
  if (match === null) {
    return "has an unknown type; it must be String, Number or Binary, with an optional .label";
  }
  if (value.length === 0) return "has no value";
  if (match[1] === "Number" && !isNumber(value)) {
    return "has the type Number, but its value is not a number";
  }
  return undefined;
}

function isNumber(value: Uint8Array): boolean {
  if (value.length > NUMBER_BYTES_MAX) return false;
  return NUMBER.test(String.fromCharCode(...value));
}

function invalid(message: string): KQueueyError {
  return new KQueueyError("INVALID_MESSAGE", message);
}
