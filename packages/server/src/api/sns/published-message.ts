/** Reads and validates the message of Publish, or of one entry of PublishBatch. */
import type { MessageAttribute } from "../../broker/broker.ts";
import type { PublishedMessage } from "../../broker/publish-api.ts";
import { echo } from "../../http/echo.ts";
import { AwsError } from "../aws/aws-error.ts";
import { hasMember, type Members, optionalString, structureMap } from "../aws/input.ts";
import { checkFifoId } from "../sqs/validation/fifo-attributes.ts";
import { readMessageAttributes } from "../sqs/validation/message-attributes.ts";
import { parseJsonObject } from "./attribute-values.ts";
import type { SnsCall } from "./call.ts";
import { invalidParameter } from "./errors.ts";

const ATTRIBUTES_MAX = 64;
/** Amazon SNS accepts 100 characters, although its documentation says "less than 100". */
const SUBJECT = /^\P{Cc}{1,100}$/u;

/** The size of a message and the names, types and values of its attributes. The message need not be valid. */
export function publishedBytes(input: Members): number {
  let bytes = memberBytes(input, "Message");
  for (const [name, value] of structureMap(input, "MessageAttributes")) {
    bytes += Buffer.byteLength(name) + memberBytes(value, "DataType");
    bytes += memberBytes(value, "StringValue") + memberBytes(value, "BinaryValue", "base64");
  }
  return bytes;
}

function memberBytes(input: Members, name: string, encoding?: "base64"): number {
  return Buffer.byteLength(optionalString(input, name) ?? "", encoding);
}

/** Reads a message without checking its size. Throws `AwsError`. */
export function readPublishedMessage(
  { traceHeader }: SnsCall,
  input: Members,
  topic: string,
): PublishedMessage {
  const body = Buffer.from(readBody(input));
  const subject = optionalString(input, "Subject");
  if (subject !== undefined && !SUBJECT.test(subject)) {
    throw invalidParameter(
      "Subject",
      "It must have 1 to 100 characters and no control characters.",
    );
  }
  const message = {
    body,
    subject,
    attributes: readAttributes(input),
    ...readGrouping(input, topic),
  };
  return traceHeader === undefined ? message : { traceHeader, ...message };
}

function readBody(input: Members): string {
  const text = optionalString(input, "Message") ?? "";
  const structure = optionalString(input, "MessageStructure") ?? "";
  const body = structure === "" || text === "" ? text : selectBody(text, structure);
  if (body === "") throw invalidParameter("Message", "Empty message");
  return body;
}

/** Selects the text for queues from a message that has one text per protocol. */
function selectBody(text: string, structure: string): string {
  if (structure !== "json")
    throw invalidParameter("MessageStructure", "The only valid value is json.");
  const { default: fallback, sqs } = parseJsonObject(text) ?? {};
  if (typeof fallback === "string") return typeof sqs === "string" ? sqs : fallback;
  throw invalidParameter(
    "MessageStructure",
    'The Message must be a JSON object whose entry "default" is a string.',
  );
}

function readAttributes(input: Members): readonly MessageAttribute[] {
  for (const [name, value] of structureMap(input, "MessageAttributes")) checkAttribute(name, value);
  try {
    return readMessageAttributes(input, ATTRIBUTES_MAX);
  } catch (error) {
    throw error instanceof AwsError ? new AwsError("ParameterValueInvalid", error.message) : error;
  }
}

/** Checks the rules that SNS adds to those of SQS. */
function checkAttribute(name: string, value: Members): void {
  if (!hasMember(value, "DataType")) {
    throw new AwsError(
      "ValidationError",
      `The message attribute '${echo(name)}' must have a DataType.`,
    );
  }
  if (/^\w+\.$/.test(optionalString(value, "DataType") ?? "")) {
    const text = `The message attribute '${echo(name)}' has an invalid message attribute type: a label must follow the period.`;
    throw new AwsError("ParameterValueInvalid", text);
  }
  if (/^kqueuey\./i.test(name)) {
    const text = `The message attribute name '${echo(name)}' is reserved for job options, which the SNS API does not support.`;
    throw new AwsError("ParameterValueInvalid", text);
  }
}

function readGrouping(
  input: Members,
  topic: string,
): Pick<PublishedMessage, "groupId" | "deduplicationId"> | undefined {
  const groupId = optionalString(input, "MessageGroupId");
  const deduplicationId = optionalString(input, "MessageDeduplicationId");
  const isFifo = topic.endsWith(".fifo");
  if (!isFifo && deduplicationId !== undefined) {
    throw invalidParameter("MessageDeduplicationId", "It is valid only for FIFO topics.");
  }
  if (groupId === undefined) {
    if (isFifo) throw invalidParameter("MessageGroupId", "It is required for FIFO topics.");
    return undefined;
  }
  checkFifoId("MessageGroupId", groupId);
  if (deduplicationId === undefined) return { groupId };
  checkFifoId("MessageDeduplicationId", deduplicationId);
  return { groupId, deduplicationId };
}
