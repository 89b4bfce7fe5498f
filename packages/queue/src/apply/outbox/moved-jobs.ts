/**
 * Carries job options between queues. From feature level 6, a message's slot and time to live are suspended while it is
 * in an outbox or is a dead letter. They apply again when it is retried or moved, and the time to live starts over.
 */

import {
  carriedJob,
  hasSuspendedOptions,
  type Job,
  type MovedSlot,
} from "../../format/messages/job-record.ts";
import type { Core } from "../../state/core.ts";
import type { Located } from "../../state/message-location.ts";
import { locate } from "../../state/message-location.ts";
import { STATE } from "../../state/pages/page-layout.ts";
import { countEvent } from "../../state/statistics/job-events.ts";
import { detachJob } from "../messages/job-index.ts";
import {
  hasUnknownOrder,
  newestInSlot,
  orderOf,
  violatesUniqueness,
} from "../messages/slot-precedence.ts";
import { deleteMessage, putReady } from "../messages/state-transitions.ts";
import { storeResult } from "../results/results.ts";
import { enqueue, removeWaiting, waitingInSlot } from "../sends/store-message.ts";

/** Returns the record with which a message leaves its queue. */
export function suspendedJob(core: Core, job: Job | undefined): Job | undefined {
  if (job === undefined) return undefined;
  if (!core.rules.suspendsMovedOptions) return carriedJob({ ...job, ttlMs: 0 });
  if (job.slot === "" || job.movedSlot !== undefined) return carriedJob(job);
  return carriedJob({ ...job, movedSlot: { name: job.slot, leftAtMs: core.wall } });
}

/** Records whether a move task takes a detached message of a slot to a queue in which it has not been. */
export function markDestination(
  core: Core,
  { page, position }: Located,
  changesQueue: boolean,
): void {
  const job = page.job(position);
  const moved = suspendedJob(core, job)?.movedSlot;
  if (job === undefined || moved === undefined) return;
  const { changesQueue: before = false, ...unmarked } = moved;
  if (before === changesQueue) return;
  page.setJob(position, {
    ...job,
    movedSlot: changesQueue ? { changesQueue, ...unmarked } : unmarked,
  });
}

/**
 * Makes a detached message with a suspended record ready. Unless it is a dead letter, it joins its slot as a send
 * would. If that slot has a newer message, it ends as replaced instead.
 */
export function resumeJob(core: Core, message: Located): void {
  const { page, position } = message;
  const job = page.job(position);
  if (job === undefined || !hasSuspendedOptions(job) || page.sourceQueue(position) !== 0) {
    putReady(core, page, position);
    return;
  }
  const { movedSlot } = job;
  // Only a message that returns from its own outbox can be unordered here. Neither may be lost, so it gets no slot.
  const competes =
    movedSlot !== undefined &&
    (violatesUniqueness(page.queue, job) ||
      !hasUnknownOrder(core, page.queue, { job, order: orderOf(message) }));
  if (competes && isSuperseded(message, movedSlot)) {
    countEvent(page.queue, "replaced");
    // Only the history sees the slot. The message does not join it, so it must not leave it either.
    if (core.rules.recordsSupersededSlot) page.setJob(position, { ...job, slot: movedSlot.name });
    storeResult(core, message, "cancelled");
    page.setJob(position, job);
    deleteMessage(core, page, position);
    return;
  }
  const name = competes && canJoin(message, movedSlot) ? movedSlot.name : "";
  const waiting = waitingInSlot(page.queue, name);
  if (waiting !== undefined) {
    countEvent(page.queue, "replaced");
    removeWaiting(core, waiting);
  }
  detachJob(core, page, position);
  const inSlot = name !== "" && { slot: name, firstSentAt: core.now, dueAt: core.now };
  enqueue(
    core,
    message,
    { ...job, ...inSlot, movedSlot: movedSlot && onArrival(core, message, movedSlot) },
    core.now,
  );
}

/** Records for later redrives that a message has come from another queue, and when. */
function onArrival(core: Core, message: Located, moved: MovedSlot): MovedSlot {
  const { changesQueue, ...unmarked } = moved;
  if (!changesQueue) return moved;
  const order = core.rules.marksSlotArrivals && { order: orderOf(message) };
  return { ...unmarked, leftAtMs: core.wall, ...order };
}

/**
 * Whether the slot has a newer message. One that has never left is newer than one that returns. Other messages are
 * compared by their orders if these have one source, and otherwise by when they first left the slot, which they did in
 * the order of sending. A tie goes to the newer queue or partition, so that the order of arrival never matters.
 */
function isSuperseded(message: Located, { name, leftAtMs, changesQueue }: MovedSlot): boolean {
  const other = newestInSlot(message.page.queue, name);
  if (other === undefined) return false;
  // Only a message that returns from its own outbox can meet a unique one here, and it has nowhere else to stay.
  if (violatesUniqueness(message.page.queue, message.page.job(message.position))) return true;
  const moved = other.page.job(other.position)?.movedSlot;
  const [ours, theirs] = [orderOf(message), orderOf(other)];
  if (ours.source === theirs.source && (changesQueue || moved !== undefined))
    return theirs.sequence > ours.sequence;
  if (moved === undefined) return true;
  return moved.leftAtMs === leftAtMs ? theirs.source > ours.source : moved.leftAtMs > leftAtMs;
}

/**
 * Only a message that returns from its own queue's outbox can fail this. It must not bring back a slot that has left a
 * sealed partition, and it cannot wait for a message at a later position.
 */
function canJoin({ page, position }: Located, { name }: MovedSlot): boolean {
  const { queue } = page;
  const [first] = queue.jobs?.slots.get(name) ?? [];
  if (first === undefined)
    return queue.sealedAtMs === undefined || (queue.keepsGroups && page.group(position) > 0);
  const other = locate(queue, first);
  return (
    first < page.firstSequence + position || other?.page.state(other.position) !== STATE.leased
  );
}
