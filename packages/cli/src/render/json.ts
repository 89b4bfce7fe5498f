/** JSON output: one document per command, or one object per line for streams. */
import type { Message } from "@kqueuey/client";
import { escapeDisplayControls, type KQueueyError } from "@kqueuey/contract";

/** Renders one document, indented for human readers. */
export function renderJson(value: unknown): string {
  return escapeDisplayControls(`${JSON.stringify(value, undefined, 2)}\n`);
}

/** Renders one object on one line. */
export function renderJsonLine(value: unknown): string {
  return escapeDisplayControls(`${JSON.stringify(value)}\n`);
}

/** Converts a received message. A UTF-8 body becomes `body`; any other body becomes `bodyBase64`. */
export function messageToJson(message: Message): Record<string, unknown> {
  const body = bodyText(message.body);
  return {
    messageId: message.id,
    receiptHandle: message.receiptHandle,
    ...(body === undefined
      ? { bodyBase64: Buffer.from(message.body).toString("base64") }
      : { body }),
    attributes: attributesToJson(message.attributes),
    ...attributeTypesOf(message),
    sender: message.sender,
    sentAtMs: message.sentAtMs,
    firstReceivedAtMs: message.firstReceivedAtMs,
    attempt: message.attempt,
    fencingToken: message.fencingToken,
    leaseRemainingMs: Math.floor(message.remainingMs()),
    ...(message.traceHeader === undefined ? {} : { traceHeader: message.traceHeader }),
    ...(message.groupId === undefined ? {} : { groupId: message.groupId }),
    ...(message.sequenceNumber === undefined ? {} : { sequenceNumber: message.sequenceNumber }),
    ...(message.deduplicationId === undefined ? {} : { deduplicationId: message.deduplicationId }),
    ...(message.deadLetterSource === undefined
      ? {}
      : { deadLetterSource: message.deadLetterSource }),
    ...(message.lastError === undefined ? {} : { lastError: message.lastError }),
    ...(message.children === undefined ? {} : { children: message.children }),
    ...(message.hasParent === true && { hasParent: true }),
  };
}

/** Converts message attributes. A binary value becomes `{ base64 }`. */
export function attributesToJson(
  attributes: Readonly<Record<string, string | Uint8Array>>,
): Record<string, unknown> {
  const values = Object.entries(attributes).map(([name, value]) => [
    name,
    typeof value === "string" ? value : { base64: Buffer.from(value).toString("base64") },
  ]);
  return Object.fromEntries(values);
}

/** Returns the attribute types that the values do not imply, such as Number, so that resending preserves them. */
function attributeTypesOf(message: Message): {
  readonly attributeTypes?: Record<string, string>;
} {
  const typed: unknown = "typedAttributes" in message ? message.typedAttributes : undefined;
  const types = (Array.isArray(typed) ? typed : [])
    .filter(isTypedAttribute)
    .filter(({ type }) => type !== "String" && type !== "Binary")
    .map(({ name, type }) => [name, type]);
  return types.length === 0 ? {} : { attributeTypes: Object.fromEntries(types) };
}

function isTypedAttribute(
  value: unknown,
): value is { readonly name: string; readonly type: string } {
  if (typeof value !== "object" || value === null || !("name" in value)) return false;
  return typeof value.name === "string" && "type" in value && typeof value.type === "string";
}

const decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

/** Returns the body as text, or undefined if it is not valid UTF-8. */
export function bodyText(body: Uint8Array): string | undefined {
  try {
    return decoder.decode(body);
  } catch {
    return undefined;
  }
}

/** Converts an error to its `--json` form. */
export function errorToJson(error: KQueueyError): Record<string, unknown> {
  const { code, message, retryable, details } = error;
  return { error: { code, message, retryable, details } };
}
