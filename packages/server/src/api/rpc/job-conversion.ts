/** Converts the job control types of messages from the broker's values to the protobuf messages. */
import { create, type MessageInitShape } from "@bufbuild/protobuf";
import {
  type ChildCounts,
  ChildCountsSchema,
  type HotChildCounts,
  type JobDetailsSchema,
  type JobOptionsSchema,
} from "@kqueuey/contract";
import type { JobDetails, JobOptions } from "../../broker/job-types.ts";

/** Converts the job options of a stored message. */
export function toJobOptions(job: JobOptions): MessageInitShape<typeof JobOptionsSchema> {
  const {
    priority = "",
    ttlMs = 0,
    slot = "",
    uniqueSlot = "",
    maxDelayMs,
    keepResultMs = 0,
  } = job;
  return { priority, ttlMs, slot, uniqueSlot, keepResultMs, maxDelayMs, cost: job.cost };
}

/** Converts the job control state of a peeked or explained message. */
export function toJobDetails(job: JobDetails): MessageInitShape<typeof JobDetailsSchema> {
  const { priority, slot, expiresInMs, progress, keepsResult, children, childrenUnchangedMs } = job;
  return {
    priority,
    keepsResult,
    cost: job.cost,
    attempts: job.attempts.map((attempt) => ({
      ...attempt,
      failedAtMs: BigInt(Math.round(attempt.failedAtMs)),
    })),
    slot,
    expiresInMs:
      expiresInMs === undefined ? undefined : BigInt(Math.max(0, Math.ceil(expiresInMs))),
    progress,
    children: children && toChildCounts(children),
    childrenUnchangedMs:
      childrenUnchangedMs === undefined ? undefined : BigInt(Math.round(childrenUnchangedMs)),
    isClosed: job.isClosed === true,
    hasParent: job.hasParent === true,
    parentQueue: job.parentQueue,
    parentId: job.parentId,
    childIndex: job.childIndex,
  };
}

/** Converts the counts of a parent's children. */
export function toChildCounts(counts: HotChildCounts): ChildCounts {
  return create(ChildCountsSchema, { ...counts, failedIndexes: [...counts.failedIndexes] });
}
