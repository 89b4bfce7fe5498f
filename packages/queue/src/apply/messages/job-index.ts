/**
 * Keeps what depends on a message's job record up to date: the timer of its time to live, the index of slots, and its
 * result. It changes no message's state, so pages/state-transitions.ts can call it.
 */

import { toHex } from "@kqueuey/base";
import type { StoredMessage } from "../../format/commands/outcome.ts";
import { sequence as asSequence, queueId } from "../../format/ids.ts";
import { ATTEMPT_HISTORIES_MAX, ATTEMPTS_MAX, RESULTS_BYTES_MAX } from "../../format/limits.ts";
import { carriedJob, type Job, PLAIN_JOB } from "../../format/messages/job-record.ts";
import { messageIdRun } from "../../format/messages/message-id.ts";
import type { Core } from "../../state/core.ts";
import { FairState } from "../../state/order/fair-state.ts";
import { jobsOf, type QueuePage, type QueueState } from "../../state/queue.ts";
import type { QueueJobs } from "../../state/queue-jobs.ts";
import { type Ending, type ResultKey, ResultRecord } from "../../state/results/result-record.ts";
import { recordFinished } from "../history/recording.ts";
import { dropsDetail } from "../limits/memory-cap.ts";

const NO_VALUE = new Uint8Array(0);

/** The location of a message. */
export interface Located {
  readonly page: QueuePage;
  readonly slot: number;
}

/** Returns the location of a sequence number whose page exists. The message may have been deleted. */
export function locate(queue: QueueState, sequence: number): Located | undefined {
  const page = queue.find(sequence);
  return page && { page, slot: sequence - page.firstSequence };
}

/** Like `locate`, for the number that a send has returned. A replacement in a slot may be at an earlier position. */
export function locateSent(queue: QueueState, sequence: number): Located | undefined {
  const position = queue.jobs?.positions.get(sequence);
  if (position !== undefined) return locate(queue, position);
  const found = locate(queue, sequence);
  return found?.page.originQueue(found.slot) === 0 ? found : undefined;
}

/** Returns the id of the message at a position, or undefined if its id is derived from that position. */
export function idOfMoved(queue: QueueState, sequence: number): StoredMessage | undefined {
  const found = locate(queue, sequence);
  const origin = found?.page.originQueue(found.slot) ?? 0;
  if (found === undefined || origin === 0) return undefined;
  return { queueId: queueId(origin), sequence: asSequence(found.page.originSequence(found.slot)) };
}

/** Gives a detached message its job record, and adds it to the indexes. */
export function attachJob(core: Core, page: QueuePage, slot: number, job: Job): void {
  const { queue } = page;
  const jobs = jobsOf(core, queue);
  const dropsAttempts = job.attempts.length > 0 && jobs.histories >= ATTEMPT_HISTORIES_MAX;
  // Only a message from another queue can arrive with attempts.
  page.setJob(slot, dropsAttempts ? carriedJob({ ...job, attempts: [] }) : job);
  if (dropsAttempts) core.jobs.dropped.attempt += job.attempts.length;
  if (job.attempts.length > 0 && !dropsAttempts) jobs.histories += 1;
  if (job.priority !== "normal") {
    jobs.isPrioritized = true;
    queue.fair ??= new FairState(core, queue.id);
  }
  if (job.followUp !== undefined) jobs.waitingFollowUps += 1;
  if (job.expiresAt > 0) updateExpiryTimer(jobs, page);
  if (job.slot === "") return;
  if (page.originQueue(slot) === queue.id)
    jobs.positions.set(page.originSequence(slot), page.firstSequence + slot);
  // An array that is built with a spread has room for 17 elements, whereas `concat` allocates the exact size.
  jobs.slots.set(job.slot, (jobs.slots.get(job.slot) ?? []).concat(page.firstSequence + slot));
}

/** Starts a message's time to live, if it has one, from the time at which the message becomes available. */
export function startTimeToLive(core: Core, { page, slot }: Located, availableAt: number): void {
  const job = page.job(slot);
  if (job === undefined || job.ttlMs === 0) return;
  // A follow-up message may have expired before the cluster time of this Raft group began.
  const expiresAt = Math.max(1, availableAt + job.ttlMs);
  page.setJob(slot, { ...job, expiresAt });
  updateExpiryTimer(jobsOf(core, page.queue), page);
}

/** Sets a page's timer to the earliest end of a time to live among its messages. */
export function updateExpiryTimer({ expiries }: QueueJobs, { jobs }: QueuePage): void {
  jobs?.expiries?.updateHeap(expiries);
}

/** Whether the message's time to live has ended. */
export function hasExpired(core: Core, page: QueuePage, slot: number): boolean {
  const expiresAt = page.jobs?.expiresAt(slot) ?? 0;
  return expiresAt > 0 && expiresAt <= core.now;
}

/** Whether the message was cancelled during its current lease. */
export function isCancelled(page: QueuePage, slot: number): boolean {
  return page.jobs?.options(slot)?.isCancelled === true;
}

/** Takes the job record from a message. Returns the message that was waiting for it in its slot, if there is one. */
export function detachJob(core: Core, page: QueuePage, slot: number): Located | undefined {
  const job = page.jobs?.options(slot);
  if (job === undefined) return undefined;
  const { queue } = page;
  const jobs = jobsOf(core, queue);
  const successor = successorOf(page, slot);
  page.setJob(slot, undefined);
  if (job.attempts.length > 0) jobs.histories -= 1;
  if (job.followUp !== undefined) jobs.waitingFollowUps -= 1;
  if (job.keepResultMs > 0)
    core.jobs.ended.push({ queueId: queue.id, sequence: firstSequenceOf(core, page, slot) });
  updateExpiryTimer(jobs, page);
  if (job.slot === "") return undefined;
  if (page.originQueue(slot) === queue.id) jobs.positions.delete(page.originSequence(slot));
  const others = jobs.slots.get(job.slot)?.filter((each) => each !== page.firstSequence + slot);
  if (others === undefined || others.length === 0) jobs.slots.delete(job.slot);
  else jobs.slots.set(job.slot, others.slice());
  return successor;
}

/** Returns the messages of the slot that a message belongs to. */
function slotMates(page: QueuePage, slot: number): readonly number[] | undefined {
  const name = page.jobs?.options(slot)?.slot ?? "";
  return name === "" ? undefined : page.queue.jobs?.slots.get(name);
}

/** Returns the message that waits for this one in its slot. */
export function successorOf(page: QueuePage, slot: number): Located | undefined {
  const [first, second] = slotMates(page, slot) ?? [];
  const isFirst = first === page.firstSequence + slot;
  return isFirst && second !== undefined ? locate(page.queue, second) : undefined;
}

/** Whether the message waits for the in-flight message of its slot. */
export function isSuccessor(page: QueuePage, slot: number): boolean {
  return slotMates(page, slot)?.[1] === page.firstSequence + slot;
}

/** Returns the sequence number with which a message was sent, or 0 if this queue does not report its result. */
export function firstSequenceOf(core: Core, page: QueuePage, slot: number): number {
  const origin = page.originQueue(slot);
  if (origin === 0) return page.firstSequence + slot;
  const isReported = core.rules.reportsForeignIds && page.sourceQueue(slot) === 0;
  return origin === page.queue.id || isReported ? page.originSequence(slot) : 0;
}

/** The sequence numbers of two partitions can be equal, so a message from another one is identified by its id. */
export function resultKeyOf(
  core: Core,
  queue: QueueState,
  id: StoredMessage,
): ResultKey | undefined {
  if (id.queueId === queue.id) return id.sequence;
  const run = { first: id.sequence, count: 1 };
  return core.secret && toHex(messageIdRun(core.secret, id.queueId, run));
}

/** Adds a failed attempt to the record of a message whose page the caller has touched. */
export function recordFailedAttempt(core: Core, { page, slot }: Located, failure: string): void {
  const job = page.job(slot) ?? PLAIN_JOB;
  const jobs = jobsOf(core, page.queue);
  const last = job.attempts.at(-1);
  const isAtLimit = last === undefined && jobs.histories >= ATTEMPT_HISTORIES_MAX;
  if (dropsDetail(core, page.queue, "attempt", isAtLimit)) return;
  if (last === undefined) jobs.histories += 1;
  // A message usually fails for the same reason again, and its attempts then share one string.
  const text = last?.failure === failure ? last.failure : failure;
  const attempt = { number: page.receiveCount(slot), failedAtMs: core.wall, failure: text };
  page.setJob(slot, { ...job, attempts: job.attempts.slice(1 - ATTEMPTS_MAX).concat(attempt) });
}

/**
 * Stores how a message ends before it leaves its queue: in the history, and as a result if its sender wants one.
 */
export function storeResult(
  core: Core,
  { page, slot }: Located,
  status: Ending,
  value: Uint8Array = NO_VALUE,
): void {
  recordFinished(core, page, slot, status);
  const job = page.jobs?.options(slot);
  if (job === undefined || job.keepResultMs === 0) return;
  const first = firstSequenceOf(core, page, slot);
  if (first === 0) return;
  const id = {
    queueId: queueId(page.originQueue(slot) || page.queue.id),
    sequence: asSequence(first),
  };
  const key = resultKeyOf(core, page.queue, id);
  if (key === undefined) return;
  const jobs = jobsOf(core, page.queue);
  // A dead letter that was retried has a result already.
  const earlier = jobs.results.get(key);
  if (earlier !== undefined) dropResult(jobs, earlier);
  const failure = status === "done" ? "" : page.failure(slot);
  const result = {
    status,
    value: new Uint8Array(value),
    progress: job.progress,
    failure,
    owner: job.owner,
  };
  const record = new ResultRecord(key, result, typeof key === "string" ? id : undefined);
  evictResults(core, jobs, record.bytes);
  jobs.results.add(record);
  if (record.origin !== undefined) jobs.foreignResults.add(record.origin);
  jobs.resultTimers.set(record, core.now + job.keepResultMs);
}

/** Makes room for a result. From feature level 6 the queue that uses the most loses results, and below it `own` does. */
function evictResults(core: Core, own: QueueJobs, bytes: number): void {
  const budget = core.jobs.results;
  const isFair = core.rules.evictsResultsFairly;
  // Level 5 can exceed the budget by one result per queue, and removing all of that excess would be unbounded work.
  const bytesMax = isFair ? Math.max(RESULTS_BYTES_MAX, budget.bytes) : RESULTS_BYTES_MAX;
  while (budget.bytes + bytes > bytesMax) {
    const jobs = isFair ? (core.queues.get(budget.largestQueue)?.jobs ?? own) : own;
    const { first } = jobs.resultTimers;
    if (first === undefined) return;
    dropResult(jobs, first);
    budget.evicted += 1;
  }
}

/** Removes a result. */
export function dropResult(jobs: QueueJobs, record: ResultRecord): void {
  jobs.resultTimers.remove(record);
  jobs.results.remove(record);
  if (record.origin !== undefined) jobs.foreignResults.delete(record.origin);
}

/** Empties the indexes of a queue whose messages are all being removed. Results, buckets and schedules stay. */
export function clearJobIndexes(core: Core, queue: QueueState): void {
  const { jobs } = queue;
  queue.jobRecordBytes = 0;
  if (jobs === undefined) return;
  jobs.expiries.clear();
  jobs.slots = new Map();
  jobs.positions = new Map();
  jobs.waitingFollowUps = 0;
  jobs.histories = 0;
  core.jobs.ended.push({ queueId: queue.id, sequence: 0 });
}
