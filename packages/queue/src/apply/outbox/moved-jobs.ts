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

/**
 * Makes a detached message with a suspended record ready. Unless it is a dead letter, it joins its slot as a send
 * would. If that slot has a newer message, it ends as replaced instead.
 */
export function resumeJob(core: Core, message: Located): void {
  const { page, slot } = message;
  const job = page.job(slot);
  if (job === undefined || !hasSuspendedOptions(job) || page.sourceQueue(slot) !== 0) {
    putReady(core, page, slot);
    return;
  }
  const { movedSlot } = job;
  if (movedSlot !== undefined && isSuperseded(message, movedSlot)) {
    countEvent(page.queue, "replaced");
    storeResult(core, message, "cancelled");
    deleteMessage(core, page, slot);
    return;
  }
  const name = movedSlot !== undefined && canJoin(message, movedSlot) ? movedSlot.name : "";
  const waiting = waitingInSlot(page.queue, name);
  if (waiting !== undefined) {
    countEvent(page.queue, "replaced");
    removeWaiting(core, waiting);
  }
  detachJob(core, page, slot);
  const inSlot = name !== "" && { slot: name, firstSentAt: core.now, dueAt: core.now };
  enqueue(core, message, { ...job, ...inSlot }, core.now);
}

/**
 * Whether the slot has a newer message. One that has never left is always newer. Two moved messages are ordered by
 * their ids if these come from one queue, and otherwise by when they first left the slot, which they did in the order
 * of sending. A tie goes to the newer queue or partition, so that the order of arrival never matters.
 */
function isSuperseded(message: Located, { name, leftAtMs }: MovedSlot): boolean {
  const { queue } = message.page;
  const last = queue.jobs?.slots.get(name)?.at(-1);
  const other = last === undefined ? undefined : locate(queue, last);
  if (other === undefined) return false;
  const moved = other.page.job(other.slot)?.movedSlot;
  if (moved === undefined) return true;
  const [ours, theirs] = [idOf(message), idOf(other)];
  if (ours.queue === theirs.queue) return theirs.sequence > ours.sequence;
  return moved.leftAtMs === leftAtMs ? theirs.queue > ours.queue : moved.leftAtMs > leftAtMs;
}

function idOf({ page, slot }: Located): { readonly queue: number; readonly sequence: number } {
  const queue = page.originQueue(slot);
  if (queue !== 0) return { queue, sequence: page.originSequence(slot) };
  return { queue: page.queue.id, sequence: page.firstSequence + slot };
}

/**
 * Only a message that returns from its own queue's outbox can fail this. It must not bring back a slot that has left a
 * sealed partition, and it cannot wait for a message at a later position.
 */
function canJoin({ page, slot }: Located, { name }: MovedSlot): boolean {
  const { queue } = page;
  const [first] = queue.jobs?.slots.get(name) ?? [];
  if (first === undefined)
    return queue.sealedAtMs === undefined || (queue.keepsGroups && page.group(slot) > 0);
  const other = locate(queue, first);
  return first < page.firstSequence + slot || other?.page.state(other.slot) !== STATE.leased;
}
