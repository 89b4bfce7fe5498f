/**
 * The keys of a file of declared queues, with the type and range of each value. The top level has one key for each kind
 * of resource. `declarations.ts` checks the rules that involve several keys.
 */
import { JOB_LIMITS, RELAXED_LIMITS as LIMITS, parseRateText, type Range } from "@kqueuey/contract";
import type * as z from "zod";
import type { QueueAttributes } from "../broker/broker.ts";
import type { JobOptions, Priority, RateInput } from "../broker/job-types.ts";
import {
  choice,
  count,
  decimal,
  duration,
  flag,
  named,
  type OFF,
  orOff,
  scalar,
  settings,
  size,
  text,
} from "./value-schemas.ts";

/** Every key of `T` may be left out. */
type Optional<T> = { readonly [K in keyof T]?: T[K] | undefined };

/** A limit as the file states it. */
export type LimitSettings = Optional<{ rate: RateInput; burst: number; inFlight: number }>;

/** A retry policy as the file states it. */
export type RetrySettings = { readonly delay: number } & Optional<{
  maxDelay: number;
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
  group: string;
  priority: Priority;
  ttl: number;
  slot: JobOptions["slot"];
  keepResult: number;
}>;

/** A queue as the file states it. Durations are in ms. */
export type QueueSettings = Optional<{
  visibilityTimeout: number;
  delay: number;
  retention: number;
  maximumMessageSize: number;
  receiveWait: number;
  deadLetter: QueueAttributes["deadLetter"] | typeof OFF;
  fifo: Optional<NonNullable<QueueAttributes["fifo"]>>;
  fairness: QueueAttributes["fairness"];
  partitions: number;
  retry: RetrySettings | typeof OFF;
  limit: LimitSettings | typeof OFF;
  groupLimit: LimitSettings | typeof OFF;
  groupOverrides: ReadonlyMap<string, LimitSettings | typeof OFF> | typeof OFF;
  maxMessages: number | typeof OFF;
  deadLetterExpired: boolean;
  strictPriority: boolean;
  schedules: ReadonlyMap<string, ScheduleSettings>;
}>;

/** In the API, 0 turns these settings off. In the file it could be misread as "none allowed", so it is invalid. */
function fromOne({ max }: Range): Range {
  return { min: 1, max };
}

const limit = orOff(
  settings({
    rate: scalar(parseRateText).optional(),
    burst: count(JOB_LIMITS.rateBurst).optional(),
    inFlight: count(fromOne(JOB_LIMITS.inFlight)).optional(),
  }),
);

const retry = settings({
  delay: duration(fromOne(JOB_LIMITS.retryDelayMs)),
  maxDelay: duration(fromOne(JOB_LIMITS.retryDelayMs)).optional(),
  factor: decimal(JOB_LIMITS.retryFactor).optional(),
  jitterPercent: count(JOB_LIMITS.retryJitterPercent).optional(),
});

const schedule = settings({
  cron: text.optional(),
  every: duration(JOB_LIMITS.scheduleEveryMs).optional(),
  timeZone: text.optional(),
  missed: choice("once", "skip").optional(),
  overlap: choice("allow", "skip").optional(),
  body: text.optional(),
  attributes: named(text).optional(),
  group: text.optional(),
  priority: choice("high", "normal", "low").optional(),
  ttl: duration(JOB_LIMITS.ttlMs).optional(),
  slot: text.optional(),
  keepResult: duration(JOB_LIMITS.keepResultMs).optional(),
});

const queue = settings({
  visibilityTimeout: duration(LIMITS.visibilityTimeoutMs).optional(),
  delay: duration(LIMITS.delayMs).optional(),
  retention: duration(LIMITS.retentionMs).optional(),
  maximumMessageSize: size(LIMITS.maximumMessageBytes).optional(),
  receiveWait: duration(LIMITS.receiveWaitMs).optional(),
  deadLetter: orOff(
    settings({ queue: text, maximumReceives: count(LIMITS.maximumReceives) }),
  ).optional(),
  fifo: settings({
    deduplicationScope: choice("queue", "messageGroup").optional(),
    contentBasedDeduplication: flag.optional(),
  }).optional(),
  fairness: settings({
    inFlightMin: count(LIMITS.fairInFlightMin),
    inFlightPercent: count(LIMITS.fairPercent),
  }).optional(),
  partitions: count(LIMITS.partitions).optional(),
  retry: orOff(retry).optional(),
  limit: limit.optional(),
  groupLimit: limit.optional(),
  groupOverrides: orOff(named(limit)).optional(),
  maxMessages: orOff(count(fromOne(JOB_LIMITS.maxMessages))).optional(),
  deadLetterExpired: flag.optional(),
  strictPriority: flag.optional(),
  schedules: named(schedule).optional(),
});

/** The schema of the whole file. */
export const FILE_SCHEMA: z.ZodType<{ readonly queues: ReadonlyMap<string, QueueSettings> }> =
  settings({ queues: named(queue) });
