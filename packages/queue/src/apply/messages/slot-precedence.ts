/** Decides whether a message from another queue may take its slot. format/messages/send-order.ts defines the order. */

import type { Job, SlotSend } from "../../format/messages/job-record.ts";
import type { JobOptions } from "../../format/messages/message-options.ts";
import type { SendOrder } from "../../format/messages/send-order.ts";
import type { Core } from "../../state/core.ts";
import { type Located, locate } from "../../state/message-location.ts";
import { STATE } from "../../state/pages/page-layout.ts";
import type { QueueState } from "../../state/queue.ts";
import { hasExpired, isCancelled } from "./job-index.ts";

/** An age is measured by another clock than the target's, and each may drift by 0.1 %: 1 ms in this many in total. */
const DRIFT_PERIOD_MS = 500;
/** An age omits the last network hop, so a message from an outbox may be this much older than it appears. */
const LAST_HOP_MS = 1_000;

/** Returns the order of a stored message. */
export function orderOf({ page, position }: Located): SendOrder {
  const imported = page.job(position)?.movedSlot?.order;
  if (imported !== undefined) return imported;
  const source = page.originQueue(position);
  if (source !== 0) return { source, sequence: page.originSequence(position) };
  return { source: page.queue.id, sequence: page.firstSequence + position };
}

/** Returns the newest message of a slot, which may be in flight. */
export function newestInSlot(queue: QueueState, name: string): Located | undefined {
  const last = queue.jobs?.slots.get(name)?.at(-1);
  return last === undefined ? undefined : locate(queue, last);
}

/** Returns why a message with this order must not join a slot, or undefined if it may. */
export function whySlotRefuses(
  queue: QueueState,
  name: string,
  order: SendOrder,
): "superseded" | "slot-conflict" | undefined {
  const other = newestInSlot(queue, name);
  if (other === undefined) return undefined;
  const { source, sequence } = orderOf(other);
  if (source !== order.source) return "slot-conflict";
  return sequence > order.sequence ? "superseded" : undefined;
}

/** A message that is about to join its slot. */
interface SlotArrival {
  readonly job: Job | undefined;
  readonly order: SendOrder;
  /** Whether it comes from another queue, instead of returning to its own. */
  readonly changesQueue?: boolean | undefined;
}

/** Whether a moved or redriven message must stay in its source because of the newest message of its slot. */
export function hasSlotConflict(core: Core, queue: QueueState, arrival: SlotArrival): boolean {
  return violatesUniqueness(queue, arrival.job) || hasUnknownOrder(core, queue, arrival);
}

/**
 * Whether neither a message nor the newest message of its slot is provably the newer one. A returning message is
 * compared by `leftAtMs`. For a message from another queue that is the time of arrival, and it may be much older.
 */
export function hasUnknownOrder(
  core: Core,
  queue: QueueState,
  { job, order, changesQueue }: SlotArrival,
): boolean {
  const ours = job?.movedSlot;
  const other = newestInSlot(queue, ours?.name ?? job?.slot ?? "");
  if (other === undefined || orderOf(other).source === order.source) return false;
  if (changesQueue) return true;
  const theirs = other.page.job(other.position)?.movedSlot;
  if (!core.rules.marksSlotArrivals || ours === undefined || theirs === undefined) return false;
  return (
    (theirs.order !== undefined && theirs.leftAtMs >= ours.leftAtMs) ||
    (ours.order !== undefined && ours.leftAtMs >= theirs.leftAtMs)
  );
}

/**
 * Whether a follow-up message from an outbox is provably older than the newest message of its slot. Messages of one
 * outbox compare by their orders, and others by their send times if these differ by more than their possible errors.
 */
export function isOvertaken(core: Core, queue: QueueState, name: string, ours: SlotSend): boolean {
  if (ours.order === undefined) return false;
  const newest = newestInSlot(queue, name);
  const theirs = newest?.page.jobs?.options(newest.position)?.sent;
  if (theirs === undefined) return false;
  if (theirs.order?.source === ours.order.source)
    return theirs.order.sequence > ours.order.sequence;
  const driftMs = Math.ceil((core.now - ours.at) / DRIFT_PERIOD_MS);
  const errorMs = driftMs + (theirs.order === undefined ? 0 : LAST_HOP_MS);
  return theirs.at > 0 && theirs.at - ours.at > errorMs;
}

/** Whether a message from elsewhere finds its slot in use, and either it or the slot's newest message is unique. */
export function violatesUniqueness(
  queue: QueueState,
  moving: Pick<JobOptions, "slot" | "isUnique"> & Partial<Pick<Job, "movedSlot">> = {},
): boolean {
  const other = newestInSlot(queue, moving.movedSlot?.name ?? moving.slot ?? "");
  return (
    other !== undefined && (moving.isUnique ?? other.page.job(other.position)?.isUnique) === true
  );
}

/** Returns the occupant of which a new message with these options would be a duplicate. See unique-slots.ts. */
export function findOccupant(
  core: Core,
  queue: QueueState,
  options: JobOptions,
): Located | undefined {
  const newest = options.isUnique && newestInSlot(queue, options.slot ?? "");
  if (newest === undefined) return undefined;
  const { page, position } = newest;
  const hasEnded =
    page.state(position) === STATE.leased
      ? isCancelled(page, position)
      : hasExpired(core, page, position);
  return hasEnded ? undefined : newest;
}
