/**
 * Receives from a standard queue that has message groups or priorities. Limits apply first, then priority, then
 * fairness. A group is noisy if it holds a large share of the in-flight messages. Within a priority, messages without a
 * group and messages of quiet groups are leased first, and groups that are noisy at the start of the receive only fill
 * the rest of the batch. Within each of these classes, the usual order of a standard queue applies: redelivered
 * messages before new ones, then by sequence number.
 */

import { OLDEST_EVERY } from "../../format/limits.ts";
import { PRIORITIES, type Priority } from "../../format/messages/message-options.ts";
import type { Core } from "../../state/core.ts";
import type { FairState } from "../../state/order/fair-state.ts";
import type { ReadyLevel } from "../../state/order/ready-level.ts";
import { STATE } from "../../state/pages/page-layout.ts";
import { NO_REFERENCE, positionOf, referenceTo } from "../../state/pages/page-pool.ts";
import type { QueueState } from "../../state/queue.ts";
import type { Call } from "../call.ts";
import { limitsGroups } from "../limits/delivery-limits.ts";
import { skipIfLimited } from "../limits/parking.ts";
import { noisyTenants } from "../order/fair.ts";
import { type Allowance, takeReady } from "./granting.ts";

/** The queue from which a fair receive chooses, and the receive's budget. */
export interface FairChoice {
  readonly queue: QueueState;
  readonly fair: FairState;
  readonly allowance: Allowance;
}

interface Order extends FairChoice {
  readonly noisy: readonly number[];
  readonly hasLimits: boolean;
}

/** Grants messages to the call, serving noisy groups last. */
export function chooseFairly(core: Core, call: Call, from: FairChoice): void {
  const { queue, fair, allowance } = from;
  const noisy = noisyTenants(queue);
  const order = { noisy, hasLimits: limitsGroups(queue), ...from };
  fair.exclude(noisy);
  for (
    let reference = next(core, order);
    reference !== NO_REFERENCE && !allowance.isInterrupted;
    reference = next(core, order)
  ) {
    const page = core.pool.pageOf(reference);
    const position = positionOf(reference);
    const redelivered = page.state(position) === STATE.redelivered;
    if (!takeReady(core, call, { page, position, redelivered, allowance })) break;
  }
  fair.exclude([]);
}

/**
 * Returns the message for the next lease. The fencing tokens count the leases, so they select the oldest one's turn.
 */
function next(core: Core, order: Order): number {
  const { queue, fair } = order;
  if (!fair.hasPriorities) return firstAllowed(core, order, "normal");
  const isStrict = queue.attributes.jobs?.strictPriority === true;
  const isTurnOfOldest = !isStrict && queue.nextToken % OLDEST_EVERY === 0;
  let oldest = NO_REFERENCE;
  for (const priority of PRIORITIES) {
    const first = firstAllowed(core, order, priority);
    if (first === NO_REFERENCE) continue;
    if (!isTurnOfOldest) return first;
    if (oldest === NO_REFERENCE || sequenceOf(core, first) < sequenceOf(core, oldest))
      oldest = first;
  }
  return oldest;
}

function sequenceOf(core: Core, reference: number): number {
  return core.pool.pageOf(reference).firstSequence + positionOf(reference);
}

/** Returns the first message of a priority whose group is within its limit. */
function firstAllowed(core: Core, order: Order, priority: Priority): number {
  const { queue, fair } = order;
  const level = fair.level(priority);
  if (level === undefined) return NO_REFERENCE;
  const ungrouped = priority === "normal" ? firstUngrouped(queue) : NO_REFERENCE;
  for (;;) {
    const quiet = earlier(fair, ungrouped, level.firstOfAll());
    const first = quiet === NO_REFERENCE ? firstOf(fair, level, order.noisy) : quiet;
    if (first === NO_REFERENCE || !order.hasLimits) return first;
    const group = core.pool.pageOf(first).group(positionOf(first));
    if (group === 0 || !skipIfLimited(core, queue, group, order.allowance)) return first;
    if (order.allowance.isInterrupted) return NO_REFERENCE;
  }
}

function earlier(fair: FairState, a: number, b: number): number {
  if (a === NO_REFERENCE || b === NO_REFERENCE) return a === NO_REFERENCE ? b : a;
  return fair.messages.isBefore(a, b) ? a : b;
}

function firstUngrouped(queue: QueueState): number {
  const redeliveredPage = queue.pages.firstReady(true);
  const page = redeliveredPage ?? queue.pages.firstReady(false);
  if (page === undefined) return NO_REFERENCE;
  return referenceTo(page, page.nextReady(0, redeliveredPage !== undefined));
}

/** Returns the first ready message of the given message groups, skipping groups that are parked or no longer exist. */
function firstOf(fair: FairState, level: ReadyLevel, tenants: readonly number[]): number {
  let first = NO_REFERENCE;
  for (const tenant of tenants) {
    if (fair.tenants.has(tenant) && !fair.parked.has(tenant))
      first = earlier(fair, first, level.first(tenant));
  }
  return first;
}
