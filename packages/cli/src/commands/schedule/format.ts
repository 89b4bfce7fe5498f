/** The text and JSON output of schedules. */
import type { AttributeValue, JobOptions, Schedule, ScheduleTiming } from "@kqueuey/client";
import { definedPairs, type Pair } from "../../render/jobs.ts";
import { formatShortDuration } from "../../render/progress.ts";
import { formatDuration } from "../../render/table.ts";

/** The parts of a schedule that its owner defines. */
export interface ShownDefinition extends ScheduleTiming {
  /** Undefined if the caller may not read the queue's messages. */
  readonly message:
    | (JobOptions & {
        readonly body: string | Uint8Array;
        readonly attributes?: Readonly<Record<string, AttributeValue>> | undefined;
        readonly groupId?: string | undefined;
        readonly traceHeader?: string | undefined;
      })
    | undefined;
}

const DEFAULT_TIME_ZONE = "UTC";

/** Describes when a schedule runs: `every 5s` or `0 3 * * * (UTC)`. */
export function describeTiming({ cron, everyMs = 0, timeZone }: ScheduleTiming): string {
  return cron === undefined
    ? `every ${formatDuration(everyMs)}`
    : `${cron} (${timeZone ?? DEFAULT_TIME_ZONE})`;
}

/** Describes the next run and how far away it is. */
export function describeNextRun(schedule: Schedule): string {
  const [nextMs] = schedule.nextRunsMs;
  if (nextMs === undefined) return schedule.isPaused ? "paused" : "never";
  return `${formatRun(nextMs, schedule)}, in ${formatShortDuration(nextMs - Date.now())}`;
}

/** Formats the time of a run in the schedule's time zone: `2030-01-31 03:00:00 GMT+1`. */
export function formatRun(ms: number, { timeZone = DEFAULT_TIME_ZONE }: ScheduleTiming): string {
  try {
    // The Swedish locale writes dates and times in the order of ISO 8601.
    const local = new Date(ms).toLocaleString("sv-SE", { timeZone });
    const zone = new Intl.DateTimeFormat("en-US", { timeZone, timeZoneName: "short" });
    return `${local} ${zone.formatToParts(ms).at(-1)?.value}`;
  } catch (error) {
    // This machine's time zone data may be older than that of the nodes.
    if (error instanceof RangeError) return new Date(ms).toISOString();
    throw error;
  }
}

/** Returns a definition as labels and values. Equal definitions give equal pairs, with or without their defaults. */
export function definitionPairs(definition: ShownDefinition): readonly Pair[] {
  const { message, missed = "once", overlap = "allow" } = definition;
  const timing: readonly Pair[] = [
    ["timing", describeTiming(definition)],
    ["missed runs", missed],
    ["overlap", overlap],
  ];
  if (message === undefined) return [...timing, ["body", "(hidden without the right inspect)"]];
  const attributes = Object.entries(message.attributes ?? {}).sort(([a], [b]) => (a < b ? -1 : 1));
  const duration = (ms: number | undefined): string | undefined =>
    ms === undefined ? undefined : formatDuration(ms);
  return definedPairs([
    ...timing,
    ["body", describeValue(message.body)],
    ...attributes.map(([name, value]): Pair => [`attribute ${name}`, describeValue(value)]),
    ["group", message.groupId],
    ["trace header", message.traceHeader],
    ["priority", message.priority === "normal" ? undefined : message.priority],
    ["time to live", duration(message.ttlMs)],
    ["cost", message.cost?.toString()],
    ["slot", message.slot],
    ["replace", message.replace === false ? "no" : undefined],
    ["maximum delay", duration(message.maxDelayMs)],
    ["result kept for", duration(message.keepResultMs)],
  ]);
}

function describeValue(value: AttributeValue): string {
  if (value instanceof Uint8Array) return `${Buffer.from(value).toString("base64")} (base64)`;
  if (typeof value !== "object") return String(value);
  const text = describeValue(value.value);
  return value.type === "String" ? text : `${text} (${value.type})`;
}

/** Converts a schedule to its `--json` form. Its message has the form of a line of `send --jsonl`. */
export function scheduleToJson(schedule: Schedule): Record<string, unknown> {
  if (schedule.message === undefined) return { ...schedule };
  const { body, attributes, ...others } = schedule.message;
  const values = new Map<string, unknown>();
  const types = new Map<string, string>();
  for (const [name, attribute] of Object.entries(attributes)) {
    const isTyped = typeof attribute === "object" && !(attribute instanceof Uint8Array);
    const value = isTyped ? attribute.value : attribute;
    if (isTyped) types.set(name, attribute.type);
    values.set(name, value instanceof Uint8Array ? { base64: toBase64(value) } : value);
  }
  const message = {
    ...(typeof body === "string" ? { body } : { bodyBase64: toBase64(body) }),
    attributes: Object.fromEntries(values),
    ...(types.size === 0 ? {} : { attributeTypes: Object.fromEntries(types) }),
    ...others,
  };
  return { ...schedule, message };
}

function toBase64(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString("base64");
}
