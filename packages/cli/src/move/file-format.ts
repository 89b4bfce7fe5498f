/**
 * The lines of a file of messages. They have the fields of `send --jsonl`, and also `dueAtMs`, `expiresAtMs` and
 * `fifo`. The output of `receive --json` is valid input.
 */
import {
  describeOutOfRange,
  errorMessage,
  isTextId,
  JOB_LIMITS,
  KQueueyError,
  RELAXED_LIMITS,
  TEXT_ID_FORM,
} from "@kqueuey/contract";
import { type MessageObject, messageOf, parseJsonObject } from "../args/input/json-message.ts";
import { attributesToJson, bodyText, renderJsonLine } from "../render/json.ts";
import { type Content, delayOf, type MovedMessage, timesOf, timeToLiveOf } from "./message.ts";

/** Every line that `formatLine` returns starts with this text. */
export const LINE_START = '{"key":"';
/** No valid line is longer, even if every byte of its message is escaped. */
export const LINE_BYTES_MAX = 8_388_608;
/** The byte that ends a line. */
export const LINE_FEED = 10;

/** Returns the line of a message, with its line feed. */
export function formatLine({ key, isFifo, dueAtMs, expiresAtMs, content }: MovedMessage): string {
  const { body, attributes, ...options } = content;
  const text = bodyText(body);
  const all = Object.entries(attributes);
  const typed = all.filter(([, { type, value }]) => type !== impliedType(value));
  return renderJsonLine({
    key,
    ...(text === undefined ? { bodyBase64: Buffer.from(body).toString("base64") } : { body: text }),
    ...(all.length > 0 && {
      attributes: attributesToJson(
        Object.fromEntries(all.map(([name, { value }]) => [name, value])),
      ),
    }),
    ...(typed.length > 0 && {
      attributeTypes: Object.fromEntries(typed.map(([name, { type }]) => [name, type])),
    }),
    ...options,
    dueAtMs,
    expiresAtMs,
    ...(isFifo && { fifo: true }),
  });
}

/** Parses a line, or throws INVALID_MESSAGE. `defaultKey` is called if the line has neither a key nor an id. */
export function parseLine(line: Uint8Array, label: string, defaultKey: () => string): MovedMessage {
  try {
    const { dueAtMs, expiresAtMs, fifo, ...fields }: Record<string, unknown> = {
      ...parseJsonObject(line),
    };
    const parsed = messageOf(fields);
    const nowMs = Date.now();
    const dueAt = timeOf("dueAtMs", dueAtMs);
    const times = timesOf(
      dueAt === undefined ? (parsed.delayMs ?? 0) : dueAt - nowMs,
      parsed.ttlMs,
      nowMs,
    );
    const { messageId, sequenceNumber } = fields;
    const message = {
      label,
      // The original key of a received message could make its queue drop it as a duplicate.
      key: typeof messageId === "string" ? messageId : (parsed.deduplicationId ?? defaultKey()),
      handle: "",
      isFifo: fifo === true || sequenceNumber !== undefined,
      dueAtMs: times.dueAtMs,
      expiresAtMs: timeOf("expiresAtMs", expiresAtMs) ?? times.expiresAtMs,
      hasRelativeDelay: dueAt === undefined && times.dueAtMs !== undefined,
      content: contentOf(parsed),
    };
    const problem =
      describeInvalid(message, nowMs) ??
      describeOutOfRange("ttlMs", parsed.ttlMs ?? 1, JOB_LIMITS.ttlMs);
    if (problem !== undefined) throw new Error(problem);
    return message;
  } catch (error) {
    throw new KQueueyError("INVALID_MESSAGE", `${label}: ${errorMessage(error)}`);
  }
}

function impliedType(value: string | Uint8Array): string {
  return typeof value === "string" ? "String" : "Binary";
}

function timeOf(name: string, value: unknown): number | undefined {
  if (value === undefined || value === null) return undefined;
  if (typeof value === "number" && Number.isSafeInteger(value)) return value;
  throw new Error(`${name} must be a time in milliseconds since 1970`);
}

function contentOf(message: MessageObject): Content {
  const { body = "", traceHeader, groupId, priority, slot, maxDelayMs, keepResultMs } = message;
  const attributes = Object.entries(message.attributes ?? {}).map(([name, value]) => {
    const isBare = typeof value === "string" || value instanceof Uint8Array;
    return [name, isBare ? { type: impliedType(value), value } : value] as const;
  });
  return {
    body: typeof body === "string" ? Buffer.from(body) : body,
    attributes: Object.fromEntries(attributes),
    traceHeader,
    groupId,
    priority: priority === "normal" ? undefined : priority,
    slot,
    maxDelayMs,
    keepResultMs,
  };
}

function describeInvalid(message: MovedMessage, nowMs: number): string | undefined {
  const { body, attributes, groupId, slot, keepResultMs = 1 } = message.content;
  if (body.length === 0) return "the body is empty";
  for (const [name, id] of Object.entries({ key: message.key, groupId, slot }))
    if (id !== undefined && !isTextId(id)) return `${name} must have ${TEXT_ID_FORM}`;
  return (
    describeOutOfRange(
      "the number of attributes",
      Object.keys(attributes).length,
      RELAXED_LIMITS.attributesPerMessage,
    ) ??
    describeOutOfRange("the delay", delayOf(message, nowMs), RELAXED_LIMITS.messageDelayMs) ??
    describeOutOfRange(
      "the time to live",
      Math.max(1, timeToLiveOf(message, nowMs) ?? 1),
      JOB_LIMITS.ttlMs,
    ) ??
    describeOutOfRange("keepResultMs", keepResultMs, JOB_LIMITS.keepResultMs)
  );
}
