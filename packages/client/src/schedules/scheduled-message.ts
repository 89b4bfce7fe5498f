/** Converts the message of a stored schedule to its public type. */

import type {
  JobOptions as JobOptionsMessage,
  NewMessage as ProtobufMessage,
} from "@kqueuey/contract";
import { priorityOf } from "../admin/job-details.ts";
import type { AttributeValue, JobOptions } from "../api/new-message.ts";
import type { ScheduledMessage } from "../api/schedule-types.ts";

/** Returns the message without the options that have their default values. */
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
  const { ttlMs, slot, uniqueSlot, maxDelayMs, keepResultMs, cost } = job;
  const priority = priorityOf(job.priority);
  return {
    ...(priority === "normal" ? {} : { priority }),
    ...(ttlMs === 0 ? {} : { ttlMs }),
    ...(slot === "" ? {} : { slot }),
    ...(uniqueSlot === "" ? {} : { slot: uniqueSlot, replace: false }),
    ...(maxDelayMs === undefined ? {} : { maxDelayMs }),
    ...(keepResultMs === 0 ? {} : { keepResultMs }),
    ...(cost === undefined ? {} : { cost }),
  };
}
