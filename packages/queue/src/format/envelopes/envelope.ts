/**
 * Renders the SNS envelope, the JSON document in which a subscription without raw delivery gets a published message.
 * All copies of a message share one body record, so the envelope is built whenever a copy is shown.
 *
 * The bytes are a frozen format. A copy must have the same body and MD5 in every delivery, from a node of any version,
 * and its size was checked against its queue's limit. Every field that differs between copies has a fixed length.
 */
import { decodeUtf8, encodeUtf8 } from "@kqueuey/base";
import type { BodyAttribute, BodyRecord, TopicFields } from "../messages/body-record.ts";
import { toBase64, toTimestamp } from "./text-formats.ts";

/** The values in an envelope that the body record does not have. */
export interface EnvelopeIds {
  /** With `sequence`, what the publisher got in its response. */
  readonly messageId: string;
  readonly sequence: number;
  readonly subscription: number;
}

type Content = Pick<BodyRecord, "body" | "attributes" | "sentAtMs">;
type Topic = Omit<TopicFields, "envelopeBytes">;

/** Envelopes are not signed. This is the word "unsigned" in base64. */
const SIGNATURE = "dW5zaWduZWQ=";
const PLACEHOLDERS: EnvelopeIds = { messageId: subscriptionUuid(0), sequence: 0, subscription: 0 };

/** Returns the envelope of one copy. A native body that is not UTF-8 is given in base64. */
export function renderEnvelope(content: Content, topic: Topic, ids: EnvelopeIds): Uint8Array {
  const { arn, subject, baseUrl } = topic;
  const isFifo = isFifoTopic(topic);
  const text = decodeUtf8(content.body);
  const fields = JSON.stringify({
    Type: "Notification",
    MessageId: ids.messageId,
    SequenceNumber: isFifo ? sequenceNumberOf(ids.sequence) : undefined,
    TopicArn: arn,
    Subject: subject === "" ? undefined : subject,
    Message: text ?? toBase64(content.body),
    MessageEncoding: text === undefined ? "base64" : undefined,
    Timestamp: toTimestamp(content.sentAtMs),
    SignatureVersion: isFifo ? undefined : "1",
    Signature: isFifo ? undefined : SIGNATURE,
    SigningCertURL: isFifo ? undefined : `${baseUrl}/SimpleNotificationService-unsigned.pem`,
    UnsubscribeURL: `${baseUrl}/?Action=Unsubscribe&SubscriptionArn=${arn}:${subscriptionUuid(ids.subscription)}`,
    MessageAttributes:
      content.attributes.length === 0
        ? undefined
        : Object.fromEntries(content.attributes.map(attributeEntry)),
  });
  // These are the only characters that `JSON.stringify` leaves as they are and an SQS response cannot carry.
  return encodeUtf8(fields.replaceAll("\ufffe", "\\ufffe").replaceAll("\uffff", "\\uffff"));
}

/** Returns the size of a message's envelope, which is the same for all its copies. */
export function measureEnvelope(content: Content, topic: Topic): number {
  return renderEnvelope(content, topic, PLACEHOLDERS).length;
}

/** Whether a message was published to a FIFO topic. */
export function isFifoTopic({ arn }: Topic): boolean {
  return arn.endsWith(".fifo");
}

/** Returns the last part of a subscription's ARN. */
export function subscriptionUuid(id: number): string {
  return `00000000-0000-8000-8000-${id.toString(16).padStart(12, "0")}`;
}

/** Formats a FIFO sequence number as 20 digits with no leading zero. */
export function sequenceNumberOf(sequence: number): string {
  return `1${String(sequence).padStart(19, "0")}`;
}

/** A text attribute whose value is not UTF-8 is shown as a binary one. */
function attributeEntry({ name, type, value }: BodyAttribute): [string, object] {
  const isBinary = type.startsWith("Binary");
  const text = isBinary ? undefined : decodeUtf8(value);
  if (text !== undefined) return [name, { Type: type, Value: text }];
  return [name, { Type: isBinary ? type : "Binary", Value: toBase64(value) }];
}
