/**
 * The reader of message lines that `send --jsonl`, `publish --jsonl` and `move` share. Besides the fields of a new
 * message, a line can have absolute times and the fields in which a move describes the origin of the message.
 */
import { isRecord } from "@kqueuey/contract";
import {
  invalidMessage,
  keyOfCopy,
  type MessageObject,
  messageOf,
  parseMessageFields,
  textOf,
} from "./json-message.ts";

/** The fields of a line. They do not depend on the time at which the line is read. */
export interface MessageLine {
  readonly message: MessageObject;
  /** Unix times, which take precedence over the message's `delayMs` and `ttlMs`. */
  readonly dueAtMs: number | undefined;
  readonly expiresAtMs: number | undefined;
  /** The id that `receive --json` has printed. */
  readonly messageId: string | undefined;
  /** The key with which a received message is sent on, in place of the one that it was received with. */
  readonly keyOfCopy: string | undefined;
  /** The remaining fields are those of `MovedMessage`. */
  readonly isFifo: boolean;
  readonly originalKey: string | undefined;
  readonly failure: string | undefined;
  readonly order: { readonly source: number; readonly sequence: number } | undefined;
}

/** As seconds, these numbers mean the years 2001 to 5138. As milliseconds, they would mean 1970 to 1973. */
const SECONDS = { min: 1e9, max: 1e11 };
/** As milliseconds, a larger number would be after the year 5138. */
const TIME_MS_MAX = 1e14;

/** Parses a line, or throws INVALID_MESSAGE. */
export function parseMessageLine(line: string | Uint8Array): MessageLine {
  const { dueAtMs, expiresAtMs, fifo, originalKey, order, ...fields } = parseMessageFields(line);
  const { messageId, sequenceNumber, lastError } = fields;
  return {
    message: messageOf(fields, ", dueAtMs, expiresAtMs"),
    dueAtMs: timeOf("dueAtMs", dueAtMs),
    expiresAtMs: timeOf("expiresAtMs", expiresAtMs),
    messageId: typeof messageId === "string" ? messageId : undefined,
    keyOfCopy: keyOfCopy(fields),
    isFifo: fifo === true || sequenceNumber !== undefined,
    originalKey: textOf("originalKey", originalKey ?? undefined),
    failure: typeof lastError === "string" ? lastError : undefined,
    order: orderOf(order),
  };
}

/** Converts the absolute times of a line for a send at `nowMs`. Throws INVALID_MESSAGE if the line has expired. */
export function messageAt(
  { message, dueAtMs, expiresAtMs }: MessageLine,
  nowMs: number,
): MessageObject {
  if (dueAtMs === undefined && expiresAtMs === undefined) return message;
  const delayMs = dueAtMs === undefined ? (message.delayMs ?? 0) : Math.max(0, dueAtMs - nowMs);
  if (expiresAtMs === undefined) return { ...message, delayMs };
  const ttlMs = expiresAtMs - nowMs - delayMs;
  if (ttlMs > 0) return { ...message, delayMs, ttlMs };
  throw invalidMessage(
    `expiresAtMs is ${expiresAtMs}, so the message expires before it can be delivered`,
  );
}

function timeOf(name: string, value: unknown): number | undefined {
  if (value === undefined || value === null) return undefined;
  const rule = `${name} must be a time in milliseconds since 1970`;
  if (typeof value !== "number") throw invalidMessage(`${rule}, as a number without quotes`);
  if (value >= SECONDS.min && value < SECONDS.max)
    throw invalidMessage(`${rule}, but ${value} looks like seconds: multiply it by 1000`);
  if (value > TIME_MS_MAX)
    throw invalidMessage(`${rule}, but ${value} looks like microseconds or nanoseconds`);
  return Math.ceil(value);
}

function orderOf(value: unknown): MessageLine["order"] {
  if (value === undefined || value === null) return undefined;
  if (isRecord(value)) {
    const { source, sequence } = value;
    if (isOrderNumber(source) && isOrderNumber(sequence)) return { source, sequence };
  }
  throw invalidMessage("order is reserved for the value that a move writes: remove the field");
}

function isOrderNumber(value: unknown): value is number {
  return typeof value === "number" && Number.isInteger(value) && value >= 0 && value < 2 ** 48;
}
