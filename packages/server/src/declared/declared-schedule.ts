/** Checks a schedule of a file of declared queues with the validators that the broker would apply later. */
import { encodeUtf8 } from "@kqueuey/base";
import { errorMessage, type QueueKind, RELAXED_LIMITS } from "@kqueuey/contract";
import { validateMessage } from "../api/rpc/message-validation.ts";
import type { ScheduleInput } from "../broker/job-api.ts";
import type { Priority } from "../broker/job-types.ts";
import { validateJobOptions } from "../broker/messages/job-options.ts";
import { sizeWithAttributes } from "../broker/messages/message-limits.ts";
import { checkScheduleInput } from "../broker/schedules/schedule-definitions.ts";
import { nodeCalendar } from "../host/calendar.ts";
import { DEFAULT_TIME_ZONE } from "../host/cron/time-zone.ts";
import type { ScheduleSettings } from "./file-schema.ts";
import type { KeyPath } from "./yaml-file.ts";
import { asText, NoValueWord } from "./yaml-values.ts";

/** A schedule's timing and message, in the form that the client's `putSchedule` takes. */
export interface DeclaredDefinition
  extends Pick<ScheduleSettings, "cron" | "timeZone" | "missed" | "overlap"> {
  readonly everyMs: number | undefined;
  readonly message: {
    readonly body: string;
    readonly attributes: Readonly<Record<string, string>>;
    readonly groupId: string | undefined;
    readonly priority: Priority | undefined;
    readonly ttlMs: number | undefined;
    readonly slot: string | undefined;
    readonly replace: boolean | undefined;
    readonly keepResultMs: number | undefined;
    readonly cost: number | undefined;
  };
}

/** A schedule that a file declares. */
export interface DeclaredSchedule {
  readonly name: string;
  readonly line: number;
  readonly definition: DeclaredDefinition;
  /** The size of its message, which its queue must allow. */
  readonly messageBytes: number;
}

/** Converts the settings of a schedule. The body defaults to the schedule's name. */
export function declaredScheduleOf(
  name: string,
  line: number,
  settings: ScheduleSettings,
  { isFifo }: QueueKind,
): DeclaredSchedule {
  const { cron, every: everyMs, timeZone, missed, overlap, priority, slot } = settings;
  const message = {
    body: settings.body ?? name,
    attributes: Object.fromEntries(settings.attributes ?? []),
    // A FIFO queue requires a group, so any word is its id.
    groupId: settings.group instanceof NoValueWord && !isFifo ? undefined : asText(settings.group),
    priority,
    ttlMs: settings.ttl,
    slot,
    replace: settings.replace === false ? false : undefined,
    keepResultMs: settings.keepResult,
    cost: settings.cost === 1 ? undefined : settings.cost,
  };
  const definition = { cron, everyMs, timeZone, missed, overlap, message };
  const messageBytes = sizeWithAttributes(scheduleInputOf(definition).message);
  return { name, line, definition, messageBytes };
}

/** Converts a definition to the broker's form. */
export function scheduleInputOf(definition: DeclaredDefinition): ScheduleInput {
  const { cron, everyMs = 0, message, ...policies } = definition;
  const { body, attributes, groupId, slot, replace, ...job } = message;
  return {
    timing: cron === undefined ? { everyMs } : { cron },
    message: {
      body: encodeUtf8(body),
      attributes: Object.entries(attributes).map(([name, value]) => ({
        name,
        type: "String",
        value: encodeUtf8(value),
      })),
      job: replace === false ? { uniqueSlot: slot, ...job } : { slot, ...job },
      ...(groupId === undefined ? {} : { groupId }),
    },
    ...policies,
  };
}

/** Returns the first problem of a schedule, if it has one, with a path that is relative to the schedule. */
export function findScheduleProblem(
  { name, definition }: DeclaredSchedule,
  kind: QueueKind,
  nowMs: number,
): readonly [path: KeyPath, text: string] | undefined {
  const { cron, everyMs, timeZone = DEFAULT_TIME_ZONE, message } = definition;
  if ((cron === undefined) === (everyMs === undefined))
    return [[], "must have either cron or every"];
  const zoneProblem = nodeCalendar.findInvalidPart("* * * * *", timeZone, nowMs);
  if (zoneProblem !== undefined) return [["timeZone"], `is invalid: ${zoneProblem}`];
  const cronProblem = cron && nodeCalendar.findInvalidPart(cron, timeZone, nowMs);
  if (cronProblem !== undefined) return [["cron"], `is invalid: ${cronProblem}`];
  if (kind.isFifo && message.groupId === undefined) {
    return [[], "must have a group, because its queue is a FIFO queue"];
  }
  if (message.replace === false && message.slot === undefined)
    return [["replace"], "requires a slot"];
  const input = scheduleInputOf(definition);
  try {
    checkScheduleInput(name, input, nowMs);
  } catch (error) {
    return [[], `is invalid: ${errorMessage(error)}`];
  }
  const error =
    validateMessage(input.message, RELAXED_LIMITS) ?? validateJobOptions(input.message, kind);
  return error && [[], `is invalid: ${error.message}`];
}
