/**
 * Keeps what depends on a message's job record up to date: the timer of its time to live, the indexes of slots and of
 * waiting parents, and the count of attempt lists. It changes no message's state, so state-transitions.ts can call it.
 */

import { ATTEMPT_LISTS_MAX } from "../../format/limits.ts";
import { countAttempts, withAttempt } from "../../format/messages/failed-attempts.ts";
import { carriedJob, type Job, PLAIN_JOB } from "../../format/messages/job-record.ts";
import type { Core } from "../../state/core.ts";
import { WaitingParents } from "../../state/fan-in/waiting-parents.ts";
import type { Located } from "../../state/message-location.ts";
import { FairState } from "../../state/order/fair-state.ts";
import { jobsOf, type QueuePage, type QueueState } from "../../state/queue.ts";
import type { QueueJobs } from "../../state/queue-jobs.ts";
import { successorOf } from "../../state/slots/slot-order.ts";
import { ShardedMap } from "../../state/units/sharded-map.ts";
import { recordFailedWorker } from "../history/recording.ts";
import { dropsDetail } from "../limits/memory-cap.ts";
import { firstSequenceOf, supersedeSlotResult } from "../results/results.ts";

/** Gives a detached message its job record, and adds it to the indexes. */
export function attachJob(core: Core, page: QueuePage, position: number, job: Job): void {
  const { queue } = page;
  const jobs = jobsOf(core, queue);
  const dropsAttempts = job.attempts !== "" && jobs.attemptLists >= ATTEMPT_LISTS_MAX;
  // Only a message from another queue can arrive with attempts.
  page.setJob(position, dropsAttempts ? carriedJob({ ...job, attempts: "" }) : job);
  if (dropsAttempts) core.jobs.dropped.attempt += countAttempts(job.attempts);
  countJob(core, queue, dropsAttempts ? { ...job, attempts: "" } : job);
  if (job.expiresAt > 0) updateExpiryTimer(jobs, page);
  if (job.children?.isWaiting === true) {
    jobs.parents ??= new WaitingParents(core, queue.id);
    jobs.parents.index(job.children, 1);
  }
  if (job.slot === "") return;
  supersedeSlotResult(jobs, job.slot);
  if (page.originQueue(position) === queue.id)
    jobs.storedSequences.set(page.originSequence(position), page.firstSequence + position);
  // An array that is built with a spread has room for 17 elements, whereas `concat` allocates the exact size.
  jobs.slots.set(job.slot, (jobs.slots.get(job.slot) ?? []).concat(page.firstSequence + position));
}

/** Adds a job record to the counts of its queue. */
export function countJob(
  core: Core,
  queue: QueueState,
  job: Pick<Job, "attempts" | "priority" | "followUp">,
): void {
  const jobs = jobsOf(core, queue);
  if (job.attempts !== "") jobs.attemptLists += 1;
  if (job.followUp !== undefined) jobs.waitingFollowUps += 1;
  if (job.priority === "normal") return;
  jobs.isPrioritized = true;
  queue.fair ??= new FairState(core, queue.id);
}

/** Starts a message's time to live, if it has one, from the time at which the message becomes available. */
export function startTimeToLive(
  core: Core,
  { page, position }: Located,
  availableAt: number,
): void {
  const job = page.job(position);
  if (job === undefined || job.ttlMs === 0) return;
  // A follow-up message may have expired before the cluster time of this Raft group began.
  const expiresAt = Math.max(1, availableAt + job.ttlMs);
  page.setJob(position, { ...job, expiresAt });
  updateExpiryTimer(jobsOf(core, page.queue), page);
}

/** Sets a page's timer to the earliest end of a time to live among its messages. */
export function updateExpiryTimer({ expiries }: QueueJobs, { jobs }: QueuePage): void {
  jobs?.expiries?.updateHeap(expiries);
}

/** Whether the message's time to live has ended. */
export function hasExpired(core: Core, page: QueuePage, position: number): boolean {
  return expiresBy(page, position, core.now);
}

/** Whether the message has a time to live that ends by the cluster time `time`. */
export function expiresBy(page: QueuePage, position: number, time: number): boolean {
  const expiresAt = page.jobs?.expiresAt(position) ?? 0;
  return expiresAt > 0 && expiresAt <= time;
}

/** Whether the current lease of the message has been cancelled: see cancelled-lease.ts. */
export function isCancelled(page: QueuePage, position: number): boolean {
  return page.jobs?.options(position)?.endsAs !== undefined;
}

/** Whether an earlier delivery has acknowledged the message, which only stays until its current lease ends. */
export function isAcknowledged(page: QueuePage, position: number): boolean {
  return page.jobs?.options(position)?.endsAs === "done";
}

/** Takes the job record from a message. Returns the message that was waiting for it in its slot, if there is one. */
export function detachJob(core: Core, page: QueuePage, position: number): Located | undefined {
  const job = page.jobs?.options(position);
  if (job === undefined) return undefined;
  const { queue } = page;
  const jobs = jobsOf(core, queue);
  const successor = successorOf(page, position);
  if (page.attempts(position) !== "") jobs.attemptLists -= 1;
  page.setJob(position, undefined);
  if (job.followUp !== undefined) jobs.waitingFollowUps -= 1;
  if (job.children?.isWaiting === true)
    jobs.parents?.remove(page.firstSequence + position, job.children);
  if (job.keepResultMs > 0)
    core.jobs.ended.push({ queueId: queue.id, sequence: firstSequenceOf(core, page, position) });
  updateExpiryTimer(jobs, page);
  if (page.rows !== undefined && page.jobs?.count === 0) page.jobs = undefined;
  if (job.slot === "") return undefined;
  if (page.originQueue(position) === queue.id)
    jobs.storedSequences.delete(page.originSequence(position));
  const others = jobs.slots.get(job.slot)?.filter((each) => each !== page.firstSequence + position);
  if (others === undefined || others.length === 0) jobs.slots.delete(job.slot);
  else jobs.slots.set(job.slot, others.slice());
  return successor;
}

/** Adds a failed attempt to the record of a message whose page the caller has touched. */
export function recordFailedAttempt(
  core: Core,
  { page, position }: Located,
  failure: string,
): void {
  const job = page.job(position) ?? PLAIN_JOB;
  const jobs = jobsOf(core, page.queue);
  const isFirst = job.attempts === "";
  const isAtLimit = isFirst && jobs.attemptLists >= ATTEMPT_LISTS_MAX;
  if (dropsDetail(core, page.queue, "attempt", isAtLimit)) return;
  if (isFirst) jobs.attemptLists += 1;
  const attempt = { number: page.receiveCount(position), failedAtMs: core.wall, failure };
  page.setJob(position, { ...job, attempts: withAttempt(job.attempts, attempt) });
  recordFailedWorker(core, page, position);
}

/** Empties the indexes of a queue whose messages are all being removed. Results, buckets and schedules stay. */
export function clearJobIndexes(core: Core, queue: QueueState): void {
  const { jobs } = queue;
  queue.jobRecordBytes = 0;
  if (jobs === undefined) return;
  jobs.expiries.clear();
  jobs.slots = new ShardedMap();
  jobs.storedSequences = new ShardedMap();
  jobs.waitingFollowUps = 0;
  jobs.attemptLists = 0;
  jobs.parents?.drop();
  jobs.parents = undefined;
  core.jobs.ended.push({ queueId: queue.id, sequence: 0 });
}
