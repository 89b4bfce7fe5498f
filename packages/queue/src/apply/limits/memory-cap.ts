/**
 * Keeps the job state of a *capped* queue from growing. Receives and releases are never refused for lack of memory, so
 * a queue that outgrows its share through them drops the new details instead, and counts each one.
 */

import { countAttempts } from "../../format/messages/failed-attempts.ts";
import { carriedJob, type Detail, type Job } from "../../format/messages/job-record.ts";
import type { Core } from "../../state/core.ts";
import type { QueuePage, QueueState } from "../../state/queue.ts";

/** Returns true, and counts an eviction, if the queue is capped or has reached its fixed limit of such details. */
export function dropsDetail(
  core: Core,
  queue: QueueState,
  kind: Detail,
  isAtLimit = false,
): boolean {
  const isDropped = isAtLimit || queue.isCapped;
  if (isDropped) core.jobs.dropped[kind] += 1;
  return isDropped;
}

/** Sets the failure reason of a message whose page the caller has touched. A capped queue only replaces reasons. */
export function storeFailure(core: Core, page: QueuePage, position: number, failure: string): void {
  const isNew = failure !== "" && !page.hasFailure(position);
  if (!isNew || !dropsDetail(core, page.queue, "failure")) page.setFailure(position, failure);
}

/** Returns the record with which a message from another queue is stored. */
export function arrivingJob(core: Core, queue: QueueState, job: Job | undefined): Job | undefined {
  if (!queue.isCapped || job === undefined || job.attempts === "") return job;
  core.jobs.dropped.attempt += countAttempts(job.attempts);
  return carriedJob({ ...job, attempts: "" });
}
