/**
 * Stores and releases parents. A waiting parent is a delayed message whose delay and whose retention period begin at a
 * time that never comes, and whose time to live has not started. No timer, receive or move task can therefore reach
 * it, and they need no rule of their own for it. `releaseParent` is the only way from this state to a delivery.
 */
import { must } from "@kqueuey/base";
import { nestedMarkOf, parentMarkOf } from "../../format/dedup/key-marks.ts";
import type { ChildProgress, FanInOptions, ParentAddress } from "../../format/fan-in/place.ts";
import { sequence as asSequence } from "../../format/ids.ts";
import type { Job } from "../../format/messages/job-record.ts";
import { messageIdRange } from "../../format/messages/message-id.ts";
import type { Core } from "../../state/core.ts";
import type { WaitingParents } from "../../state/fan-in/waiting-parents.ts";
import { type Located, locate } from "../../state/message-location.ts";
import type { QueuePage, QueueState } from "../../state/queue.ts";
import { recordMark } from "../dedup/mark-records.ts";
import { attachJob, startTimeToLive } from "../messages/job-index.ts";
import { restartRetention } from "../messages/retention.ts";
import { detach, putDelayed, putDue } from "../messages/state-transitions.ts";

/** The due time of a waiting parent. It is the highest time that a page can store, and is after `CLUSTER_TIME_END`. */
export const NEVER_DUE: number = 2 ** 40 - 1;

/** Returns the progress of the message if it is a waiting parent. */
export function waitingProgress(page: QueuePage, position: number): ChildProgress | undefined {
  const progress = page.jobs?.options(position)?.children;
  return progress?.isWaiting === true ? progress : undefined;
}

/** A waiting parent, and the state that its queue has for such parents. */
interface FoundParent {
  readonly message: Located;
  readonly progress: ChildProgress;
  readonly parents: WaitingParents;
}

/** Returns the parent that waits at this address, if this Raft group has one. */
export function findWaitingParent(core: Core, address: ParentAddress): FoundParent | undefined {
  const queue = address.group === core.group ? core.queues.get(address.queueId) : undefined;
  const message = queue && locate(queue, address.sequence);
  const progress = message && waitingProgress(message.page, message.position);
  if (message === undefined || progress === undefined) return undefined;
  const parents = must(queue?.jobs?.parents, "the waiting parents of a queue");
  return { message, progress, parents };
}

/** Whether a parent with this progress is due. */
export function isComplete({ total, done, failed, allowFailures }: ChildProgress): boolean {
  return (allowFailures ? done + failed : done) === total;
}

/** Gives a new, detached parent its job record. It ignores the queue's delay, so one without places is due at once. */
export function enqueueParent(
  core: Core,
  parent: Located,
  job: Job,
  progress: ChildProgress,
): void {
  const { page, position } = parent;
  core.chain.number(page.firstSequence + position);
  core.chain.number(progress.total);
  const children = { ...progress, changedAt: core.now, isWaiting: true };
  attachJob(core, page, position, { ...job, children });
  restartRetention(core, parent, NEVER_DUE);
  putDelayed(core, page, position, NEVER_DUE);
  if (isComplete(children)) releaseParent(core, parent, core.now);
}

/** Records how a parent with a deduplication key was sent. It does nothing for any other message. */
export function markKeyedParent(
  core: Core,
  queue: QueueState,
  sequence: number,
  { children, allowFailures, place }: FanInOptions,
): void {
  if (children === undefined) return;
  const message = { queueId: queue.id, sequence: asSequence(sequence) };
  recordMark(core, queue, parentMarkOf(message, children, allowFailures === true), { sequence });
  // A leader gives its Raft group the secret before it raises the feature level.
  if (place === undefined || core.secret === undefined) return;
  const outerId = messageIdRange(core.secret, place.queueId, { first: place.sequence, count: 1 });
  recordMark(core, queue, nestedMarkOf(message, outerId, place.index), { sequence });
}

/** Replaces the progress of a waiting parent, and records that it has changed now. */
export function updateProgress(
  core: Core,
  { page, position }: Located,
  progress: ChildProgress,
): void {
  const job = must(page.job(position), "the job record of a parent");
  const parents = must(page.queue.jobs?.parents, "the waiting parents of a queue");
  const before = must(job.children, "the progress of a parent");
  core.touch(page);
  const after = { ...progress, changedAt: core.now };
  page.setJob(position, { ...job, children: after });
  if (!progress.isWaiting) {
    parents.remove(page.firstSequence + position, before);
    return;
  }
  parents.index(before, -1);
  parents.index(after, 1);
}

/** Turns a waiting parent into an ordinary message that is due at `dueAt`. Its counts never change again. */
export function releaseParent(core: Core, parent: Located, dueAt: number): void {
  const { page, position } = parent;
  const progress = must(waitingProgress(page, position), "a waiting parent to release");
  core.touch(page.queue);
  core.chain.number(dueAt);
  updateProgress(core, parent, { ...progress, isWaiting: false });
  detach(core, page, position);
  // The age of an available message counts from its last due time, which `putReady` leaves as it is.
  page.setVisibleAt(position, dueAt);
  restartRetention(core, parent, dueAt);
  startTimeToLive(core, parent, dueAt);
  putDue(core, page, position, dueAt);
}
