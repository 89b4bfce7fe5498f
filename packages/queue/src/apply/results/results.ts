/** Stores the results of messages that have ended, and keeps them within their size limit. */

import { toHex } from "@kqueuey/base";
import type { Completion } from "../../format/commands/job-commands.ts";
import type { StoredMessage } from "../../format/commands/outcome.ts";
import { countsOf } from "../../format/fan-in/child-counts.ts";
import { sequence as asSequence, queueId } from "../../format/ids.ts";
import { RESULTS_BYTES_MAX } from "../../format/limits.ts";
import { messageIdRange } from "../../format/messages/message-id.ts";
import type { Core } from "../../state/core.ts";
import type { Located } from "../../state/message-location.ts";
import type { QueuePage } from "../../state/queue.ts";
import { jobsOf, type QueueState } from "../../state/queue.ts";
import type { QueueJobs } from "../../state/queue-jobs.ts";
import type { Ending, ResultKey } from "../../state/results/result-record.ts";
import { ResultRecord } from "../../state/results/result-record.ts";
import { endPlace } from "../fan-in/children.ts";
import { recordFinished } from "../history/recording.ts";

const NO_OUTPUT = { result: new Uint8Array(0), omissionReason: "" };

/** Returns the sequence number with which a message was sent, or 0 if this queue does not report its result. */
export function firstSequenceOf(core: Core, page: QueuePage, position: number): number {
  const origin = page.originQueue(position);
  if (origin === 0) return page.firstSequence + position;
  const isReported = core.rules.reportsForeignIds && page.sourceQueue(position) === 0;
  return origin === page.queue.id || isReported ? page.originSequence(position) : 0;
}

/** The sequence numbers of two partitions can be equal, so a message from another one is identified by its id. */
export function resultKeyOf(
  core: Core,
  queue: QueueState,
  id: StoredMessage,
): ResultKey | undefined {
  if (id.queueId === queue.id) return id.sequence;
  const range = { first: id.sequence, count: 1 };
  return core.secret && toHex(messageIdRange(core.secret, id.queueId, range));
}

/**
 * Stores how a message ends before it leaves its queue: in the history, in its place if it is a child, and as a
 * result if its sender wants one.
 */
export function storeResult(
  core: Core,
  { page, position }: Located,
  status: Ending,
  output: Pick<Completion, "result" | "omissionReason"> = NO_OUTPUT,
): void {
  recordFinished(core, page, position, status);
  const job = page.jobs?.options(position);
  if (job?.place !== undefined) endPlace(core, { page, position }, status === "done");
  if (job === undefined || job.keepResultMs === 0) return;
  const first = firstSequenceOf(core, page, position);
  if (first === 0) return;
  const id = {
    queueId: queueId(page.originQueue(position) || page.queue.id),
    sequence: asSequence(first),
  };
  const key = resultKeyOf(core, page.queue, id);
  if (key === undefined) return;
  const jobs = jobsOf(core, page.queue);
  // A dead letter that was retried has a result already.
  const earlier = jobs.results.get(key);
  if (earlier !== undefined) dropResult(jobs, earlier);
  const failure = status === "done" ? output.omissionReason : page.failure(position);
  const result = {
    status,
    value: new Uint8Array(output.result),
    progress: job.progress,
    failure,
    owner: job.owner,
    ...(job.children !== undefined && { children: countsOf(job.children) }),
  };
  const isLastInSlot = jobs.slots
    .get(job.slot)
    ?.every((each) => each === page.firstSequence + position);
  const inSlot = core.rules.hasUniqueSlots && isLastInSlot ? job.slot : undefined;
  const record = new ResultRecord(key, result, typeof key === "string" ? id : undefined, inSlot);
  evictResults(core, jobs, record.bytes);
  addResult(jobs, record, core.now + job.keepResultMs);
}

function addResult(jobs: QueueJobs, record: ResultRecord, dueAt: number): void {
  jobs.results.add(record);
  if (record.slot !== undefined) jobs.slotResults.set(record.slot, record);
  if (record.origin !== undefined) jobs.foreignResults.add(record.origin);
  jobs.resultTimers.set(record, dueAt);
}

/** Must be called when a message joins a slot. The slot's previous result can then be found only by its id. */
export function supersedeSlotResult(jobs: QueueJobs, name: string): void {
  const record = jobs.slotResults.get(name);
  if (record === undefined) return;
  const { key, result, origin, dueAt } = record;
  // The size of a record must not change while it is in the table.
  dropResult(jobs, record);
  addResult(jobs, new ResultRecord(key, result, origin), dueAt);
}

/**
 * Makes room for a result. With the rule `hasNodeBudget`, the size limit is that of one queue. Otherwise the Raft group
 * shares it, and either the queue that uses the most or `own` loses results.
 */
function evictResults(core: Core, own: QueueJobs, bytes: number): void {
  const budget = core.jobs.results;
  const { hasNodeBudget, evictsResultsFairly } = core.rules;
  const limited = hasNodeBudget ? own.results : budget;
  const isFair = evictsResultsFairly && !hasNodeBudget;
  // Level 5 can exceed the budget by one result per queue, and removing all of that excess would be unbounded work.
  const bytesMax = isFair ? Math.max(RESULTS_BYTES_MAX, budget.bytes) : RESULTS_BYTES_MAX;
  while (limited.bytes + bytes > bytesMax) {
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
  if (record.slot !== undefined) jobs.slotResults.delete(record.slot);
  if (record.origin !== undefined) jobs.foreignResults.delete(record.origin);
}
