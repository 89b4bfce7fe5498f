/**
 * Moves messages to dead-letter queues. A message that has reached its queue's maximum receive count is never delivered
 * again. It normally moves when its last lease ends. In a FIFO queue, or after the maximum was lowered, it moves when a
 * receive reaches it.
 *
 * At every log index the message is counted in exactly one queue. A move within the Raft group is atomic. For a move to
 * another Raft group, the message waits in the source queue's outbox until the target has accepted it. A "detached"
 * message is between two states: see state-transitions.ts.
 */

import { assert } from "@kqueuey/base";
import type { Key } from "../../format/keys.ts";
import { KEY_WORDS } from "../../format/keys.ts";
import { FIFO_GROUPS_MAX } from "../../format/limits.ts";
import { type Job, redrivenJob } from "../../format/messages/job-record.ts";
import { sizeOfClass } from "../../format/messages/size-class.ts";
import type { DeadLetter } from "../../format/queues/attributes.ts";
import type { Core } from "../../state/core.ts";
import { STEP } from "../../state/core.ts";
import { notificationOf, setNotification } from "../../state/pages/notifications.ts";
import type { Origin } from "../../state/pages/origin.ts";
import { tallySource } from "../../state/pages/source-tally.ts";
import type { QueuePage, QueueState } from "../../state/queue.ts";
import { successorOf } from "../../state/slots/slot-order.ts";
import { ExpiryRecord } from "../../state/statistics/expiry-record.ts";
import { countFlow } from "../../state/statistics/flow-tally.ts";
import { countEvent } from "../../state/statistics/job-events.ts";
import { isManagedQueue } from "../catalogue/managed-queues.ts";
import { arrivingJob, storeFailure } from "../limits/memory-cap.ts";
import { dropIfCancelled } from "../messages/cancelled-lease.ts";
import { attachJob, hasExpired } from "../messages/job-index.ts";
import {
  appendMessage,
  deleteMessage,
  openPage,
  putReady,
  removeMessage,
  trackEnqueueSecond,
} from "../messages/state-transitions.ts";
import { joinTenant } from "../order/fair.ts";
import { joinGroup } from "../order/fifo.ts";
import { resumeJob, suspendedJob } from "../outbox/moved-jobs.ts";
import { putOutbox } from "../outbox/outbox.ts";
import { storeResult } from "../results/results.ts";

/** The failure reason of a dead letter whose time to live has ended. */
const EXPIRED = "expired";

/** The shared group key of messages that are moved into a FIFO queue without a group. */
export const NO_GROUP_KEY: Key = new Uint32Array(KEY_WORDS);

/**
 * Returns the queue's dead-letter policy if it is usable. A target in this Raft group must exist, be a different queue
 * and have the same type. A target in another group is assumed to be usable until it has refused a message.
 */
function policyOf(core: Core, queue: QueueState): DeadLetter | undefined {
  const policy = queue.attributes.deadLetter;
  if (policy === undefined || policy.queueId === queue.publicId) return undefined;
  if (isElsewhere(core, policy)) {
    return core.transfers.goneTargets.get(queue.id) === policy.queueId ? undefined : policy;
  }
  const target = core.queues.get(policy.queueId);
  if (target === undefined || (target.fifo === undefined) !== (queue.fifo === undefined)) {
    return undefined;
  }
  // While the target has reached its maximum number of message groups, the policy is suspended.
  if (target.fifo !== undefined && target.fifo.groups.count >= FIFO_GROUPS_MAX) return undefined;
  return policy;
}

/** Whether dead letters must go through the outbox, because the target is in another group or has been partitioned. */
function isElsewhere(core: Core, { group, queueId }: DeadLetter): boolean {
  if (group !== core.group) return true;
  const target = core.queues.get(queueId);
  if (target !== undefined) return target.sealedAtMs !== undefined;
  return core.rules.hasPartitions && !core.deletedQueues.includes(queueId);
}

/** Whether the queue currently has a usable dead-letter queue. */
export function hasDeadLetterQueue(core: Core, queue: QueueState): boolean {
  return policyOf(core, queue) !== undefined;
}

/** Whether the message has reached its maximum receive count and must not be granted again. */
export function isExhausted(core: Core, page: QueuePage, position: number): boolean {
  if (page.queue.attributes.deadLetter === undefined) return false;
  const policy = policyOf(core, page.queue);
  return policy !== undefined && page.receivesHere(position) >= policy.maximumReceives;
}

/** Makes a detached message ready again, or dead-letters it if it has reached its maximum receive count. */
export function requeue(core: Core, page: QueuePage, position: number): void {
  if (deadLettersImmediately(page) && isExhausted(core, page, position))
    moveToDeadLetterQueue(core, page, position);
  else if (!dropIfObsolete(core, page, position)) putReady(core, page, position);
}

/**
 * Removes a detached message that must not be delivered again, because it was cancelled, its slot has a newer message
 * or its time to live has ended. Returns whether it did.
 */
export function dropIfObsolete(core: Core, page: QueuePage, position: number): boolean {
  if (page.jobs === undefined) return false;
  if (dropIfCancelled(core, page, position)) return true;
  if (successorOf(page, position) !== undefined) {
    countEvent(page.queue, "replaced");
    storeResult(core, { page, position }, "cancelled");
    deleteMessage(core, page, position);
    return true;
  }
  if (!hasExpired(core, page, position)) return false;
  expireMessage(core, page, position);
  return true;
}

/** Dead-letters or deletes a detached message whose time to live has ended. */
export function expireMessage(core: Core, page: QueuePage, position: number): void {
  const { queue } = page;
  core.chain.mix(STEP.timeToLive);
  core.chain.number(page.firstSequence + position);
  // A FIFO message that has had its last attempt is still in its queue until a receive finds it.
  if (isExhausted(core, page, position)) {
    moveToDeadLetterQueue(core, page, position);
    return;
  }
  countEvent(queue, "ttlExpired");
  core.clockJournal.addExpiry(queue.name);
  if (queue.attributes.jobs?.deadLetterExpired === true && hasDeadLetterQueue(core, queue)) {
    page.setFailure(position, EXPIRED);
    moveToDeadLetterQueue(core, page, position, "expired");
    return;
  }
  queue.ttlExpiries ??= new ExpiryRecord();
  recordExpiry(core, page, position, queue.ttlExpiries);
  deleteMessage(core, page, position);
}

/** Records that a message is about to be deleted because its retention period or its time to live has ended. */
export function recordExpiry(
  core: Core,
  page: QueuePage,
  position: number,
  record: ExpiryRecord,
): void {
  const origin = page.originQueue(position);
  if (origin === 0) record.add(page.queue.id, page.firstSequence + position, core.wall);
  else record.add(origin, page.originSequence(position), core.wall);
  storeResult(core, { page, position }, "expired");
}

/**
 * False for FIFO queues, which preserve order by dead-lettering a message only when a receive finds it at the head of
 * its group.
 */
export function deadLettersImmediately(page: QueuePage): boolean {
  return page.queue.fifo === undefined;
}

/** Moves a detached message to its dead-letter queue. If that queue is in another Raft group, puts it in the outbox. */
export function moveToDeadLetterQueue(
  core: Core,
  page: QueuePage,
  position: number,
  ending: "dead" | "expired" = "dead",
): void {
  if (dropIfCancelled(core, page, position)) return;
  const queue = page.queue;
  const policy = policyOf(core, queue);
  assert(policy !== undefined, "dead-lettering requires a usable dead-letter policy");
  countEvent(queue, "deadLettered");
  storeResult(core, { page, position }, ending);
  core.chain.mix(STEP.move);
  core.chain.number(queue.id);
  core.chain.number(page.firstSequence + position);
  core.chain.number(policy.queueId);
  const target = isElsewhere(core, policy) ? undefined : core.queues.get(policy.queueId);
  if (target === undefined) {
    putOutbox(core, { page, position }, policy.queueId, "dead-letter");
    return;
  }
  const origin = originFor(page, position);
  const arrival: Arrival = {
    // Without a retention period in its source, a message can be older than that of its target.
    origin: core.isUnderRetention(page, position)
      ? origin
      : { ...origin, enqueuedSecond: Math.floor(core.now / 1_000) },
    firstReceived: page.firstReceived(position),
    failure: page.failure(position),
  };
  relocate(core, { page, position }, target, arrival);
}

/** Atomically moves a detached message to another queue of this Raft group. */
export function relocate(
  core: Core,
  from: { readonly page: QueuePage; readonly position: number },
  target: QueueState,
  arrival: Arrival,
): void {
  const { page, position } = from;
  core.touch(target);
  const body = {
    entry: page.entry(position),
    offset: page.offset(position),
    sizeClass: page.sizeClass(position),
  };
  const job = suspendedJob(core, page.job(position));
  countFlow(core.flowTallies, page.queue, target.publicId, sizeOfClass(body.sizeClass));
  removeMessage(core, page, position);
  appendMovedMessage(core, target, body, { job, ...arrival });
}

/** The metadata that a moved message keeps. */
export interface Arrival {
  readonly origin: Origin;
  readonly firstReceived: number;
  /** The last failure reason, or "" if there is none. */
  readonly failure: string;
  readonly job?: Job | undefined;
}

/** Appends a moved message to a queue and makes it ready. */
export function appendMovedMessage(
  core: Core,
  queue: QueueState,
  body: { entry: number; offset: number; sizeClass: number },
  arrival: Arrival,
): void {
  const page = openPage(core, queue, 1, Math.floor(core.now / 1_000));
  const position = appendMessage(core, page, body);
  const { origin } = arrival;
  // The retention period restarts in a FIFO queue and in a managed dead-letter queue, and otherwise continues.
  // A postponed message whose time to live ends can arrive before its period has begun.
  const second = Math.floor(core.now / 1_000);
  const keepsAge =
    queue.fifo === undefined && origin.enqueuedSecond <= second && !isManagedQueue(queue.name);
  page.setOrigin(position, keepsAge ? origin : { ...origin, enqueuedSecond: second });
  setNotification(page, position, origin.notification);
  tallySource(page, position, 1);
  trackEnqueueSecond(core, queue, page.enqueuedSecond(position));
  if (queue.fifo !== undefined)
    joinGroup(core.pool, page, position, origin.groupKey ?? NO_GROUP_KEY);
  else if (origin.groupKey !== undefined) joinTenant(core, page, position, origin.groupKey);
  const count = arrival.origin.countOnArrival;
  if (count > 0) {
    core.pool.ensureLeaseRow(page, position);
    page.setLease(position, { token: 0, leaseMs: 0, firstReceived: arrival.firstReceived, count });
  }
  const isRedriven = core.rules.marksRedrivenAttempts && origin.source === 0 && count === 0;
  const job = arrivingJob(core, queue, isRedriven ? redrivenJob(arrival.job) : arrival.job);
  if (job !== undefined) attachJob(core, page, position, job);
  // The reason follows the attempts, so that the page does not first store a second copy of it.
  if (arrival.failure !== "") storeFailure(core, page, position, arrival.failure);
  resumeJob(core, { page, position });
}

function groupKeyOf(page: QueuePage, position: number): Key | undefined {
  const { fifo, fair } = page.queue;
  const group = page.group(position);
  const table = fifo?.groups ?? fair?.tenants;
  return group === 0 ? undefined : table?.keyOf(group).slice();
}

/** Builds the origin metadata that the message at `position` takes to its next queue. */
export function originFor(page: QueuePage, position: number): Origin {
  const moved = page.originQueue(position) !== 0;
  return {
    queue: moved ? page.originQueue(position) : page.queue.id,
    sequence: moved ? page.originSequence(position) : page.firstSequence + position,
    source: page.queue.publicId,
    enqueuedSecond: page.enqueuedSecond(position),
    countOnArrival: page.receiveCount(position),
    groupKey: groupKeyOf(page, position),
    notification: notificationOf(page, position),
  };
}
