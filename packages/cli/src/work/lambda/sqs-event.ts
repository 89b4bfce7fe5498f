/** Encodes messages as the event with which AWS Lambda invokes a function for an SQS queue. */
import type { Message } from "@kqueuey/client";
import { FAN_IN_RECEIVE_ATTRIBUTES, type HotAttribute } from "@kqueuey/contract";
import { attributesDigest, isBinary, nodeDigests, sqsContentOf } from "@kqueuey/server";
import type { Environment } from "../job-metadata.ts";
import { arnOf, regionOf } from "./lambda-environment.ts";

/** The client's messages also have their attributes with the data types, which its public interface leaves out. */
interface TypedMessage extends Message {
  readonly typedAttributes?: readonly HotAttribute[];
}

/** Returns the event as JSON. As in the SQS API, a body that is not UTF-8 is in base64. */
export function encodeSqsEvent(messages: readonly Message[], env: Environment): Uint8Array {
  return Buffer.from(JSON.stringify({ Records: messages.map((each) => recordOf(each, env)) }));
}

function recordOf(message: TypedMessage, env: Environment): object {
  const { deadLetterSource, typedAttributes = [] } = message;
  const { body, attributes } = sqsContentOf(message.body, typedAttributes, "json");
  return {
    messageId: message.id,
    receiptHandle: message.receiptHandle,
    body,
    attributes: {
      ApproximateReceiveCount: `${message.attempt}`,
      AWSTraceHeader: message.traceHeader,
      SentTimestamp: `${message.sentAtMs}`,
      SequenceNumber: message.sequenceNumber,
      MessageGroupId: message.groupId,
      SenderId: message.sender,
      MessageDeduplicationId: message.deduplicationId,
      ApproximateFirstReceiveTimestamp: `${message.firstReceivedAtMs}`,
      DeadLetterQueueSourceArn: deadLetterSource && arnOf("sqs", deadLetterSource, env),
      ...fanInAttributesOf(message),
    },
    messageAttributes: Object.fromEntries(
      attributes.map((attribute) => [attribute.name, attributeValueOf(attribute)]),
    ),
    md5OfMessageAttributes:
      attributes.length === 0 ? undefined : attributesDigest(nodeDigests, attributes),
    md5OfBody: nodeDigests.md5(Buffer.from(body)),
    eventSource: "aws:sqs",
    eventSourceARN: arnOf("sqs", message.queue, env),
    awsRegion: regionOf(env),
  };
}

/** Returns the system attributes that the SQS API has for a parent or a child. */
function fanInAttributesOf({ children, hasParent }: Message): object {
  const names = FAN_IN_RECEIVE_ATTRIBUTES;
  return {
    ...(hasParent === true && { [names.hasParent]: "true" }),
    ...(children && {
      [names.total]: `${children.total}`,
      [names.done]: `${children.done}`,
      [names.failed]: `${children.failed}`,
      [names.pending]: `${children.pending}`,
      [names.failedIndexes]: children.failed > 0 ? children.failedIndexes.join(",") : undefined,
    }),
  };
}

function attributeValueOf({ type, value }: HotAttribute): object {
  const bytes = Buffer.from(value);
  const content = isBinary(type)
    ? { binaryValue: bytes.toString("base64") }
    : { stringValue: bytes.toString() };
  return { stringListValues: [], binaryListValues: [], dataType: type, ...content };
}
