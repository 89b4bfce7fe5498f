/** Converts between moved messages and the lines of a file, whose reader is shared with `send --jsonl`. */
import {
  describeOutOfRange,
  isTextId,
  JOB_LIMITS,
  RELAXED_LIMITS,
  TEXT_ID_FORM,
} from "@kqueuey/contract";
import { invalidMessage, type MessageObject } from "../args/input/json-message.ts";
import type { MessageLine } from "../args/input/message-line.ts";
import { attributesToJson, bodyText, renderJsonLine } from "../render/json.ts";
import { type Content, delayOf, type MovedMessage, timesOf, timeToLiveOf } from "./message.ts";

/** Every line that `formatLine` returns starts with this text. */
export const LINE_START = '{"key":"';
/** No valid line is longer, even if every byte of its message is escaped. */
export const LINE_BYTES_MAX = 8_388_608;
/** The byte that ends a line. */
export const LINE_FEED = 10;

/** Returns the line of a message, with its line feed. */
export function formatLine(message: MovedMessage): string {
  const { key, originalKey, failure, order, isFifo, dueAtMs, expiresAtMs, content } = message;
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
    originalKey,
    lastError: failure,
    order,
  });
}

/** Converts a line, or throws INVALID_MESSAGE. `place.order` applies if the line has a slot and states no order. */
export function movedMessageOf(
  line: MessageLine,
  place: Pick<MovedMessage, "label" | "key" | "order">,
): MovedMessage {
  const { message: parsed, dueAtMs } = line;
  const { children, allowFailures, parent, inheritsParent } = parsed;
  if ((children ?? parent) !== undefined || allowFailures === true || inheritsParent === true)
    throw invalidMessage("a move cannot store a parent or a child: use kqueuey send --jsonl");
  const nowMs = Date.now();
  const times = timesOf(
    dueAtMs === undefined ? (parsed.delayMs ?? 0) : dueAtMs - nowMs,
    parsed.ttlMs,
    nowMs,
  );
  const message = {
    label: place.label,
    key: place.key,
    // `receive --json` prints the producer's key next to the id.
    originalKey: line.originalKey ?? (line.messageId === undefined ? undefined : parsed.key),
    failure: line.failure,
    order: parsed.slot === undefined ? undefined : (line.order ?? place.order),
    handle: "",
    isFifo: line.isFifo,
    dueAtMs: times.dueAtMs,
    expiresAtMs: line.expiresAtMs ?? times.expiresAtMs,
    hasRelativeDelay: dueAtMs === undefined && times.dueAtMs !== undefined,
    content: contentOf(parsed),
  };
  const problem =
    describeInvalid(message, nowMs) ??
    describeOutOfRange("ttlMs", parsed.ttlMs ?? 1, JOB_LIMITS.ttlMs);
  if (problem !== undefined) throw invalidMessage(problem);
  return message;
}

function impliedType(value: string | Uint8Array): string {
  return typeof value === "string" ? "String" : "Binary";
}

function contentOf(message: MessageObject): Content {
  const {
    body = "",
    traceHeader,
    groupId,
    priority,
    slot,
    maxDelayMs,
    keepResultMs,
    cost,
  } = message;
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
    replace: message.replace,
    maxDelayMs,
    keepResultMs,
    ...(cost !== undefined && cost !== 1 && { cost }),
  };
}

function describeInvalid(message: MovedMessage, nowMs: number): string | undefined {
  const { body, attributes, groupId, slot, keepResultMs = 1, cost = 1 } = message.content;
  if (body.length === 0) return "the body is empty";
  const { replace, maxDelayMs } = message.content;
  if (replace !== undefined && slot === undefined) return "replace requires a slot";
  if (maxDelayMs !== undefined && (slot === undefined || replace === false))
    return "maxDelayMs requires a slot, and cannot be combined with replace: false";
  const { key, originalKey } = message;
  for (const [name, id] of Object.entries({ key, originalKey, groupId, slot }))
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
    describeOutOfRange("cost", cost, JOB_LIMITS.cost) ??
    describeOutOfRange("keepResultMs", keepResultMs, JOB_LIMITS.keepResultMs)
  );
}
