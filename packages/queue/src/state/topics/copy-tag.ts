/**
 * The outbox tag of a copy (see outbox-messages.ts). It has all that a copy needs beyond the fields of any outbox
 * message, so a waiting copy has no origin and no job record.
 *
 *     bit 0  shipped · bits 1 to 3  purpose · bits 4 to 6  cause, or 0 outside the dead-letter lane
 *     bit 7  has an envelope · bit 8  survivor · bits 9 to 22  distance from the sequence number of the publish
 *     bit 23  is kept, which means that no overflow drops the copy
 */

import { CAUSES, type UndeliverableCause } from "../../format/topics/undeliverable-cause.ts";
import type { Envelope } from "../../format/transfers/transfer-commands.ts";
import type { Located } from "../message-location.ts";
import { PURPOSES } from "../transfers/transfer-state.ts";

const COPY = PURPOSES.indexOf("copy") * 2;
const CAUSE_SHIFT = 4;
const CAUSE_MASK = 7;
const HAS_ENVELOPE = 128;
const DISTANCE_SHIFT = 9;
const DISTANCE_MASK = 0x3fff;
const IS_KEPT = 1 << 23;

/** Returns the tag of a new copy in the lane to its queue. */
export function copyTag(distance: number, hasEnvelope: boolean, isKept: boolean): number {
  return (
    COPY | (hasEnvelope ? HAS_ENVELOPE : 0) | (distance << DISTANCE_SHIFT) | (isKept ? IS_KEPT : 0)
  );
}

/** Whether a copy was published for a subscription that keeps its copies. */
export function isKeptCopy({ page, position }: Located): boolean {
  return (page.leaseMs(position) & IS_KEPT) !== 0;
}

/** Returns the tag with which a copy enters its dead-letter lane. */
export function withCause(tag: number, cause: UndeliverableCause): number {
  return tag | (CAUSES.indexOf(cause) << CAUSE_SHIFT);
}

/** Returns why a copy is in its dead-letter lane, or undefined if it is in the lane to its queue. */
export function causeOf({ page, position }: Located): UndeliverableCause | undefined {
  return CAUSES[(page.leaseMs(position) >>> CAUSE_SHIFT) & CAUSE_MASK];
}

/** Returns a copy's sequence number minus that of its publish. */
export function distanceOf({ page, position }: Located): number {
  return (page.leaseMs(position) >>> DISTANCE_SHIFT) & DISTANCE_MASK;
}

/** Returns the subscription of a copy in either lane. */
export function subscriptionOf(copy: Located): number {
  return copy.page.targetQueue(copy.position) - (causeOf(copy) === undefined ? 0 : 1);
}

/** Returns what a copy takes along at a cluster time. Its target is its lane, which the courier replaces. */
export function envelopeOfCopy(copy: Located, nowMs: number): Envelope {
  const { page, position } = copy;
  const { queue } = page;
  const distance = distanceOf(copy);
  const group = page.group(position);
  const hasEnvelope = (page.leaseMs(position) & HAS_ENVELOPE) !== 0;
  const cause = causeOf(copy);
  const isDeadLetter = cause !== undefined;
  return {
    target: page.targetQueue(position),
    isFifo: queue.fifo !== undefined,
    originQueue: queue.id,
    originSequence: page.firstSequence + position,
    groupKey: group === 0 ? undefined : queue.groups?.keyOf(group).slice(),
    sourceQueue: 0,
    receiveCount: 0,
    firstReceivedMs: 0,
    ageMs: Math.max(0, nowMs - page.visibleAt(position)),
    failure: "",
    copy: {
      distance,
      isDeadLetter,
      cause,
      subscription: isDeadLetter && !hasEnvelope ? subscriptionOf(copy) : undefined,
    },
    notification: hasEnvelope ? { subscription: subscriptionOf(copy), distance } : undefined,
  };
}
