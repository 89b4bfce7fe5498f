/** The tables of limits, with the values of the constants that enforce them. */
import { JOB_LIMITS as JOB } from "../../packages/contract/src/job-limits.ts";
import { RELAXED_LIMITS as NATIVE } from "../../packages/contract/src/limits.ts";
import { HISTORY_BYTES_MAX } from "../../packages/queue/src/apply/history/recording.ts";
import {
  ATTEMPT_LISTS_MAX,
  ATTEMPTS_MAX,
  BUCKETS_MAX,
  DEBT_MS_MAX,
  DEDUPLICATION_BYTES_MAX,
  FAILURE_BYTES_MAX,
  FIFO_GROUPS_MAX,
  FIFO_IN_FLIGHT_MAX,
  LEASE_TOTAL_MS_MAX,
  MOVE_DURATION_MS_MAX,
  OUTBOX_FOLLOW_UPS_MAX,
  RESULTS_BYTES_MAX,
  SCHEDULES_MAX,
  SLOTS_MAX,
} from "../../packages/queue/src/format/limits.ts";
import { SQS_LIMITS, type SqsLimits } from "../../packages/server/src/api/sqs/limits.ts";
import { count, duration, size, table } from "./markdown.ts";

/** The limits that differ between the native API and the two profiles of the SQS API. */
export const API_LIMITS_TABLE: string = table(
  ["Maximum", "Native API", "SQS API", "SQS API, relaxed"],
  [
    apiRow("Entries per batch", count(NATIVE.batchEntries.max), (sqs) =>
      count(sqs.batchEntriesMax),
    ),
    apiRow("Size of a batch", size(NATIVE.batchBytes.max), (sqs) => size(sqs.batchBytesMax)),
    apiRow("Messages per receive", count(NATIVE.receiveMessages.max), (sqs) =>
      count(sqs.receiveMessages.max),
    ),
    apiRow("Messages in flight per standard queue", "unlimited", ({ inFlightMax }) =>
      inFlightMax === undefined ? "unlimited" : count(inFlightMax),
    ),
    apiRow("Delay of a message", duration(NATIVE.messageDelayMs.max), (sqs) =>
      duration(sqs.delaySeconds.max * 1_000),
    ),
    apiRow("Retention period, if it is on", duration(NATIVE.retentionMs.max), (sqs) =>
      duration(sqs.retentionSeconds.max * 1_000),
    ),
  ],
);

/** The limits of messages and queues in every API. */
export const QUEUE_LIMITS_TABLE: string = table(
  ["Limit", "Maximum"],
  [
    ["Message size, including attributes", size(NATIVE.maximumMessageBytes.max)],
    ["Attributes per message", count(NATIVE.attributesPerMessage.max)],
    ["Lease, including its extensions", duration(LEASE_TOTAL_MS_MAX)],
    ["Long poll", duration(NATIVE.receiveWaitMs.max)],
    ["Duration of a redrive", duration(MOVE_DURATION_MS_MAX)],
    ["Queue name", `${NATIVE.queueNameBytes.max} letters, digits, hyphens and underscores`],
    [
      "Messages in flight per FIFO queue",
      `${count(FIFO_IN_FLIGHT_MAX)}; further receives return nothing`,
    ],
    [
      "Non-empty message groups per queue",
      `${count(FIFO_GROUPS_MAX)}; a standard queue treats the messages of further groups as ungrouped, so no pause, limit or \`cancelAll\` affects them`,
    ],
    ["Deduplication ids per FIFO queue", `${size(DEDUPLICATION_BYTES_MAX)}, at 30 bytes each`],
  ],
);

/** The limits of retries, rate limits, slots, results and schedules. */
export const JOB_LIMITS_TABLE: string = table(
  ["Limit", "Maximum"],
  [
    ["Delay of a retry or a release", duration(JOB.retryDelayMs.max)],
    ["Failure reason", `${size(FAILURE_BYTES_MAX)}; a longer one is truncated`],
    ["Progress report", `${size(JOB.progressBytes.max)}; a longer one is truncated`],
    [
      "Recorded attempts",
      `the last ${ATTEMPTS_MAX}, for ${count(ATTEMPT_LISTS_MAX)} messages per queue; other messages keep only their last failure reason`,
    ],
    ["Time to live", duration(JOB.ttlMs.max)],
    [
      "Rate limit",
      `${count(JOB.rateCount.max)} deliveries per period of up to ${duration(JOB.ratePerMs.max)}, and ${count(JOB.ratePerSecond.max)} per second`,
    ],
    [
      "Rate limit in costs",
      `${count(JOB.costRateCount.max)} per period, and ${count(JOB.costRatePerSecond.max)} per second`,
    ],
    [
      "Burst",
      `${count(JOB.rateBurst.max)} deliveries or ${count(JOB.costRateCount.max)} in costs, which must refill within a year`,
    ],
    [
      "Cost of a message",
      `${count(JOB.cost.max)}, which delays the next delivery by at most ${duration(DEBT_MS_MAX)}`,
    ],
    ["Concurrency limit", count(JOB.inFlight.max)],
    ["Group overrides per queue", count(JOB.groupOverrides.max)],
    ["Paused message groups per queue", count(JOB.pausedGroups.max)],
    ["Hold of a message group", duration(JOB.holdGroupMs.max)],
    [
      "Message groups whose rate or hold is in effect",
      `${count(BUCKETS_MAX)} per queue; further groups have neither`,
    ],
    [
      "Occupied slots",
      `${count(SLOTS_MAX)} per queue, each delayed by up to ${duration(JOB.maxDelayMs.max)}`,
    ],
    ["Result", `${size(JOB.resultBytes.max)}, kept for ${duration(JOB.keepResultMs.max)}`],
    ["Results per queue", size(RESULTS_BYTES_MAX)],
    ["History per queue or partition", size(HISTORY_BYTES_MAX)],
    [
      "Follow-up messages per acknowledgement",
      `${count(JOB.followUpMessages.max)}, with ${size(NATIVE.batchBytes.max)} in total`,
    ],
    [
      "Follow-up messages in transit",
      `${count(OUTBOX_FOLLOW_UPS_MAX)} per queue; a worker then keeps its lease and retries`,
    ],
    ["Children per parent", count(JOB.children.max)],
    [
      "Schedules per queue",
      `${count(SCHEDULES_MAX)}, with intervals of at least ${duration(JOB.scheduleEveryMs.min)}`,
    ],
    [
      "Message of a schedule",
      `${size(JOB.scheduleMessageBytes.max)} and ${JOB.scheduleAttributes.max} attributes`,
    ],
  ],
);

function apiRow(
  name: string,
  native: string,
  format: (sqs: SqsLimits) => string,
): readonly string[] {
  return [name, native, format(SQS_LIMITS.aws), format(SQS_LIMITS.relaxed)];
}
