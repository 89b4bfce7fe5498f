/** Grants leases on individual messages. Receives from all types of queue share this code. */

import { assert } from "@kqueuey/base";
import { ID_END } from "../../format/ids.ts";
import { HOUSEKEEPING_STEPS_MAX } from "../../format/limits.ts";
import { sizeOfClass } from "../../format/messages/size-class.ts";
import type { Core } from "../../state/core.ts";
import { FLAG_LEASE } from "../../state/pages/page-layout.ts";
import type { QueuePage } from "../../state/queue.ts";
import type { Call } from "../call.ts";
import { expireMessage, isExhausted, moveToDeadLetterQueue } from "../dead-letters/dead-letter.ts";
import { chargeCost, chargeGroup } from "../limits/delivery-limits.ts";
import { type ParkingAllowance, parkEarly } from "../limits/parking.ts";
import { hasExpired } from "../messages/job-index.ts";
import { detach, putLeased } from "../messages/state-transitions.ts";

/** The remaining budget of a receive. */
export interface Allowance extends ParkingAllowance {
  messages: number;
  bytes: number;
  /** How many more messages that have expired or reached their maximum receive count the receive may remove. */
  moves: number;
  readonly leaseMs: number;
}

/** The leases of one receive. Their fencing tokens are consecutive from `grantFirst`. */
export interface Grant {
  readonly grantFirst: number;
  readonly leaseMs: number;
}

/**
 * Returns the budget of a receive. From feature level 6 the receives of an entry share one, but each may take a step
 * for every message that it requests, so that the backlog of one queue cannot block the receives of another.
 */
export function openAllowance(
  core: Core,
  messages: number,
  bytes: number,
  leaseMs: number,
): Allowance {
  const isShared = core.rules.receivesShareBudget;
  const moves = isShared ? Math.max(core.budget.moves, messages) : HOUSEKEEPING_STEPS_MAX;
  const parks = isShared ? Math.max(core.budget.parks, messages) : Number.POSITIVE_INFINITY;
  return { messages, bytes, moves, parks, isInterrupted: false, leaseMs };
}

/** Leaves the rest of a receive's budget to the entry, and returns whether the receive ran out of steps. */
export function closeAllowance({ budget }: Core, allowance: Allowance): boolean {
  budget.moves = Math.min(budget.moves, allowance.moves);
  budget.parks = Math.min(budget.parks, allowance.parks);
  return allowance.isInterrupted || allowance.moves === 0;
}

/**
 * Leases a ready message under the queue's next fencing token. If `leaseMs` is 0, the message is left without a state,
 * and the caller must requeue it.
 */
export function grant(core: Core, page: QueuePage, position: number, leaseMs: number): void {
  core.touch(page);
  core.pool.ensureLeaseRow(page, position);
  detach(core, page, position);
  const queue = page.queue;
  const token = queue.nextToken;
  assert(token < ID_END - 1, "the queue has run out of fencing tokens");
  queue.nextToken = token + 1;
  const before = page.receiveCount(position);
  const firstReceived = before > 0 ? page.firstReceived(position) : core.wall;
  page.setLease(position, { token, leaseMs, firstReceived, count: before + 1 });
  core.chain.mix(page.firstSequence + position);
  // The history may have been turned off, and the previous receiver would then be left in place.
  if (page.receivers !== undefined) page.receivers[page.leaseRow(position)] = undefined;
  if (queue.jobs !== undefined && page.group(position) > 0)
    chargeGroup(core, queue, page.group(position), costOf(page, position));
  if (leaseMs > 0) putLeased(core, page, position, core.now + leaseMs);
  else page.setVisibleAt(position, core.now);
  if (queue.jobs !== undefined) parkEarly(core, queue, page.group(position));
}

/**
 * Leases a ready message, or dead-letters it if it has reached its maximum receive count. Returns false and changes
 * nothing if the receive's budget is used up.
 */
export function takeReady(
  core: Core,
  call: Call,
  of: {
    readonly page: QueuePage;
    readonly position: number;
    readonly redelivered: boolean;
    readonly allowance: Allowance;
  },
): boolean {
  const { page, position, allowance } = of;
  if (of.redelivered && isExhausted(core, page, position)) {
    if (allowance.moves === 0) return false;
    allowance.moves -= 1;
    core.touch(page);
    detach(core, page, position);
    moveToDeadLetterQueue(core, page, position);
    return true;
  }
  if (page.jobs !== undefined && hasExpired(core, page, position))
    return removeExpired(core, page, position, allowance);
  const bytes = sizeOfClass(page.sizeClass(position));
  if (allowance.messages === 0) return false;
  if (bytes > allowance.bytes && call.leased.count > 0) return false;
  allowance.messages -= 1;
  allowance.bytes -= bytes;
  grant(core, page, position, allowance.leaseMs);
  call.leased.add(page, position);
  if (page.queue.attributes.jobs?.limit !== undefined) payForLease(core, page, position, allowance);
  return true;
}

/** Charges a new lease to its queue's rate if that is in costs, and ends the receive once no token is left. */
export function payForLease(
  core: Core,
  page: QueuePage,
  position: number,
  allowance: Allowance,
): void {
  if (!chargeCost(core, page.queue, costOf(page, position))) allowance.messages = 0;
}

function costOf(page: QueuePage, position: number): number {
  return page.jobs?.cost(position) ?? 1;
}

/**
 * Removes a ready message whose time to live has ended, because its timer is still behind others. Returns false and
 * changes nothing if the receive's budget is used up.
 */
export function removeExpired(
  core: Core,
  page: QueuePage,
  position: number,
  allowance: Allowance,
): boolean {
  if (allowance.moves === 0) return false;
  allowance.moves -= 1;
  core.touch(page);
  detach(core, page, position);
  expireMessage(core, page, position);
  return true;
}

/** Whether `token` is the message's current fencing token, even if the lease has expired. */
export function hasToken(page: QueuePage, position: number, token: number): boolean {
  return (page.flags(position) & FLAG_LEASE) !== 0 && token > 0 && page.token(position) === token;
}
