/** Validates the parts of a schedule that do not depend on its queue, and fills in their defaults. */
import {
  describeOutOfRange,
  isScheduleName,
  JOB_LIMITS,
  KQueueyError,
  SCHEDULE_NAME_FORM,
  usesFanIn,
} from "@kqueuey/contract";
import { nodeCalendar } from "../../host/calendar.ts";
import { DEFAULT_TIME_ZONE } from "../../host/cron/time-zone.ts";
import type { NewMessage } from "../broker.ts";
import type { ScheduleDefinition, ScheduleInput } from "../job-api.ts";
import { validateJobOptions } from "../messages/job-options.ts";
import { sizeWithAttributes } from "../messages/message-limits.ts";

/** The message attributes that each run adds. */
const ADDED_ATTRIBUTES: readonly string[] = ["kqueuey.schedule", "kqueuey.tick"];

/** Throws INVALID_ARGUMENT unless `name` can be the name of a schedule. */
export function checkScheduleName(name: string): void {
  if (isScheduleName(name)) return;
  throw invalid(
    `the schedule name ${JSON.stringify(name.slice(0, 100))} must have ${SCHEDULE_NAME_FORM}`,
  );
}

/** Returns a schedule's definition with its defaults filled in. Throws INVALID_ARGUMENT or MESSAGE_TOO_LARGE. */
export function checkScheduleInput(
  name: string,
  input: ScheduleInput,
  nowMs: number,
): ScheduleDefinition {
  checkScheduleName(name);
  checkMessage(input.message);
  return {
    missed: checkChoice("missed", input.missed, ["once", "skip"]),
    overlap: checkChoice("overlap", input.overlap, ["allow", "skip"]),
    message: input.message,
    ...checkTiming(input, nowMs),
  };
}

function checkMessage(message: NewMessage): void {
  const { attributes, delayMs = 0, deduplicationId } = message;
  if (delayMs !== 0)
    throw invalid(
      "the message of a schedule cannot have a delay: change the schedule's timing instead",
    );
  if (deduplicationId !== undefined) {
    throw invalid(
      "the message of a schedule cannot have a deduplication id, because every run sends a new message: to keep runs from piling up, set overlap to skip",
    );
  }
  if (usesFanIn(message.job))
    throw invalid(
      "the message of a schedule cannot be a parent or a child: let the handler of the scheduled job send them",
    );
  const { max } = JOB_LIMITS.scheduleAttributes;
  if (attributes.length > max) {
    throw invalid(
      `the message of a schedule has ${attributes.length} attributes; the maximum is ${max}, because each run adds two`,
    );
  }
  const added = attributes.find((attribute) => ADDED_ATTRIBUTES.includes(attribute.name));
  if (added !== undefined)
    throw invalid(
      `each run of a schedule sets the attribute ${added.name}: remove it from the message`,
    );
  const bytes = sizeWithAttributes(message);
  const maximum = JOB_LIMITS.scheduleMessageBytes.max;
  if (bytes > maximum) {
    const text = `the message of a schedule has ${bytes} bytes including its attributes; the maximum is ${maximum}`;
    throw new KQueueyError("MESSAGE_TOO_LARGE", text, { details: { bytes, maximum } });
  }
  const error = validateJobOptions(message, { isFifo: false });
  if (error !== undefined) throw error;
}

/** The first choice is the default. */
function checkChoice<const T extends string>(
  name: string,
  value: string | undefined,
  choices: readonly [T, T],
): T {
  if (value === undefined || value === "") return choices[0];
  const choice = choices.find((each) => each === value);
  if (choice !== undefined) return choice;
  throw invalid(
    `${name} is ${JSON.stringify(value.slice(0, 40))}; it must be ${choices.join(" or ")}`,
  );
}

function checkTiming(
  { timing, timeZone = "" }: ScheduleInput,
  nowMs: number,
): Pick<ScheduleDefinition, "timing" | "timeZone"> {
  if ("everyMs" in timing) {
    const problem = describeOutOfRange("every_ms", timing.everyMs, JOB_LIMITS.scheduleEveryMs);
    if (problem !== undefined) throw invalid(problem);
    if (timeZone === "" || timeZone === DEFAULT_TIME_ZONE) return { timing, timeZone: "" };
    throw invalid(
      "a time zone has no effect on a schedule with an interval: use a cron expression, or remove the time zone",
    );
  }
  const zone = timeZone === "" ? DEFAULT_TIME_ZONE : timeZone;
  const problem = nodeCalendar.findInvalidPart(timing.cron, zone, nowMs);
  if (problem !== undefined) throw invalid(problem);
  return { timing, timeZone: zone };
}

function invalid(text: string): KQueueyError {
  return new KQueueyError("INVALID_ARGUMENT", text);
}
