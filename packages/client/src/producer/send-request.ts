/** Chooses the encoding of a send request. The cluster recognises a retry in either encoding. */

import {
  encodePackedSendRequest,
  encodeSendRequest,
  RELAXED_LIMITS,
  type WireWriter,
} from "@kqueuey/contract";
import type { OutgoingMessage } from "./outgoing-message.ts";

/** Writes the request in the cheapest encoding that can hold its messages. */
export function writeSendRequest(
  writer: WireWriter,
  head: { readonly queue: string; readonly omitSuccesses: boolean; readonly requestId: string },
  messages: readonly OutgoingMessage[],
): void {
  if (!messages.every(isPackable)) {
    encodeSendRequest(writer, { messages, ...head });
    return;
  }
  const metadata = messages.some(hasMetadata) ? messages : undefined;
  const bodyBytes = new Uint32Array(messages.length);
  const bodies = messages.map((message, at) => {
    bodyBytes[at] = message.bodyBytes;
    return message.body;
  });
  encodePackedSendRequest(writer, { bodies, bodyBytes, metadata, ...head });
}

function hasMetadata({ attributes, traceHeader }: OutgoingMessage): boolean {
  return attributes !== undefined || traceHeader !== undefined;
}

/** A message with too many attributes is not packed, so that the node rejects only that message. */
function isPackable(message: OutgoingMessage): boolean {
  const { delayMs, attributes, groupId, deduplicationId, job } = message;
  if ((delayMs ?? groupId ?? deduplicationId ?? job) !== undefined) return false;
  return attributes === undefined || attributes.length <= RELAXED_LIMITS.attributesPerMessage.max;
}
