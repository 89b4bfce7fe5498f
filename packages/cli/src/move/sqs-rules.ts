/** The messages that Amazon SQS can hold. */
import { isSqsNumber, STRICT_LIMITS } from "@kqueuey/contract";
import { bodyText } from "../render/json.ts";
import { type Content, delayOf, type MovedMessage, sizeOf } from "./message.ts";
import type { QueueTraits } from "./sides.ts";

const NOT_TEXT = /[^\t\n\r\u0020-\ud7ff\ue000-\ufffd\u{10000}-\u{10ffff}]/u;
const ID = /^[!-~]{1,128}$/;
/** Amazon SQS also accepts non-ASCII Latin letters, although its guide does not say so. */
const NAME = /^[\w.\-À-ÖØ-öø-ɏ]{1,256}$/;
const TYPE = /^(String|Number|Binary)(\..{0,249})?$/s;
const RESERVED_NAME = /^(aws\.|amazon\.|\.)|\.\.|\.$/i;

/** The trace header of SQS has the format of X-Ray, so any other becomes the attribute that OpenTelemetry reads. */
export function sqsContentOf(content: Content): Content {
  const { traceHeader: value, attributes } = content;
  if (value === undefined || value.includes("Root=")) return content;
  return {
    ...content,
    traceHeader: undefined,
    attributes: { traceparent: { type: "String", value }, ...attributes },
  };
}

/** Returns what a message has that SQS does not support, or undefined. */
export function unsupportedBySqs(
  message: MovedMessage,
  traits: QueueTraits,
  nowMs: number,
): string | undefined {
  const content = sqsContentOf(message.content);
  if (content.priority !== undefined) return "a priority";
  if (content.cost !== undefined) return "a cost";
  if (content.slot !== undefined) return "a slot";
  if (content.keepResultMs !== undefined) return "a result to keep";
  if (message.expiresAtMs !== undefined) return "a time to live";
  if (delayOf(message, nowMs) > STRICT_LIMITS.messageDelayMs.max)
    return "a delay of more than 15 minutes";
  if (!isText(content.body)) return "binary data or control characters in its body";
  if (content.groupId !== undefined && !ID.test(content.groupId))
    return "spaces or non-ASCII characters in its group";
  if (traits.isFifo && !ID.test(message.key)) return "spaces or non-ASCII characters in its key";
  const attributes = Object.entries(content.attributes);
  if (
    attributes.length > STRICT_LIMITS.attributesPerMessage.max ||
    sizeOf(content) > traits.messageBytesMax
  )
    return "a trace header that does not fit among its attributes";
  for (const [name, { type, value }] of attributes) {
    const feature = unsupportedAttribute(name, type, value);
    if (feature !== undefined) return feature;
  }
  return undefined;
}

function unsupportedAttribute(
  name: string,
  type: string,
  value: string | Uint8Array,
): string | undefined {
  if (!NAME.test(name) || RESERVED_NAME.test(name)) return `the attribute name ${name}`;
  if (!TYPE.test(type) || !isText(type)) return `the type ${type} in its attribute ${name}`;
  if (value.length === 0) return `an empty value in its attribute ${name}`;
  if (type.startsWith("Binary")) return undefined;
  if (!isText(value)) return `control characters in its attribute ${name}`;
  return type.startsWith("Number") && !isSqsNumber(Buffer.from(value).toString())
    ? `a number in its attribute ${name} that is malformed, out of range or longer than 38 digits`
    : undefined;
}

function isText(value: string | Uint8Array): boolean {
  const text = typeof value === "string" ? value : bodyText(value);
  return text !== undefined && !NOT_TEXT.test(text);
}
