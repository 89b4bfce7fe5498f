/** Converts the job control types of queues and messages between the broker's values and the protobuf messages. */
import type { MessageInitShape } from "@bufbuild/protobuf";
import type {
  JobAttributes as JobAttributesMessage,
  JobAttributesSchema,
  JobDetailsSchema,
  JobOptionsSchema,
  Limit as LimitMessage,
  LimitSchema,
  RetryPolicy as RetryPolicyMessage,
} from "@kqueuey/contract";
import type {
  JobAttributeChanges,
  JobAttributes,
  JobDetails,
  JobOptions,
  Limit,
  LimitInput,
  RetryPolicyInput,
} from "../../broker/job-types.ts";

/** Converts the job attributes that are present in a request. */
export function fromJobAttributes(jobs: JobAttributesMessage): JobAttributeChanges {
  const { retry, limit, groupLimit, groupOverrides } = jobs;
  const { maxMessages, deadLetterExpired, strictPriority } = jobs;
  const groups = groupOverrides && Object.entries(groupOverrides.groups);
  return {
    retry: retry && fromRetryPolicy(retry),
    limit: limit && fromLimit(limit),
    groupLimit: groupLimit && fromLimit(groupLimit),
    groupOverrides: groups && new Map(groups.map(([group, each]) => [group, fromLimit(each)])),
    maxMessages,
    deadLetterExpired,
    strictPriority,
  };
}

function fromRetryPolicy(policy: RetryPolicyMessage): RetryPolicyInput {
  const { initialMs, maxMs, factor, jitterPercent } = policy;
  return { initialMs, maxMs, factor, jitterPercent };
}

function fromLimit({ inFlight, rate }: LimitMessage): LimitInput {
  return { inFlight, rate: rate && { count: rate.count, perMs: rate.perMs, burst: rate.burst } };
}

/** Converts the job attributes of a queue description. */
export function toJobAttributes(jobs: JobAttributes): MessageInitShape<typeof JobAttributesSchema> {
  const { retry, limit, groupLimit, groupOverrides } = jobs;
  const { maxMessages, deadLetterExpired, strictPriority } = jobs;
  const groups =
    groupOverrides &&
    Object.fromEntries([...groupOverrides].map(([group, each]) => [group, toLimit(each)]));
  return {
    ...(retry && { retry }),
    ...(limit && { limit: toLimit(limit) }),
    ...(groupLimit && { groupLimit: toLimit(groupLimit) }),
    ...(groups && { groupOverrides: { groups } }),
    ...(maxMessages !== undefined && { maxMessages }),
    ...(deadLetterExpired !== undefined && { deadLetterExpired }),
    ...(strictPriority !== undefined && { strictPriority }),
  };
}

function toLimit({ inFlight, rate }: Limit): MessageInitShape<typeof LimitSchema> {
  return { inFlight, ...(rate && { rate }) };
}

/** Converts the job options of a stored message. */
export function toJobOptions(job: JobOptions): MessageInitShape<typeof JobOptionsSchema> {
  const { priority = "", ttlMs = 0, slot = "", maxDelayMs, keepResultMs = 0 } = job;
  return { priority, ttlMs, slot, keepResultMs, ...(maxDelayMs !== undefined && { maxDelayMs }) };
}

/** Converts the job control state of a peeked or explained message. */
export function toJobDetails(job: JobDetails): MessageInitShape<typeof JobDetailsSchema> {
  const { priority, slot, expiresInMs, progress, keepsResult } = job;
  return {
    priority,
    keepsResult,
    attempts: job.attempts.map(({ number, failedAtMs, failure }) => ({
      number,
      failedAtMs: BigInt(Math.round(failedAtMs)),
      failure,
    })),
    ...(slot !== undefined && { slot }),
    ...(expiresInMs !== undefined && { expiresInMs: BigInt(Math.max(0, Math.ceil(expiresInMs))) }),
    ...(progress !== undefined && { progress }),
  };
}
