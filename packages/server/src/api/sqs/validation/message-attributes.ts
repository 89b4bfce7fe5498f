/** Reads message attributes from a request, validating them by the SQS rules, and formats them for a response. */
import { decodeUtf8, encodeUtf8 } from "@kqueuey/base";
import { isSqsNumber } from "@kqueuey/contract";
import type { MessageAttribute } from "../../../broker/broker.ts";
import { echo } from "../../../http/echo.ts";
import { AwsError } from "../../aws/aws-error.ts";
import { decodeBase64, encodeBase64 } from "../../aws/base64.ts";
import { ALLOWED_CHARACTERS, hasAllowedCharacters } from "../../aws/characters.ts";
import { hasItems, type Members, optionalString, structureMap } from "../../aws/input.ts";
import { invalidParameter } from "../errors.ts";
import { isBinary } from "../protocol/message-digest.ts";

const ATTRIBUTES_MAX = 10;
const NAME_CHARACTERS_MAX = 256;
const TYPE_CHARACTERS_MAX = 256;

function invalid(message: string): AwsError {
  return new AwsError("InvalidParameterValue", message);
}

/** Reads and validates `MessageAttributes`, keeping the order of the request. */
export function readMessageAttributes(
  input: Members,
  countMax: number = ATTRIBUTES_MAX,
): readonly MessageAttribute[] {
  const entries = structureMap(input, "MessageAttributes");
  if (entries.length === 0) return NO_ATTRIBUTES;
  if (entries.length > countMax) {
    throw invalid(
      `Number of message attributes [${entries.length}] exceeds the allowed maximum [${countMax}].`,
    );
  }
  return entries.map(([name, value]) => {
    checkName(name);
    return readAttribute(name, value);
  });
}

const NO_ATTRIBUTES: readonly MessageAttribute[] = [];

function checkName(name: string): void {
  if (name.length === 0 || name.length > NAME_CHARACTERS_MAX) {
    throw invalid(
      `The message attribute name '${echo(name)}' must have 1 to ${NAME_CHARACTERS_MAX} characters.`,
    );
  }
  // Amazon SQS also accepts non-ASCII Latin letters, although its guide does not say so.
  if (!/^[A-Za-z0-9_.\-À-ÖØ-öø-ɏ]+$/.test(name)) {
    throw invalid(
      `The message attribute name '${name}' is invalid. Attribute name can contain A-Z, a-z, 0-9, underscore (_), hyphen (-), and period (.) characters.`,
    );
  }
  if (/^(aws|amazon)\./i.test(name)) {
    throw invalid(
      `The message attribute name '${name}' is invalid. Names that begin with 'AWS.' or 'Amazon.' are reserved.`,
    );
  }
  if (name.startsWith(".") || name.endsWith(".") || name.includes("..")) {
    throw invalid(
      `The message attribute name '${name}' is invalid. It must not start or end with a period, or have periods in succession.`,
    );
  }
}

/** Reads and validates the type and value of one attribute. */
export function readAttribute(name: string, input: Members): MessageAttribute {
  if (hasItems(input, "StringListValues") || hasItems(input, "BinaryListValues")) {
    throw new AwsError("UnsupportedOperation", "Message attribute list values are not supported.");
  }
  const type = optionalString(input, "DataType") ?? "";
  if (type === "") {
    throw invalid(`The message attribute '${name}' must contain non-empty message attribute type.`);
  }
  if (type.length > TYPE_CHARACTERS_MAX || !/^(String|Number|Binary)(\.|$)/.test(type)) {
    throw invalid(
      `The message attribute '${name}' has an invalid message attribute type, the set of supported type prefixes is Binary, Number, and String.`,
    );
  }
  const value = isBinary(type) ? readBinary(name, type, input) : readText(name, type, input);
  return { name, type, value };
}

/** The data type without its custom label: "Number" for "Number.float". */
function baseType(type: string): string {
  const dot = type.indexOf(".");
  return dot < 0 ? type : type.slice(0, dot);
}

function emptyValue(name: string, type: string): AwsError {
  return invalid(
    `Message (user) attribute '${name}' must contain a non-empty value of type '${baseType(type)}'.`,
  );
}

function readBinary(name: string, type: string, input: Members): Uint8Array {
  const text = optionalString(input, "BinaryValue") ?? "";
  if (text === "") throw emptyValue(name, type);
  const bytes = decodeBase64(text);
  if (bytes === undefined) {
    throw new AwsError("MalformedInput", `The BinaryValue of '${name}' is not base64.`);
  }
  return bytes;
}

function readText(name: string, type: string, input: Members): Uint8Array {
  const text = optionalString(input, "StringValue") ?? "";
  if (text === "") throw emptyValue(name, type);
  if (!hasAllowedCharacters(text)) {
    throw invalid(
      `Invalid characters found in message (user) attribute '${name}'. Valid unicode characters are ${ALLOWED_CHARACTERS}.`,
    );
  }
  if (baseType(type) === "Number" && !isSqsNumber(text)) {
    throw invalid(`Can't cast the value of message (user) attribute '${name}' to a number.`);
  }
  return encodeUtf8(text);
}

/** Parses the value of the attribute `name`, if there is one. Throws InvalidParameterValue if it is binary. */
export function parseTextAttribute<T>(
  attributes: readonly MessageAttribute[],
  name: string,
  parse: (text: string, name: string) => T,
): T | undefined {
  const attribute = attributes.find((each) => each.name === name);
  if (attribute === undefined) return undefined;
  const { type, value } = attribute;
  if (isBinary(type)) throw invalidParameter(name, type, "The type must be String or Number.");
  return parse(decodeUtf8(value) ?? "", name);
}

/** The bytes that attributes add to a message's size: the name, type and value of each. */
export function attributesBytes(attributes: readonly MessageAttribute[]): number {
  let bytes = 0;
  for (const { name, type, value } of attributes) {
    bytes += encodeUtf8(name).length + encodeUtf8(type).length + value.length;
  }
  return bytes;
}

/** Formats the `MessageAttributes` of a received message. */
export function writeMessageAttributes(attributes: readonly MessageAttribute[]): Members {
  return Object.fromEntries(
    attributes.map(({ name, type, value }) => [
      name,
      isBinary(type)
        ? { BinaryValue: encodeBase64(value), DataType: type }
        : { StringValue: decodeUtf8(value) ?? "", DataType: type },
    ]),
  );
}
