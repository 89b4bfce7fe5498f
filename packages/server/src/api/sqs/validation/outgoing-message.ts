/** Reads a message for SendMessage or SendMessageBatch: validates its members and computes its digests and size. */
import { encodeUtf8 } from "@kqueuey/base";
import type { KQueueyError } from "@kqueuey/contract";
import {
  type MessageAttribute,
  type NewMessage,
  OMIT_COUNTS,
  type SendResult,
} from "../../../broker/broker.ts";
import { AwsError, missingParameter } from "../../aws/aws-error.ts";
import { ALLOWED_CHARACTERS, hasAllowedCharacters } from "../../aws/characters.ts";
import { type Members, optionalInteger, optionalString, requiredString } from "../../aws/input.ts";
import { sqsErrorOf } from "../broker-errors.ts";
import type { SqsCall } from "../call.ts";
import { invalidParameter } from "../errors.ts";
import { isWithinRange } from "../limits.ts";
import { attributesDigest, digestOf } from "../protocol/message-digest.ts";
import { isFifoQueueName } from "../queue-url.ts";
import { checkFifoId, NOT_FOR_THIS_TYPE } from "./fifo-attributes.ts";
import { type CompletedDelivery, readJobRequest } from "./job-options.ts";
import { attributesBytes, readMessageAttributes } from "./message-attributes.ts";
import {
  DEDUPLICATION_ATTRIBUTE,
  isTraceHeader,
  readSystemAttributes,
} from "./system-attributes.ts";

/** A validated message, with the digests for its response. */
export interface OutgoingMessage {
  readonly message: NewMessage;
  /** The size of the body and attributes, which counts against the queue's maximum message size. */
  readonly bytes: number;
  readonly digests: MessageDigests;
  /** The delivery that the send acknowledges, if the message has `kqueuey.completes`. */
  readonly completes: CompletedDelivery | undefined;
}

/** The digest members of a send response. Attribute digests are present only if the message has such attributes. */
export type MessageDigests = {
  readonly MD5OfMessageBody: string;
  readonly MD5OfMessageAttributes?: string;
  readonly MD5OfMessageSystemAttributes?: string;
};

/** Reads MessageBody, DelaySeconds, the FIFO ids, MessageAttributes and MessageSystemAttributes. Throws `AwsError`. */
export function readOutgoingMessage(call: SqsCall, input: Members, queue: string): OutgoingMessage {
  const text = requiredString(input, "MessageBody");
  const grouping = readGrouping(input, queue);
  const delaySeconds = optionalInteger(input, "DelaySeconds");
  const { delaySeconds: range } = call.limits;
  if (delaySeconds !== undefined && !isWithinRange(range, delaySeconds)) {
    throw invalidParameter(
      "DelaySeconds",
      delaySeconds,
      `DelaySeconds must be >= ${range.min} and <= ${range.max}.`,
    );
  }
  if (!hasAllowedCharacters(text)) {
    throw new AwsError(
      "InvalidMessageContents",
      `Invalid characters found. Valid unicode characters are ${ALLOWED_CHARACTERS}`,
    );
  }
  const attributes = readMessageAttributes(input);
  const system = readSystemAttributes(input);
  // `Buffer.from` allocates short strings from Node's shared pool.
  const body = Buffer.from(text);
  const bodyDigest = call.digests.md5(body);
  const traceHeader = system.traceHeader ?? call.traceHeader;
  // Most messages have no delay and no trace header, and spreading optional members costs as much as the digest.
  const plain = { body, bodyMd5: digestOf(bodyDigest), attributes };
  const isDelayed = delaySeconds !== undefined && !isFifoQueueName(queue);
  const delayed = isDelayed
    ? { delayMs: delaySeconds * 1_000, retainsFromDue: false, ...plain }
    : plain;
  const grouped = grouping === undefined ? delayed : { ...delayed, ...grouping };
  const keyed = withDeduplicationId(grouped, system.deduplicationId);
  const traced = traceHeader === undefined ? keyed : { traceHeader, ...keyed };
  const request = attributes.length === 0 ? undefined : readJobRequest(attributes);
  const message =
    request === undefined
      ? traced
      : { ...traced, attributes: request.attributes, job: request.job };
  const { fanIn } = system;
  return {
    message: fanIn === undefined ? message : { ...message, job: { ...request?.job, ...fanIn } },
    completes: request?.completes,
    bytes: body.length + attributesBytes(attributes),
    digests: writeDigests(call, bodyDigest, { attributes, system: system.all }),
  };
}

/** Adds the key from the system attribute. In a FIFO queue, it takes the place of MessageDeduplicationId. */
function withDeduplicationId(message: NewMessage, deduplicationId: string | undefined): NewMessage {
  if (deduplicationId === undefined || deduplicationId === message.deduplicationId) return message;
  if (message.deduplicationId === undefined) return { deduplicationId, ...message };
  const reason = "It differs from MessageDeduplicationId. Set only one of them.";
  throw invalidParameter(DEDUPLICATION_ATTRIBUTE, deduplicationId, reason);
}

function writeDigests(
  call: SqsCall,
  bodyDigest: string,
  given: {
    readonly attributes: readonly MessageAttribute[];
    readonly system: readonly MessageAttribute[];
  },
): MessageDigests {
  const { attributes, system } = given;
  if (attributes.length === 0 && system.length === 0) return { MD5OfMessageBody: bodyDigest };
  return {
    MD5OfMessageBody: bodyDigest,
    ...(attributes.length === 0
      ? {}
      : { MD5OfMessageAttributes: attributesDigest(call.digests, attributes) }),
    ...(system.length === 0
      ? {}
      : { MD5OfMessageSystemAttributes: attributesDigest(call.digests, system) }),
  };
}

/** Reads MessageGroupId and MessageDeduplicationId. Also rejects a per-message delay on a FIFO queue. */
function readGrouping(
  input: Members,
  queue: string,
): Pick<NewMessage, "groupId" | "deduplicationId"> | undefined {
  const deduplicationId = optionalString(input, "MessageDeduplicationId");
  const groupId = optionalString(input, "MessageGroupId");
  if (isFifoQueueName(queue)) {
    const delay = optionalInteger(input, "DelaySeconds") ?? 0;
    if (delay > 0) {
      throw invalidParameter(
        "DelaySeconds",
        delay,
        "The request include parameter that is not valid for this queue type.",
      );
    }
    if (groupId === undefined) throw missingParameter("MessageGroupId");
  } else if (deduplicationId !== undefined) {
    throw invalidParameter("MessageDeduplicationId", deduplicationId, NOT_FOR_THIS_TYPE);
  }
  if (groupId === undefined) return undefined;
  checkFifoId("MessageGroupId", groupId);
  if (deduplicationId === undefined) return { groupId };
  checkFifoId("MessageDeduplicationId", deduplicationId);
  return { groupId, deduplicationId };
}

/**
 * Returns the HTTP trace header if it is valid as an AWSTraceHeader attribute. An invalid or oversized header is
 * ignored.
 */
export function usableTraceHeader(header: string | undefined): string | undefined {
  if (header === undefined || !hasAllowedCharacters(header)) return undefined;
  return isTraceHeader(encodeUtf8(header)) ? header : undefined;
}

/** The response members for a stored message. `SequenceNumber` is included if the queue assigns one. */
export function sentMessage(
  { messageId, sequenceNumber }: Extract<SendResult, { ok: true }>,
  digests: MessageDigests,
): Members {
  return sequenceNumber === undefined
    ? { MessageId: messageId, ...digests }
    : { MessageId: messageId, SequenceNumber: sequenceNumber, ...digests };
}

/** Creates the SQS error for a rejected message. A size error states the queue's own limit. */
export async function rejectedMessageError(
  call: SqsCall,
  queue: string,
  rejection: { readonly error: KQueueyError | "too-large"; readonly inBatch: boolean },
): Promise<AwsError> {
  const { error, inBatch } = rejection;
  if (error !== "too-large" && error.code !== "MESSAGE_TOO_LARGE") return sqsErrorOf(error);
  // Prefer the limit from the error. Other messages of the batch are already stored, and their results must be returned
  // even if the queue cannot be described.
  const known = error === "too-large" ? undefined : error.details["maximum"];
  const maximum =
    known ??
    (await call.broker.describeQueue(call.context, queue, OMIT_COUNTS)).attributes
      .maximumMessageBytes;
  const what = inBatch ? "cannot be validated" : "are invalid";
  return new AwsError(
    "InvalidParameterValue",
    `One or more parameters ${what}. Reason: Message must be shorter than ${maximum} bytes.`,
  );
}
