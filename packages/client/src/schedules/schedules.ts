/** Manages the schedules of one queue. The server validates cron expressions and time zones. */
import type { MessageInitShape } from "@bufbuild/protobuf";
import {
  isFifoQueueName,
  isRecord,
  isScheduleName,
  JOB_LIMITS,
  KQueueyError,
  SCHEDULE_NAME_FORM,
  type ScheduleDefinitionSchema,
  type Schedule as ScheduleMessage,
} from "@kqueuey/contract";
import type { QueueCalls } from "../admin/queue-calls.ts";
import type {
  ListSchedulesOptions,
  PutScheduleOptions,
  PutScheduleResult,
  Schedule,
  ScheduleDefinition,
  SchedulePage,
} from "../api/schedule-types.ts";
import type { CallOptions } from "../api/types.ts";
import { newFeatureOfMessages } from "../producer/job-options.ts";
import { rejectMessageOptions, toOutgoingMessage } from "../producer/outgoing-message.ts";
import { toProtobufMessage } from "../producer/protobuf-message.ts";
import { knownOutcome } from "../rpc/known-outcome.ts";
import {
  CALL_RULES,
  checkedLater,
  checkOptions,
  integerInRange,
  invalidValue,
  isString,
  oneOf,
  type RulesOf,
} from "../validation/arguments.ts";
import { scheduledMessageOf } from "./scheduled-message.ts";

/** It includes the properties of a stored schedule, so that a changed copy of one is a valid definition. */
const DEFINITION: RulesOf<Schedule> = {
  cron: isString,
  everyMs: integerInRange(JOB_LIMITS.scheduleEveryMs),
  timeZone: isString,
  message: checkedLater,
  missed: oneOf("once", "skip"),
  overlap: oneOf("allow", "skip"),
  name: checkedLater,
  isPaused: checkedLater,
  nextRunsMs: checkedLater,
  lastRunMs: checkedLater,
};
const PUT: RulesOf<PutScheduleOptions> = { ...CALL_RULES, onlyIfMissing: oneOf(true, false) };
const LIST: RulesOf<ListSchedulesOptions> = {
  ...CALL_RULES,
  after: isString,
  limit: integerInRange(JOB_LIMITS.scheduleListLimit),
};

/** Implements the schedule methods of `QueueHandle`. */
export class Schedules {
  readonly #calls: QueueCalls;

  constructor(calls: QueueCalls) {
    this.#calls = calls;
  }

  async put(
    name: string,
    definition: ScheduleDefinition,
    given: PutScheduleOptions,
  ): Promise<PutScheduleResult> {
    const options = checkOptions("putSchedule", given, PUT);
    const request = {
      name: checkName(name),
      definition: definitionMessage(this.#calls, definition),
      onlyIfMissing: options.onlyIfMissing ?? false,
      ...this.#calls.head(),
    };
    if ("isPaused" in definition && definition.isPaused !== undefined)
      await this.#checkIsPaused(name, Boolean(definition.isPaused), options);
    const newFeature = newFeatureOfMessages([request.definition.message ?? {}]);
    const response = await this.#calls.execute("putSchedule", request, options, { newFeature });
    return {
      outcome: knownOutcome(response.outcome, ["created", "updated", "unchanged"]),
      schedule: response.schedule && scheduleOf(response.schedule),
    };
  }

  /** A copy of a stored schedule has `isPaused`, which a definition cannot change. */
  async #checkIsPaused(
    name: string,
    isPaused: boolean,
    options: PutScheduleOptions,
  ): Promise<void> {
    const [stored] = (await this.#page({ name }, options)).schedules;
    const isKept = stored !== undefined && options.onlyIfMissing === true;
    if (isKept || isPaused === (stored?.isPaused ?? false)) return;
    const text =
      "putSchedule cannot change isPaused: omit it, and use pauseSchedule or resumeSchedule";
    throw new KQueueyError("INVALID_ARGUMENT", text);
  }

  async get(name: string, given: CallOptions): Promise<Schedule | undefined> {
    const options = checkOptions("getSchedule", given, CALL_RULES);
    return (await this.#page({ name: checkName(name) }, options)).schedules[0];
  }

  async list(given: ListSchedulesOptions): Promise<SchedulePage> {
    const options = checkOptions("listSchedules", given, LIST);
    const { after = "", limit = 0 } = options;
    return this.#page({ after, limit }, options);
  }

  /** Deletes, pauses or resumes a schedule. */
  async change(
    method: "deleteSchedule" | "pauseSchedule" | "resumeSchedule",
    name: string,
    given: CallOptions,
  ): Promise<{ readonly changed: boolean }> {
    const options = checkOptions(method, given, CALL_RULES);
    const request = { name: checkName(name), ...this.#calls.head() };
    const { changed } = await this.#calls.execute(method, request, options);
    return { changed };
  }

  async run(name: string, given: CallOptions): Promise<{ readonly messageId: string }> {
    const options = checkOptions("runSchedule", given, CALL_RULES);
    const request = { name: checkName(name), ...this.#calls.head() };
    const response = await this.#calls.execute("runSchedule", request, options);
    return { messageId: response.messageId };
  }

  async #page(
    filter: { name: string } | { after: string; limit: number },
    options: CallOptions,
  ): Promise<SchedulePage> {
    const request = { queue: this.#calls.queue, ...filter };
    const page = await this.#calls.execute("listSchedules", request, options);
    return { schedules: page.schedules.map(scheduleOf), nextAfter: page.nextAfter };
  }
}

/** Throws INVALID_ARGUMENT unless the definition is an object. */
export function checkIsDefinition(definition: unknown): void {
  if (isRecord(definition)) return;
  const expected = 'an object, such as { cron: "0 3 * * *", message: { data: … } }';
  throw invalidValue("the definition of a schedule", definition, expected);
}

function checkName(name: unknown): string {
  if (typeof name === "string" && isScheduleName(name)) return name;
  throw invalidValue("the name of a schedule", name, SCHEDULE_NAME_FORM);
}

function definitionMessage(
  { queue, timers }: QueueCalls,
  definition: ScheduleDefinition,
): MessageInitShape<typeof ScheduleDefinitionSchema> {
  checkIsDefinition(definition);
  rejectMessageOptions(definition);
  const checked = checkOptions("a schedule", definition, DEFINITION);
  const { cron, everyMs, timeZone = "", missed = "", overlap = "" } = checked;
  if ((cron === undefined) === (everyMs === undefined)) {
    throw new KQueueyError("INVALID_ARGUMENT", "a schedule needs either cron or everyMs, not both");
  }
  const traits = { name: queue, isFifo: isFifoQueueName(queue), timers };
  return {
    timing:
      cron === undefined ? { case: "everyMs", value: everyMs ?? 0 } : { case: "cron", value: cron },
    message: toProtobufMessage(toOutgoingMessage(definition.message, traits)),
    timeZone,
    missed,
    overlap,
  };
}

function scheduleOf({ name, definition, isPaused, ...runs }: ScheduleMessage): Schedule {
  const timing = definition?.timing;
  return {
    name,
    ...(timing?.case === "cron"
      ? { cron: timing.value, timeZone: definition?.timeZone || "UTC" }
      : {}),
    ...(timing?.case === "everyMs" ? { everyMs: timing.value } : {}),
    missed: definition?.missed === "skip" ? "skip" : "once",
    overlap: definition?.overlap === "skip" ? "skip" : "allow",
    message: definition?.message && scheduledMessageOf(definition.message),
    isPaused,
    nextRunsMs: runs.nextRunsMs.map(Number),
    lastRunMs: runs.lastRunMs === undefined ? undefined : Number(runs.lastRunMs),
  };
}
