/** Converts messages to and from the generated protobuf type, for the calls that do not use the codec of sends. */

import { create } from "@bufbuild/protobuf";
import {
  type JobOptions as JobOptionsMessage,
  NewMessageSchema,
  type NewMessage as ProtobufMessage,
  toDelayFields,
} from "@kqueuey/contract";
import { priorityOf } from "../admin/job-details.ts";
import type { JobOptions } from "../api/attribute-types.ts";
import type { AttributeValue } from "../api/new-message.ts";
import type { ScheduledMessage } from "../api/schedule-types.ts";
import type { OutgoingMessage } from "./outgoing-message.ts";

const utf8 = new TextDecoder("utf-8", { ignoreBOM: true });

/** Converts a validated message. */
export function toProtobufMessage(message: OutgoingMessage): ProtobufMessage {
  const { body, delayMs, traceHeader, groupId, deduplicationId, job } = message;
  const { priority = "", ttlMs = 0, slot = "", maxDelayMs, keepResultMs = 0 } = job ?? {};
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
    job: job && { priority, ttlMs, slot, maxDelayMs, keepResultMs },
  });
}

function attributeValueOf(type: string, value: string | Uint8Array): ReturnType<typeof textOrData> {
  const bytes = typeof value === "string" ? Buffer.from(value) : value;
  return textOrData(type.startsWith("Binary") ? bytes : utf8.decode(bytes));
}

/** Returns the protobuf `oneof` for a string or bytes. */
export function textOrData(
  value: string | Uint8Array,
): { case: "text"; value: string } | { case: "data"; value: Uint8Array } {
  return typeof value === "string" ? { case: "text", value } : { case: "data", value };
}

/** Converts the message of a stored schedule. */
export function scheduledMessageOf(message: ProtobufMessage): ScheduledMessage {
  const attributes = message.attributes.map(
    ({ name, type, value: { value = "" } }): [string, AttributeValue] => {
      const isPlain = type === "" || type === (typeof value === "string" ? "String" : "Binary");
      return [name, isPlain ? value : { type, value }];
    },
  );
  return {
    body: message.body.value ?? "",
    attributes: Object.fromEntries(attributes),
    groupId: message.groupId,
    traceHeader: message.traceHeader,
    ...(message.job === undefined ? {} : optionsOf(message.job)),
  };
}

function optionsOf(job: JobOptionsMessage): JobOptions {
  const { ttlMs, slot, maxDelayMs, keepResultMs } = job;
  const priority = priorityOf(job.priority);
  return {
    ...(priority === "normal" ? {} : { priority }),
    ...(ttlMs === 0 ? {} : { ttlMs }),
    ...(slot === "" ? {} : { slot }),
    ...(maxDelayMs === undefined ? {} : { maxDelayMs }),
    ...(keepResultMs === 0 ? {} : { keepResultMs }),
  };
}
