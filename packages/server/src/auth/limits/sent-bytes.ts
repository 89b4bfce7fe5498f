/**
 * Measures calls for the `bytesPerSecond` limit. Everything counts that the caller can fill with data of its own and
 * the cluster stores. Otherwise a key could avoid the limit by putting its payload into attributes.
 */

import { MetadataReader, type PackedBodies } from "@kqueuey/contract";
import type { Broker, LeaseExtension, LeaseRelease, NewMessage } from "../../broker/broker.ts";
import type { Completion } from "../../broker/job-api.ts";
import type { PublishedMessage } from "../../broker/publish-api.ts";
import type { SubscriptionChanges, TopicChanges } from "../../broker/topic-api.ts";

/** The bytes of the messages' bodies, attributes, trace headers, ids and slots. */
export function messageBytes(messages: readonly NewMessage[]): number {
  let bytes = 0;
  for (const { body, attributes, traceHeader, groupId, deduplicationId, job } of messages) {
    bytes += body.length + textBytes(traceHeader) + textBytes(groupId) + textBytes(deduplicationId);
    if (job !== undefined) bytes += textBytes(job.slot) + textBytes(job.uniqueSlot);
    for (const { name, type, value } of attributes) {
      bytes += textBytes(name) + textBytes(type) + value.length;
    }
  }
  return bytes;
}

/** The same count as `messageBytes`, for packed messages. */
export function packedBytes({ bytes: bodies, metadata }: PackedBodies): number {
  let bytes = bodies.length;
  if (metadata === undefined) return bytes;
  const reader = new MetadataReader(metadata.bytes);
  for (const length of metadata.lengths) {
    reader.nextItem(length);
    bytes += reader.traceEnd - reader.traceStart;
    while (reader.nextAttribute()) {
      bytes += reader.nameEnd - reader.nameStart;
      bytes += reader.typeEnd - reader.typeStart;
      bytes += reader.valueEnd - reader.valueStart;
    }
  }
  return bytes;
}

/** The bytes of published messages with their subjects. Each counts once, however many copies it has. */
export function publishedBytes(messages: readonly PublishedMessage[]): number {
  return messages.reduce((sum, { subject }) => sum + textBytes(subject), messageBytes(messages));
}

/** The bytes of the failure texts of released messages. */
export function failureBytes(entries: readonly LeaseRelease[]): number {
  let bytes = 0;
  for (const { failure, stack } of entries) bytes += textBytes(failure) + textBytes(stack);
  return bytes;
}

/** The bytes of the progress texts of extended leases. */
export function progressBytes(entries: readonly LeaseExtension[]): number {
  let bytes = 0;
  for (const { progress } of entries) bytes += textBytes(progress);
  return bytes;
}

/** The bytes of a result or its omission reason, and of the follow-up messages. */
export function completionBytes({ result, omissionReason, messages }: Completion): number {
  return (
    (result?.length ?? textBytes(omissionReason)) +
    messageBytes(messages.map(({ message }) => message))
  );
}

/** The bytes of a queue's tags, of its text attributes, such as its policy, and of the ids in its group overrides. */
export function queueTextBytes({
  attributes,
  extra,
  tags = {},
}: Parameters<Broker["setQueueAttributes"]>[2]): number {
  const texts = [...Object.entries(extra), ...Object.entries(tags)];
  const groups = Object.keys(attributes.jobs?.groupOverrides?.groups ?? {});
  return [...texts.flat(), ...groups].reduce((sum, text) => sum + textBytes(text), 0);
}

/** The bytes of the tags, the text attributes and the filter of a topic or a subscription. */
export function topicTextBytes({
  extra = {},
  tags = {},
  filter,
}: TopicChanges & SubscriptionChanges): number {
  const texts = [...Object.entries(extra), ...Object.entries(tags)].flat();
  return texts.reduce((sum, text) => sum + textBytes(text), textBytes(filter));
}

function textBytes(text: string | undefined): number {
  return text === undefined ? 0 : Buffer.byteLength(text);
}
