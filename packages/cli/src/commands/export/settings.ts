/** Converts the definitions in a cluster to the keys of a declared file. Every default is left out. */
import type {
  Limit,
  QueueAttributes,
  RetryPolicy,
  Schedule,
  Subscription,
  TopicAttributes,
} from "@kqueuey/client";
import {
  ATTRIBUTES,
  type Attribute,
  defaultAttempts,
  FAIRNESS_DEFAULTS,
  FIFO_DEFAULTS,
  formatRateText,
  isFifoQueueName,
  ownerOfManagedQueue,
  rateWithDefaults,
  retryWithDefaults,
  type ScalarAttribute,
} from "@kqueuey/contract";
import { formatBytes, formatDuration } from "../../render/table.ts";
import type { Mapping } from "./yaml-text.ts";

type CompoundName = Exclude<Attribute, ScalarAttribute>["name"];

const OFF = "off";

const COMPOUNDS: Readonly<
  Record<CompoundName, (attributes: QueueAttributes) => Mapping | undefined>
> = {
  deadLetter: ({ deadLetter }) =>
    deadLetter && ownerOfManagedQueue(deadLetter.queue) === undefined
      ? { queue: deadLetter.queue }
      : undefined,
  fifo: ({ fifo = FIFO_DEFAULTS }) => fifoSettings(fifo),
  fairness: ({ fairness: { inFlightMin, inFlightPercent } = FAIRNESS_DEFAULTS }) =>
    inFlightMin === FAIRNESS_DEFAULTS.inFlightMin &&
    inFlightPercent === FAIRNESS_DEFAULTS.inFlightPercent
      ? undefined
      : { inFlightMin, inFlightPercent },
  retry: ({ retry }) => retry && retrySettings(retry),
  limit: ({ limit }) => limit && limitSettings(limit),
  groupLimit: ({ groupLimit }) => groupLimit && limitSettings(groupLimit),
  groupOverrides: ({ groupOverrides = {}, groupLimit = {} }) =>
    unlessEmpty(
      Object.fromEntries(
        Object.entries(groupOverrides).map(([group, limit]) => [
          group,
          overrideSettings(limit, groupLimit),
        ]),
      ),
    ),
};

/** Returns the keys of a queue, except for its schedules. */
export function queueSettings(queue: string, attributes: QueueAttributes): Mapping {
  const settings = ATTRIBUTES.map((row) => [
    row.yaml,
    row.type === "compound" ? COMPOUNDS[row.name](attributes) : scalarSetting(row, attributes),
  ]);
  return { ...Object.fromEntries(settings), attempts: attemptsSetting(queue, attributes) };
}

/** Returns the keys of a schedule, or the reason why the file has no keys for it. */
export function scheduleSettings({ name, message, ...timing }: Schedule): Mapping | string {
  if (message === undefined) return "reading its message needs the right inspect";
  if (typeof message.body !== "string") return "its body is not text";
  if (message.traceHeader !== undefined) return "its message has a trace header";
  if (message.maxDelayMs !== undefined) return "its message has a maximum delay";
  const attributes = new Map<string, string>();
  for (const [key, value] of Object.entries(message.attributes)) {
    if (typeof value !== "string") return `its attribute ${key} is not of the type String`;
    attributes.set(key, value);
  }
  return {
    cron: timing.cron,
    every: durationSetting(timing.everyMs),
    timeZone: unless("UTC", timing.timeZone),
    missed: unless("once", timing.missed),
    overlap: unless("allow", timing.overlap),
    body: unless(name, message.body),
    attributes: unlessEmpty(Object.fromEntries(attributes)),
    group: message.groupId,
    priority: message.priority,
    ttl: durationSetting(message.ttlMs),
    slot: message.slot,
    replace: message.replace,
    keepResult: durationSetting(message.keepResultMs),
    cost: message.cost,
  };
}

/** Returns the keys of a topic, except for its subscriptions. */
export function topicSettings(attributes: TopicAttributes): Mapping {
  return { partitions: unless(1, attributes.partitions), fifo: fifoSettings(attributes) };
}

/** Returns the keys of a subscription. The filter stays JSON text, because parsing it could round its numbers. */
export function subscriptionSettings({
  filter,
  filterScope,
  deadLetterQueue,
  envelope,
}: Subscription): Mapping {
  return {
    filter,
    filterScope: unless("body", filterScope),
    deadLetterQueue,
    envelope: unless(false, envelope),
  };
}

/** Returns the mapping, or undefined if none of its keys has a value. */
export function unlessEmpty(mapping: Mapping): Mapping | undefined {
  return Object.values(mapping).some((value) => value !== undefined) ? mapping : undefined;
}

function scalarSetting(row: ScalarAttribute, attributes: QueueAttributes): Mapping[string] {
  const value = unless(row.within === "jobs" ? row.off : row.default, attributes[row.name]);
  if (typeof value !== "number" || row.type === "count") return value;
  return row.type === "size" ? formatBytes(value) : formatDuration(value);
}

/** A dead-letter queue that the file names always needs the attempts next to it. */
function attemptsSetting(queue: string, { deadLetter }: QueueAttributes): Mapping[string] {
  const byDefault = defaultAttempts(isFifoQueueName(queue));
  if (deadLetter === undefined) return byDefault === undefined ? undefined : OFF;
  const { maximumReceives } = deadLetter;
  const isManaged = ownerOfManagedQueue(deadLetter.queue) !== undefined;
  return isManaged ? unless(byDefault, maximumReceives) : maximumReceives;
}

function fifoSettings(
  fifo: TopicAttributes | NonNullable<QueueAttributes["fifo"]>,
): Mapping | undefined {
  return unlessEmpty({
    deduplicationScope:
      fifo.deduplicationScope === "messageGroup" ? fifo.deduplicationScope : undefined,
    contentBasedDeduplication: unless(false, fifo.contentBasedDeduplication),
  });
}

function retrySettings({ initialMs, maxMs, factor, jitterPercent }: RetryPolicy): Mapping {
  const defaults = retryWithDefaults({ initialMs });
  return {
    initial: formatDuration(initialMs),
    max: durationSetting(unless(defaults.maxMs, maxMs)),
    factor: unless(defaults.factor, factor),
    jitterPercent: unless(defaults.jitterPercent, jitterPercent),
  };
}

function limitSettings({ rate, inFlight }: Limit): Mapping {
  return {
    rate: rate && formatRateText(rateWithDefaults(rate)),
    burst: rate && unless(rateWithDefaults({ ...rate, burst: undefined }).burst, rate.burst),
    inFlight,
  };
}

/** In a file, an override inherits the parts of the group limit that it leaves out, so it must turn them off. */
function overrideSettings(override: Limit, groupLimit: Limit): Mapping | string {
  if ((override.rate ?? override.inFlight) === undefined) return OFF;
  return {
    ...limitSettings(override),
    ...(override.rate === undefined && groupLimit.rate !== undefined && { rate: OFF }),
    ...(override.inFlight === undefined && groupLimit.inFlight !== undefined && { inFlight: OFF }),
  };
}

function durationSetting(ms: number | undefined): string | undefined {
  return ms === undefined ? undefined : formatDuration(ms);
}

function unless<T>(byDefault: T, value: T): T | undefined {
  return value === byDefault ? undefined : value;
}
