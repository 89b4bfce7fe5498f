/**
 * The rules for the body and the attributes of a message in the native API. The nodes enforce them, and a trial of a
 * topic's filters applies them too, so that it never reports a match for a message that cannot be published.
 */
import { type Limits, RELAXED_LIMITS } from "./limits.ts";

/** Matches a valid attribute name. */
export const ATTRIBUTE_NAME: RegExp = /^[A-Za-z0-9_.-]{1,256}$/;
const ATTRIBUTE_TYPE = /^(String|Number|Binary)(\.[^\0]{1,256})?$/;
const NUMBER = /^[+-]?(\d+\.?\d*|\.\d+)([eE][+-]?\d{1,3})?$/;
/** The maximum length of a value of the type Number. */
export const NUMBER_BYTES_MAX = 64;
/** The message attribute and the system attribute with which the SQS API marks a body that it has encoded in base64. */
export const BODY_ENCODING_ATTRIBUTE = "kqueuey.bodyEncoding";
/** The reason why a message without a body is refused. */
export const EMPTY_BODY = "the body is empty; it must have at least one byte";

interface Attribute {
  readonly name: string;
  readonly type: string;
  readonly value: Uint8Array | string;
}

/** Returns why a message with this body and these attributes would be refused, or undefined if they are valid. */
export function describeInvalidContent(
  body: Uint8Array | string,
  attributes: readonly Attribute[],
): string | undefined {
  return body.length === 0 ? EMPTY_BODY : describeInvalidAttributes(attributes, RELAXED_LIMITS);
}

/** Returns why the attributes of a message are invalid, or undefined if they are valid. */
export function describeInvalidAttributes(
  attributes: readonly Attribute[],
  limits: Limits,
): string | undefined {
  if (attributes.length === 0) return undefined;
  const { max } = limits.attributesPerMessage;
  if (attributes.length > max) {
    return `the message has ${attributes.length} attributes; at most ${max} are allowed`;
  }
  const names = new Set<string>();
  for (const attribute of attributes) {
    const { name } = attribute;
    if (!ATTRIBUTE_NAME.test(name)) {
      const shown = JSON.stringify(name.slice(0, 80));
      return `attribute name ${shown} must have 1 to 256 letters, digits, dots, hyphens and underscores`;
    }
    if (names.has(name)) return `attribute ${name} appears more than once`;
    names.add(name);
    const problem = describeInvalidValue(attribute);
    if (problem !== undefined) return `attribute ${name} ${problem}`;
  }
  return undefined;
}

function describeInvalidValue({ type, value }: Attribute): string | undefined {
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

function isNumber(value: Uint8Array | string): boolean {
  if (value.length > NUMBER_BYTES_MAX) return false;
  return NUMBER.test(typeof value === "string" ? value : String.fromCharCode(...value));
}
