/**
 * Measures calls for the `bytesPerSecond` limit. Everything counts that the caller can fill with data of its own and
 * the cluster stores. Otherwise a key could avoid the limit by putting its payload into attributes.
 */
import type { Broker, LeaseRelease, NewMessage } from "../../broker/broker.ts";

/** The bytes of the messages' bodies, attributes, trace headers and ids. */
export function messageBytes(messages: readonly NewMessage[]): number {
  let bytes = 0;
  for (const { body, attributes, traceHeader, groupId, deduplicationId } of messages) {
    bytes += body.length + textBytes(traceHeader) + textBytes(groupId) + textBytes(deduplicationId);
    for (const { name, type, value } of attributes) {
      bytes += textBytes(name) + textBytes(type) + value.length;
    }
  }
  return bytes;
}

/** The bytes of the failure texts of released messages. */
export function failureBytes(entries: readonly LeaseRelease[]): number {
  let bytes = 0;
  for (const { failure } of entries) bytes += textBytes(failure);
  return bytes;
}

/** The bytes of a queue's tags and of its text attributes, such as its policy. */
export function queueTextBytes({
  extra,
  tags = {},
}: Parameters<Broker["setQueueAttributes"]>[2]): number {
  const texts = [...Object.entries(extra), ...Object.entries(tags)];
  return texts.reduce((sum, [name, text]) => sum + textBytes(name) + textBytes(text), 0);
}

function textBytes(text: string | undefined): number {
  return text === undefined ? 0 : Buffer.byteLength(text);
}
