/** Reads the values of topic and subscription attributes, all of which SNS passes as strings. */
import { echo } from "../../http/echo.ts";
import { isJsonRecord, type JsonRecord } from "../../http/json.ts";
import type { AwsError } from "../aws/aws-error.ts";
import { type Members, optionalString, requiredString } from "../aws/input.ts";
import { invalidParameter } from "./errors.ts";

/** The maximum length of a delivery policy or a redrive policy. */
const JSON_LENGTH_MAX = 8_192;

/** Reads the one attribute of SetTopicAttributes or SetSubscriptionAttributes. An absent value is an empty one. */
export function readOneAttribute(input: Members): ReadonlyMap<string, string> {
  return new Map([
    [requiredString(input, "AttributeName"), optionalString(input, "AttributeValue") ?? ""],
  ]);
}

/** Reads `true` or `false` in any case. */
export function readBoolean(name: string, text: string): boolean {
  if (/^(?:true|false)$/i.test(text)) return text.toLowerCase() === "true";
  throw invalidValue(name, text, "true or false");
}

/** Reads a JSON object. */
export function readJsonObject(name: string, text: string): JsonRecord {
  const value = text.length > JSON_LENGTH_MAX ? undefined : parseJsonObject(text);
  if (value !== undefined) return value;
  throw invalidValue(name, text, `a JSON object of at most ${JSON_LENGTH_MAX} characters`);
}

/** Returns undefined if `text` is not a JSON object. */
export function parseJsonObject(text: string): JsonRecord | undefined {
  try {
    const value: unknown = JSON.parse(text);
    return isJsonRecord(value) ? value : undefined;
  } catch {
    return undefined;
  }
}

/** Whether `text` is empty or `{}`. Clients remove a JSON attribute with either. */
export function isCleared(text: string): boolean {
  return /^(?:\{\s*\})?$/.test(text.trim());
}

/** Throws unless the value turns off a feature that KQueuey does not have. */
export function requireCleared(name: string, text: string, feature: string): void {
  if (!isCleared(text)) throw invalidParameter(name, `KQueuey does not support ${feature}.`);
}

/** Creates the error for a value that is not as `expected` describes. */
export function invalidValue(name: string, text: string, expected: string): AwsError {
  return invalidParameter(
    "Attributes",
    `${name}: Invalid value [${echo(text)}]. Must be ${expected}.`,
  );
}

/** Creates the error for an attribute that does not exist or cannot be set. */
export function notSettable(name: string): AwsError {
  return invalidParameter(
    "AttributeName",
    `The attribute ${echo(name)} is unknown or cannot be set.`,
  );
}
