/** Parses a new message in JSON. The output of `kqueuey receive --json` is valid input. */
import { hash } from "node:crypto";
import type {
  AttributeValue,
  FanInOptions,
  JobOptions,
  NewMessage,
  ParentRef,
  Priority,
} from "@kqueuey/client";
import { errorMessage, isRecord, KQueueyError } from "@kqueuey/contract";
import { memberSources } from "./json-source.ts";

/** A new message in its object form. */
export type MessageObject = Exclude<NewMessage, string | Uint8Array>;

/** Fields that `receive --json` prints about a delivery. They do not apply to a new message and are ignored. */
const DELIVERY_FIELDS: ReadonlySet<string> = new Set([
  "messageId",
  "receiptHandle",
  "sender",
  "sentAtMs",
  "firstReceivedAtMs",
  "attempt",
  "receiveCount",
  "fencingToken",
  "leaseRemainingMs",
  "sequenceNumber",
  "deadLetterSource",
  "lastError",
  "keepsResult",
  "hasParent",
]);
const FIELDS =
  "body, bodyBase64, data, attributes, attributeTypes, delayMs, groupId, key, traceHeader, " +
  "priority, ttlMs, cost, slot, replace, maxDelayMs, keepResultMs, children, allowFailures, parent, inheritsParent";

/** The priorities, from the highest to the lowest. */
export const PRIORITIES: readonly Priority[] = ["high", "normal", "low"];

const ONE_BODY = "a message must have exactly one of body, bodyBase64 and data";

const decoder = new TextDecoder("utf-8", { fatal: true });

/** Parses a line into a message. Throws INVALID_MESSAGE with a description of the expected form. */
export function parseJsonMessage(line: string | Uint8Array): MessageObject {
  return newMessageOf(parseMessageFields(line));
}

/** Parses a line of `ack --send-jsonl`, which is a message with the name of its queue. */
export function parseJsonFollowUp(line: string): {
  readonly queue: string;
  readonly message: MessageObject;
} {
  const { queue, ...fields } = parseMessageFields(line);
  if (typeof queue === "string") return { queue, message: newMessageOf(fields) };
  throw invalidMessage('a message must name its queue, such as {"queue":"emails","body":"hello"}');
}

function newMessageOf(fields: Readonly<Record<string, unknown>>): MessageObject {
  const message = messageOf(fields);
  return { ...message, key: keyOfCopy(fields) ?? message.key };
}

/**
 * Returns the key for sending on a line of `receive --json`, unless the line has no key or sets `key` itself. A queue
 * through which the job has already passed remembers the received key, and would drop the copy as a duplicate. The id
 * alone cannot serve, because a script may split one message into several lines, each with its own `deduplicationId`.
 * That field is hashed so that the key does not grow each time the job is sent on.
 */
export function keyOfCopy(fields: Readonly<Record<string, unknown>>): string | undefined {
  const { messageId, deduplicationId, key } = fields;
  const isInherited = typeof deduplicationId === "string" && typeof key !== "string";
  if (!isInherited || typeof messageId !== "string") return undefined;
  return `${messageId}/${hash("sha256", deduplicationId).slice(0, 16)}`;
}

/** Converts the fields of a line into a message. `moreFields` continues the list of valid fields in an error. */
export function messageOf(value: object, moreFields = ""): MessageObject {
  const fields = new Map(Object.entries(value));
  const take = (name: string): unknown => {
    const field: unknown = fields.get(name) ?? undefined;
    fields.delete(name);
    return field;
  };
  const message = {
    body: bodyOf(take("body"), take("bodyBase64")),
    attributes: withTypes(attributesOf(take("attributes")), take("attributeTypes")),
    delayMs: numberOf("delayMs", take("delayMs")),
    groupId: textOf("groupId", take("groupId")),
    key: keyOf(take),
    traceHeader: textOf("traceHeader", take("traceHeader")),
    ...jobOptionsOf(take),
  };
  for (const name of fields.keys()) {
    if (!DELIVERY_FIELDS.has(name))
      throw invalidMessage(`unknown field ${name}; the fields are ${FIELDS}${moreFields}`);
  }
  return message;
}

/** `receive --json` prints the key under its SQS name. In such a line, `key` replaces the received key. */
function keyOf(take: (name: string) => unknown): string | undefined {
  const [key, id] = ["key", "deduplicationId"].map((name) => textOf(name, take(name)));
  const isReceived = take("messageId") !== undefined;
  if (isReceived || key === undefined || id === undefined || key === id) return key ?? id;
  throw invalidMessage("key and deduplicationId are aliases: set only one");
}

/** Returns only the options that the line has, so that the others can take their defaults from the command line. */
function jobOptionsOf(take: (name: string) => unknown): JobOptions & FanInOptions {
  const given = take("priority");
  const priority = PRIORITIES.find((each) => each === given);
  if (priority !== given) throw invalidMessage("priority must be high, normal or low");
  const children = take("children");
  const options = {
    priority,
    ttlMs: numberOf("ttlMs", take("ttlMs")),
    cost: numberOf("cost", take("cost")),
    slot: textOf("slot", take("slot")),
    replace: booleanOf("replace", take("replace")),
    maxDelayMs: numberOf("maxDelayMs", take("maxDelayMs")),
    keepResultMs: numberOf("keepResultMs", take("keepResultMs")),
    // `receive --json` prints the counts of a parent under this name, which do not apply to a new message.
    children:
      isRecord(children) && "total" in children ? undefined : numberOf("children", children),
    allowFailures: booleanOf("allowFailures", take("allowFailures")),
    parent: parentOf(take("parent")),
    inheritsParent: booleanOf("inheritsParent", take("inheritsParent")),
  };
  return Object.fromEntries(Object.entries(options).filter(([, value]) => value !== undefined));
}

function parentOf(value: unknown): ParentRef | undefined {
  if (value === undefined) return undefined;
  if (isRecord(value)) {
    const { queue, id, index, repair, ...others } = value;
    const isPlace =
      typeof queue === "string" && typeof id === "string" && typeof index === "number";
    if (isPlace && Object.keys(others).length === 0)
      return { queue, id, index, ...(booleanOf("parent.repair", repair) && { repair: true }) };
  }
  throw invalidMessage('parent must be an object such as {"queue":"assemble","id":"…","index":0}');
}

/** Parses the fields of a message. `data` becomes the body as it is written, which keeps 64-bit integers exact. */
export function parseMessageFields(line: string | Uint8Array): Readonly<Record<string, unknown>> {
  const all = parseJsonObject(line);
  if (!("data" in all)) return all;
  const { data, ...fields } = all;
  if (data === null && (fields["body"] ?? fields["bodyBase64"] ?? null) !== null) return fields;
  if ((fields["body"] ?? null) !== null) throw invalidMessage(ONE_BODY);
  return { ...fields, body: memberSources(decodeLine(line)).get("data") };
}

/** Parses a line that must hold one JSON object. */
export function parseJsonObject(line: string | Uint8Array): Readonly<Record<string, unknown>> {
  const text = decodeLine(line);
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch (error) {
    throw invalidMessage(describeDocument(text) ?? `invalid JSON: ${errorMessage(error)}`);
  }
  if (isRecord(value)) return value;
  throw invalidMessage(
    describeDocument(text) ?? 'a message must be a JSON object, such as {"body":"hello"}',
  );
}

/** Returns advice if a line starts a JSON array of objects or an indented object, instead of holding one message. */
export function describeDocument(line: string): string | undefined {
  const rule = "but each message must be on its own line: convert the input with jq -c";
  if (/^\s*\[\s*(\{|$)/.test(line)) return `this is a JSON array, ${rule} '.[]'`;
  return line.trim() === "{" ? `this is indented JSON, ${rule} .` : undefined;
}

/** Whether a line has only white space. A line that starts like a JSON message is not decoded. */
export function isBlankLine(line: string | Uint8Array): boolean {
  if (typeof line === "string") return line.trim() === "";
  if (line[0] === "{".charCodeAt(0)) return false;
  return line.every((byte) => byte <= 32) || Buffer.from(line).toString().trim() === "";
}

function decodeLine(line: string | Uint8Array): string {
  try {
    return typeof line === "string" ? line : decoder.decode(line);
  } catch (error) {
    throw invalidMessage(`invalid JSON: ${errorMessage(error)}`);
  }
}

function bodyOf(body: unknown, base64: unknown): string | Uint8Array {
  if ((body === undefined) === (base64 === undefined)) {
    throw invalidMessage(ONE_BODY);
  }
  if (base64 !== undefined) return bytesOf("bodyBase64", base64);
  if (typeof body === "string") return body;
  throw invalidMessage("body must be a string; use data for any other JSON value");
}

function attributesOf(value: unknown): Readonly<Record<string, string | Uint8Array>> | undefined {
  if (value === undefined) return undefined;
  if (typeof value !== "object" || value === null || Array.isArray(value)) {
    throw invalidMessage('attributes must be an object, such as {"type":"order"}');
  }
  const entries = Object.entries(value).map(([name, attribute]: [string, unknown]) => {
    if (typeof attribute === "string") return [name, attribute] as const;
    if (typeof attribute === "object" && attribute !== null && "base64" in attribute) {
      return [name, bytesOf(`the attribute ${name}`, attribute.base64)] as const;
    }
    throw invalidMessage(`the attribute ${name} must be a string or {"base64":"…"}`);
  });
  return Object.fromEntries(entries);
}

/** Applies the explicit types in `types`. The other attributes keep the types that their values imply. */
function withTypes(
  attributes: Readonly<Record<string, string | Uint8Array>> | undefined,
  types: unknown,
): Readonly<Record<string, AttributeValue>> | undefined {
  if (types === undefined) return attributes;
  if (typeof types !== "object" || types === null || Array.isArray(types)) {
    throw invalidMessage('attributeTypes must be an object, such as {"count":"Number"}');
  }
  const all = new Map(Object.entries(attributes ?? {}));
  const result = new Map<string, AttributeValue>(all);
  for (const [name, type] of Object.entries<unknown>({ ...types })) {
    const value = all.get(name);
    if (value === undefined)
      throw invalidMessage(`attributeTypes has ${name}, which is not an attribute`);
    if (typeof type !== "string")
      throw invalidMessage(`the type of the attribute ${name} must be a string`);
    result.set(name, { type, value });
  }
  return Object.fromEntries(result);
}

function bytesOf(name: string, value: unknown): Uint8Array {
  const isBase64 = typeof value === "string" && /^[A-Za-z0-9+/]*={0,2}$/.test(value);
  if (isBase64 && value.length % 4 === 0) return Buffer.from(value, "base64");
  throw invalidMessage(`${name} must be valid Base64`);
}

function numberOf(name: string, value: unknown): number | undefined {
  if (value === undefined || typeof value === "number") return value;
  throw invalidMessage(`${name} must be a number`);
}

function booleanOf(name: string, value: unknown): boolean | undefined {
  if (value === undefined || typeof value === "boolean") return value;
  throw invalidMessage(`${name} must be true or false`);
}

/** Checks that an optional field is a string. */
export function textOf(name: string, value: unknown): string | undefined {
  if (value === undefined || typeof value === "string") return value;
  throw invalidMessage(`${name} must be a string`);
}

/** Creates the error for an invalid line. */
export function invalidMessage(text: string): KQueueyError {
  return new KQueueyError("INVALID_MESSAGE", text);
}
