/** Validates a published message, and builds the topic fields of its body record. */
import type { WallTimeMs } from "@kqueuey/base";
import {
  describeOutOfRange,
  errorWithReason,
  KQueueyError,
  RELAXED_LIMITS,
  usesFanIn,
} from "@kqueuey/contract";
import { type BodyRecord, measureEnvelope } from "@kqueuey/queue";
import { hasSlot, storedOptionsOf, validateJobOptions } from "../messages/job-options.ts";
import { sizeWithAttributes } from "../messages/message-limits.ts";
import type { PublishedMessage, TopicAddress } from "../publish-api.ts";
import type { TopicRoute } from "./topic-source.ts";

/** The settings from which a native publish gets the ARN and the URLs of its envelope. */
export interface AddressDeps {
  /** An in-process cluster has none, and uses the defaults of a server. */
  readonly snsIdentity:
    | (() => { readonly region: string; readonly account: string; readonly baseUrl: string })
    | undefined;
}

const DEFAULT_IDENTITY = {
  region: "us-east-1",
  account: "000000000000",
  baseUrl: "http://localhost",
};
const MESSAGE_BYTES_MAX = RELAXED_LIMITS.maximumMessageBytes.max;

/** Returns the address of a topic for a call that brings none. */
export function addressOf(deps: AddressDeps, topic: string): TopicAddress {
  const { region, account, baseUrl } = deps.snsIdentity?.() ?? DEFAULT_IDENTITY;
  return { topicArn: `arn:aws:sns:${region}:${account}:${topic}`, baseUrl };
}

/** Returns why a topic cannot take a message. The result does not depend on any setting that can change. */
export function validatePublished(
  message: PublishedMessage,
  isFifo: boolean,
): KQueueyError | undefined {
  const problem = unsupportedOption(message, isFifo);
  if (problem !== undefined) return new KQueueyError("INVALID_ARGUMENT", problem);
  const bytes = sizeWithAttributes(message);
  if (bytes <= MESSAGE_BYTES_MAX) return validateJobOptions(message, { isFifo: false });
  return new KQueueyError(
    "MESSAGE_TOO_LARGE",
    `the message has ${bytes} bytes including its attributes; the maximum for a topic is ${MESSAGE_BYTES_MAX}`,
    { details: { bytes, maximum: MESSAGE_BYTES_MAX } },
  );
}

/** Returns an error if a message lacks the deduplication id that the topic's current settings require. */
export function findMissingKey(
  messages: readonly PublishedMessage[],
  { fifo }: TopicRoute,
): KQueueyError | undefined {
  if (fifo?.contentBasedDeduplication !== false) return undefined;
  if (messages.every((each) => each.deduplicationId !== undefined || each.isKeyOptional))
    return undefined;
  return errorWithReason(
    "deduplication-id-required",
    "The topic should either have ContentBasedDeduplication enabled or MessageDeduplicationId provided explicitly",
  );
}

/** Returns the topic fields of a message's record. It measures the envelope only if a copy may have one. */
export function topicFieldsOf(
  { body, attributes, subject = "" }: PublishedMessage,
  { topicArn: arn, baseUrl }: TopicAddress,
  sentAtMs: WallTimeMs,
  hasEnvelope: boolean,
): BodyRecord["topic"] {
  if (!hasEnvelope) return { arn, subject: "", baseUrl: "", envelopeBytes: 0 };
  const topic = { arn, subject, baseUrl };
  return { envelopeBytes: measureEnvelope({ body, attributes, sentAtMs }, topic), ...topic };
}

function unsupportedOption(message: PublishedMessage, isFifo: boolean): string | undefined {
  const { delayMs, job } = message;
  if (hasSlot(message) || job?.maxDelayMs !== undefined || (job?.keepResultMs ?? 0) !== 0)
    return "a published message cannot have a slot or a result: send it to a queue instead";
  if (usesFanIn(job))
    return "a published message cannot be a parent or a child, because it may have any number of copies: send it to a queue instead";
  const { priority, ttlMs } = storedOptionsOf(message);
  if (isFifo && (delayMs ?? priority ?? ttlMs) !== undefined)
    return "a message for a FIFO topic cannot have a delay, priority or time to live: use a standard topic";
  if (isFifo && message.groupId === undefined)
    return "a message for a FIFO topic must have a group id";
  return delayMs === undefined
    ? undefined
    : describeOutOfRange("delay_ms", delayMs, RELAXED_LIMITS.messageDelayMs);
}
