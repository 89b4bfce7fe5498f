/**
 * The keys of a file of declared queues and topics, with the type and range of each value. The top level has one key
 * for each kind of resource. `declarations.ts` checks the rules that involve several keys.
 */
import {
  ATTRIBUTES,
  type Attribute,
  type FilterScope,
  JOB_LIMITS,
  RELAXED_LIMITS as LIMITS,
  PARTITIONS_ATTRIBUTE,
  parseRateText,
  type RateFields,
  rangeWhenOn,
} from "@kqueuey/contract";
import type * as z from "zod";
import type { QueueAttributes } from "../broker/broker.ts";
import type { JobOptions, Priority } from "../broker/job-types.ts";
import {
  choice,
  count,
  decimal,
  duration,
  flag,
  json,
  named,
  type OFF,
  orNone,
  orOff,
  scalar,
  settings,
  size,
  text,
  textOrWord,
  withExtensions,
} from "./value-schemas.ts";
import type { NoValueWord } from "./yaml-values.ts";

/** Every key of `T` may be left out. */
type Optional<T> = { readonly [K in keyof T]?: T[K] | undefined };

/** A limit as the file states it. */
export type LimitSettings = Optional<{
  rate: RateFields | typeof OFF;
  burst: number;
  inFlight: number | typeof OFF;
}>;

/** A retry policy as the file states it. */
export type RetrySettings = { readonly initial: number } & Optional<{
  max: number;
  factor: number;
  jitterPercent: number;
}>;

/** A schedule as the file states it. Durations are in ms. */
export type ScheduleSettings = Optional<{
  cron: string;
  every: number;
  timeZone: string;
  missed: "once" | "skip";
  overlap: "allow" | "skip";
  body: string;
  attributes: ReadonlyMap<string, string>;
  group: string | NoValueWord;
  priority: Priority;
  ttl: number;
  slot: JobOptions["slot"];
  replace: boolean;
  keepResult: number;
  cost: number;
}>;

/** The compound attributes as the file states them. */
type CompoundSettings = Optional<{
  deadLetter: { readonly queue: string } | typeof OFF;
  fifo: Optional<NonNullable<QueueAttributes["fifo"]>>;
  fairness: QueueAttributes["fairness"];
  retry: RetrySettings | typeof OFF;
  limit: LimitSettings | typeof OFF;
  groupLimit: LimitSettings | typeof OFF;
  groupOverrides: ReadonlyMap<string, LimitSettings | typeof OFF> | typeof OFF;
}>;

/** A queue as the file states it. Each scalar attribute is under the key of its row. Durations are in ms. */
export type QueueSettings = CompoundSettings & {
  readonly schedules?: ReadonlyMap<string, ScheduleSettings> | undefined;
  readonly [key: string]: unknown;
};

/** A subscription as the file states it. The filter is JSON text. */
export type SubscriptionSettings = Optional<{
  filter: string;
  filterScope: FilterScope;
  deadLetterQueue: string;
  envelope: boolean;
}>;

/** A topic as the file states it. Each subscription is under the name of its queue. */
export type TopicSettings = Optional<{
  partitions: number;
  fifo: Optional<{
    deduplicationScope: "topic" | "messageGroup";
    contentBasedDeduplication: boolean;
  }>;
  subscriptions: ReadonlyMap<string, SubscriptionSettings>;
}>;

const limit = orOff(
  settings({
    rate: orOff(scalar(parseRateText)).optional(),
    // The broker's validation, which knows the unit of the rate, applies the lower limit of a rate of deliveries.
    burst: count(JOB_LIMITS.costRateCount).optional(),
    inFlight: orOff(count(rangeWhenOn(JOB_LIMITS.inFlight))).optional(),
  }),
);

const retry = settings(
  {
    initial: duration(rangeWhenOn(JOB_LIMITS.retryDelayMs)),
    max: duration(rangeWhenOn(JOB_LIMITS.retryDelayMs)).optional(),
    factor: decimal(JOB_LIMITS.retryFactor).optional(),
    jitterPercent: count(JOB_LIMITS.retryJitterPercent).optional(),
  },
  new Map([["attempts", "is not part of a retry policy: write attempts next to retry"]]),
);

const deadLetter = settings(
  { queue: text },
  new Map([["attempts", "belongs to the queue: write attempts next to deadLetter"]]),
);

const schedule = settings({
  cron: orNone(text),
  every: orNone(duration(JOB_LIMITS.scheduleEveryMs)),
  timeZone: orNone(text),
  missed: choice("once", "skip").optional(),
  overlap: choice("allow", "skip").optional(),
  body: text.optional(),
  attributes: named(text).optional(),
  group: textOrWord.optional(),
  priority: orNone(choice("high", "normal", "low")),
  ttl: orNone(duration(JOB_LIMITS.ttlMs)),
  slot: orNone(text),
  replace: flag.optional(),
  keepResult: orNone(duration(JOB_LIMITS.keepResultMs)),
  cost: orNone(count(JOB_LIMITS.cost)),
});

const COMPOUNDS: { readonly [K in keyof CompoundSettings]-?: z.ZodType<CompoundSettings[K]> } = {
  deadLetter: orOff(deadLetter),
  fifo: settings({
    deduplicationScope: choice("queue", "messageGroup").optional(),
    contentBasedDeduplication: flag.optional(),
  }),
  fairness: settings({
    inFlightMin: count(LIMITS.fairInFlightMin),
    inFlightPercent: count(LIMITS.fairPercent),
  }),
  retry: orOff(retry),
  limit,
  groupLimit: limit,
  groupOverrides: orOff(named(limit)),
};

function schemaOf(row: Attribute): z.ZodType {
  if (row.type === "compound") return COMPOUNDS[row.name];
  if (row.type === "flag") return flag;
  const within = { duration, size, count }[row.type];
  return row.off === undefined ? within(row.range) : orOff(within(rangeWhenOn(row.range)));
}

const queue = settings({
  ...Object.fromEntries(ATTRIBUTES.map((row) => [row.yaml, schemaOf(row).optional()])),
  schedules: named(schedule).optional(),
});

const subscription = settings({
  filter: orNone(json),
  filterScope: choice("body", "attributes").optional(),
  deadLetterQueue: orNone(text),
  envelope: flag.optional(),
});

const topic = settings({
  partitions: count(PARTITIONS_ATTRIBUTE.range).optional(),
  fifo: settings({
    deduplicationScope: choice("topic", "messageGroup").optional(),
    contentBasedDeduplication: flag.optional(),
  }).optional(),
  subscriptions: named(subscription).optional(),
});

/** The schema of the whole file. */
export const FILE_SCHEMA: z.ZodType<
  Optional<{
    queues: ReadonlyMap<string, QueueSettings>;
    topics: ReadonlyMap<string, TopicSettings>;
  }>
> = withExtensions(settings({ queues: named(queue).optional(), topics: named(topic).optional() }));
