/** The SQS ReceiveMessage action. */
import { encodeUtf8 } from "@kqueuey/base";
import {
  BODY_ENCODING_ATTRIBUTE,
  FAN_IN_RECEIVE_ATTRIBUTES as FAN_IN,
  KQueueyError,
} from "@kqueuey/contract";
import type { Delivery, ReceivedMessage, ReceiveOptions } from "../../../broker/broker.ts";
import { type Members, optionalInteger, optionalString } from "../../aws/input.ts";
import { replaceForbidden } from "../../aws/xml.ts";
import type { SqsAction, SqsCall } from "../call.ts";
import { withReason } from "../dead-letter-attributes.ts";
import { invalidParameter } from "../errors.ts";
import { isWithinRange, type SqsLimits } from "../limits.ts";
import { type SqsContent, sqsContentOf } from "../protocol/message-content.ts";
import { attributesDigest, hexOf } from "../protocol/message-digest.ts";
import { isFifoQueueName, queueArn, queueNameOf } from "../queue-url.ts";
import {
  type AttributeSelection,
  readAttributeSelection,
  readSystemSelection,
  type SystemSelection,
} from "../validation/attribute-selection.ts";
import { checkFifoId, NOT_FOR_THIS_TYPE } from "../validation/fifo-attributes.ts";
import { writeMessageAttributes } from "../validation/message-attributes.ts";
import { checkVisibilityTimeout } from "../validation/visibility-timeout.ts";

/** Receives messages. With a wait time, it long-polls until the first message is available. */
export const receiveMessage: SqsAction = async (call, input) => {
  const queue = queueNameOf(input);
  const options = readOptions(input, queue, call.limits);
  const selections: Selections = {
    system: readSystemSelection(input),
    user: readAttributeSelection(input),
  };
  const delivery = await receiveOrWait(call, queue, options);
  if (delivery === undefined) return { output: {} };
  if (delivery.messages.length === 0) {
    delivery.written();
    return { output: {} };
  }
  return { output: writeDelivery(call, delivery, selections), delivery };
};

/**
 * Returns undefined if a long poll timed out while the queue was at its in-flight limit, or if the queue was
 * deleted during the wait. A short poll gets an error instead.
 */
async function receiveOrWait(
  call: SqsCall,
  queue: string,
  options: ReceiveOptions,
): Promise<Delivery | undefined> {
  try {
    return await call.broker.receive(call.context, queue, options);
  } catch (error) {
    if (!KQueueyError.is(error) || error.details["waitMs"] === undefined) throw error;
    if (error.code !== "LIMIT_REACHED" && error.code !== "QUEUE_NOT_FOUND") throw error;
    return undefined;
  }
}

interface Selections {
  readonly system: SystemSelection;
  readonly user: AttributeSelection;
}

function readOptions(input: Members, queue: string, limits: SqsLimits): ReceiveOptions {
  const maxMessages = optionalInteger(input, "MaxNumberOfMessages") ?? 1;
  const { receiveMessages, waitSeconds: waits, inFlightMax } = limits;
  if (!isWithinRange(receiveMessages, maxMessages)) {
    throw invalidParameter(
      "MaxNumberOfMessages",
      maxMessages,
      `Must be between ${receiveMessages.min} and ${receiveMessages.max}, if provided.`,
    );
  }
  const waitSeconds = optionalInteger(input, "WaitTimeSeconds");
  if (waitSeconds !== undefined && !isWithinRange(waits, waitSeconds)) {
    throw invalidParameter(
      "WaitTimeSeconds",
      waitSeconds,
      `Must be >= ${waits.min} and <= ${waits.max}, if provided.`,
    );
  }
  const visibilitySeconds = optionalInteger(input, "VisibilityTimeout");
  if (visibilitySeconds !== undefined) checkVisibilityTimeout(limits, visibilitySeconds);
  const attempt = optionalString(input, "ReceiveRequestAttemptId");
  if (attempt !== undefined) {
    if (!isFifoQueueName(queue)) {
      throw invalidParameter("ReceiveRequestAttemptId", attempt, NOT_FOR_THIS_TYPE);
    }
    checkFifoId("ReceiveRequestAttemptId", attempt);
  }
  return {
    maxMessages,
    usesSqsHandles: true,
    ...(visibilitySeconds === undefined ? {} : { visibilityTimeoutMs: visibilitySeconds * 1_000 }),
    ...(waitSeconds === undefined ? {} : { waitMs: waitSeconds * 1_000 }),
    ...(inFlightMax === undefined ? {} : { inFlightMax }),
    ...(attempt === undefined ? {} : { attemptId: attempt }),
  };
}

/**
 * Formats the received messages. If formatting throws, the messages are returned to the queue before the error is
 * reported.
 */
function writeDelivery(call: SqsCall, delivery: Delivery, selections: Selections): Members {
  try {
    return {
      Messages: delivery.messages.map((message) => writeMessage(call, message, selections)),
    };
  } catch (error) {
    delivery.undelivered();
    throw error;
  }
}

function writeMessage(call: SqsCall, message: ReceivedMessage, selections: Selections): Members {
  const content = sqsContentOf(
    message.body,
    selections.user(withReason(message)),
    call.protocol === "json" ? "json" : "xml",
  );
  const { attributes } = content;
  const system = writeSystemAttributes(call, message, content, selections.system);
  return {
    MessageId: message.messageId,
    ReceiptHandle: message.receiptHandle,
    MD5OfBody: bodyDigest(call, message, content),
    Body: content.body,
    ...(Object.keys(system).length === 0 ? {} : { Attributes: system }),
    // The digest covers the attributes that are returned, not all that are stored.
    ...(attributes.length === 0
      ? {}
      : {
          MD5OfMessageAttributes: attributesDigest(call.digests, attributes),
          MessageAttributes: writeMessageAttributes(attributes),
        }),
  };
}

function bodyDigest(
  call: SqsCall,
  { body, bodyMd5 }: ReceivedMessage,
  content: SqsContent,
): string {
  if (content.isEncoded) return call.digests.md5(encodeUtf8(content.body));
  return bodyMd5 === undefined ? call.digests.md5(body) : hexOf(bodyMd5);
}

function writeSystemAttributes(
  call: SqsCall,
  message: ReceivedMessage,
  { isEncoded }: SqsContent,
  isSelected: SystemSelection,
): Readonly<Record<string, string>> {
  const written: Record<string, string> = {};
  const add = (name: string, value: string | number | undefined): void => {
    if (value !== undefined && isSelected(name)) written[name] = String(value);
  };
  const source = message.deadLetterSource;
  add("SenderId", message.sender);
  add("SentTimestamp", message.sentAtMs);
  add("ApproximateReceiveCount", message.receiveCount);
  add("ApproximateFirstReceiveTimestamp", message.firstReceivedAtMs);
  add("SequenceNumber", message.sequenceNumber);
  add("MessageDeduplicationId", message.deduplicationId);
  add("MessageGroupId", message.isFromFifoTopic ? undefined : message.groupId);
  add("AWSTraceHeader", message.traceHeader);
  add(
    "DeadLetterQueueSourceArn",
    source === undefined ? undefined : queueArn(call.identity, source),
  );
  add("kqueuey.fencingToken", message.fencingToken);
  add("kqueuey.lastError", message.lastFailure && replaceForbidden(message.lastFailure));
  if (isEncoded) add(BODY_ENCODING_ATTRIBUTE, "base64");
  if (message.hasParent) add(FAN_IN.hasParent, "true");
  const { children } = message;
  if (children === undefined) return written;
  add(FAN_IN.total, children.total);
  add(FAN_IN.done, children.done);
  add(FAN_IN.failed, children.failed);
  add(FAN_IN.pending, children.pending);
  if (children.failed > 0) add(FAN_IN.failedIndexes, children.failedIndexes.join(","));
  return written;
}
