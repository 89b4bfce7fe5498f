/** Converts messages to the generated protobuf type, for the calls that do not use the codec of sends. */

import { create } from "@bufbuild/protobuf";
import {
  KQueueyError,
  NewMessageSchema,
  type NewMessage as ProtobufMessage,
  toDelayFields,
  usesFanIn,
} from "@kqueuey/contract";
import type { OutgoingMessage } from "./outgoing-message.ts";

const utf8 = new TextDecoder("utf-8", { ignoreBOM: true });

/** Converts the validated message of a schedule or an import. Throws INVALID_ARGUMENT for a parent or a child. */
export function toProtobufMessage(message: OutgoingMessage): ProtobufMessage {
  const { body, delayMs, traceHeader, groupId, deduplicationId, job } = message;
  if (usesFanIn(job)) {
    const text = "a scheduled or imported message cannot be a parent or a child: use fanOut";
    throw new KQueueyError("INVALID_ARGUMENT", text);
  }
  const {
    priority = "",
    ttlMs = 0,
    slot = "",
    uniqueSlot = "",
    maxDelayMs,
    keepResultMs = 0,
  } = job ?? {};
  return create(NewMessageSchema, {
    body: textOrData(body),
    attributes: (message.attributes ?? []).map(({ name, type, value }) => ({
      name,
      type,
      value: attributeValueOf(type, value),
    })),
    ...(delayMs !== undefined && toDelayFields(delayMs)),
    traceHeader,
    groupId,
    deduplicationId,
    job: job && { priority, ttlMs, slot, uniqueSlot, maxDelayMs, keepResultMs, cost: job.cost },
  });
}

function attributeValueOf(type: string, value: string | Uint8Array): ReturnType<typeof textOrData> {
  const bytes = typeof value === "string" ? Buffer.from(value) : value;
  return textOrData(type.startsWith("Binary") ? bytes : utf8.decode(bytes));
}

/** Returns the protobuf `oneof` for a string or bytes. */
function textOrData(
  value: string | Uint8Array,
): { case: "text"; value: string } | { case: "data"; value: Uint8Array } {
  return typeof value === "string" ? { case: "text", value } : { case: "data", value };
}
