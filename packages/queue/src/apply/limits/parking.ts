/**
 * Parks the message groups that are paused or at their limit, and brings them back. A parked group leaves the order in
 * which groups are served, and its messages are not touched. Every receive still checks the limit of the group that it
 * takes from, so a group may be parked late or return early.
 *
 * From feature level 6, the group table records until when each group is parked. That is replicated state, so an entry
 * can stop after `GROUP_STEPS_MAX` groups and leave the others to later entries. A standard queue parks a group as soon
 * as it has a ready message that it may not deliver, so that its receives seldom have any to pass over.
 *
 * Below level 6, the timers are in `QueueJobs.wakeups` and may differ between replicas, so all due ones run at once.
 */

import { isSameRate, type JobAttributes, type Limit } from "../../format/queues/job-attributes.ts";
import type { Core } from "../../state/core.ts";
import { clearDebt } from "../../state/limits/rate-bucket.ts";
import { UNTIL_LEASE_ENDS } from "../../state/order/group-table.ts";
import { findGroup, jobsOf, type QueueState } from "../../state/queue.ts";
import { countEvent } from "../../state/statistics/job-events.ts";
import { hasReadyHead, joinRoundIfReady } from "../order/fifo.ts";
import {
  groupRestriction,
  limitsGroups,
  type Restriction,
  setWakeup,
  WHOLE_QUEUE,
  wakeAtNextToken,
} from "./delivery-limits.ts";

/** The part of a receive's budget that parking uses. */
export interface ParkingAllowance {
  /** How many more message groups that are at their limit the receive may park. */
  parks: number;
  /** Set if the receive has stopped at a group that it could not park. */
  isInterrupted: boolean;
}

/**
 * Returns whether a message group may not have a lease now. The group is then parked or, if the receive has parked as
 * many groups as it may, the receive is interrupted.
 */
export function skipIfLimited(
  core: Core,
  queue: QueueState,
  group: number,
  allowance: ParkingAllowance,
): boolean {
  const restriction = groupRestriction(core, queue, group);
  if (restriction === undefined) return false;
  if (allowance.parks === 0) allowance.isInterrupted = true;
  else {
    allowance.parks -= 1;
    park(core, queue, group, restriction);
  }
  return true;
}

/** Parks a group of a standard queue that has just got a lease or a ready message, if it is at its limit. */
export function parkEarly(core: Core, queue: QueueState, group: number): void {
  const { fair } = queue;
  if (group === 0 || fair === undefined || !core.rules.replicatesParking) return;
  if (!limitsGroups(queue) || fair.ready(group) === 0 || fair.parked.has(group)) return;
  const restriction = groupRestriction(core, queue, group);
  if (restriction !== undefined) park(core, queue, group, restriction);
}

function park(core: Core, queue: QueueState, group: number, restriction: Restriction): void {
  queue.fair?.park(group);
  if (queue.fifo !== undefined && queue.fifo.groups.ticket(group) > 0)
    queue.fifo.groups.leaveRound(group);
  setTimer(core, queue, group, restriction);
  if (restriction.reason !== "group-paused") countEvent(queue, "limited");
}

function setTimer(core: Core, queue: QueueState, group: number, { untilMs }: Restriction): void {
  if (core.rules.replicatesParking) {
    queue.groups?.setParkedUntil(group, untilMs ?? UNTIL_LEASE_ENDS);
    scheduleReview(core, queue);
  } else if (untilMs !== undefined) setWakeup(jobsOf(core, queue), group, untilMs);
}

/** Makes sure that the timers of job control run when `reviewDueGroups` next has work in this queue. */
function scheduleReview(core: Core, { id, groups, reviewFrom }: QueueState): void {
  const { timers } = core.jobs;
  if (reviewFrom > 0) timers.lower(id, core.now);
  if (groups !== undefined) timers.lower(id, groups.parkedDueAt);
}

/** Brings back a parked group, or renews its timer if it is still at its limit. */
function review(core: Core, queue: QueueState, group: number): void {
  const restriction = groupRestriction(core, queue, group);
  if (restriction === undefined) unpark(core, queue, group);
  else setTimer(core, queue, group, restriction);
}

/** A timer below level 6 may outlive its group, or its group may be back already. Nothing changes then. */
function unpark(core: Core, queue: QueueState, group: number): void {
  core.wake(queue);
  if (group === WHOLE_QUEUE || queue.groups?.has(group) !== true) return;
  queue.groups.setParkedUntil(group, 0);
  queue.fair?.unpark(group);
  if (queue.fifo === undefined) return;
  core.touch(queue);
  joinRoundIfReady(core, queue, group);
}

/** Reacts to the end of a lease in a message group, or in none (0), which may allow another lease. */
export function afterLeaseEnded(core: Core, queue: QueueState, group: number): void {
  if ((queue.attributes.jobs?.limit?.inFlight ?? 0) > 0) core.wake(queue);
  if (queue.fair?.parked.has(group) === true) review(core, queue, group);
}

/** Reviews the parked groups whose time has come, and then those whose limit has changed, within the entry's budget. */
export function reviewDueGroups(core: Core, queue: QueueState): void {
  const { groups } = queue;
  const { budget } = core;
  for (; budget.reviews > 0 && groups && groups.parkedDueAt <= core.now; budget.reviews--)
    review(core, queue, groups.firstParked);
  for (; budget.reviews > 0 && queue.reviewFrom > 0; budget.reviews--) {
    const group = groups?.nextParked(queue.reviewFrom) ?? 0;
    core.touch(queue);
    queue.reviewFrom = group === 0 ? 0 : group + 1;
    if (group > 0) review(core, queue, group);
  }
  scheduleReview(core, queue);
}

/** Runs the timers in `QueueJobs.wakeups` that are due at `time`, in the order of their groups' numbers. */
export function wakeGroups(core: Core, queue: QueueState, time: number): void {
  const { jobs } = queue;
  if (jobs === undefined) return;
  const groups: number[] = [];
  for (let due = jobs.wakeups.first; due && due.dueAt <= time; due = jobs.wakeups.first) {
    jobs.wakeups.remove(due);
    jobs.wakeupOf.delete(due.key);
    groups.push(due.key);
  }
  for (const group of groups.sort((a, b) => a - b)) unpark(core, queue, group);
}

/** Applies new attributes to the debt and the parked groups of a queue that the caller has touched. */
export function afterLimitsChanged(core: Core, queue: QueueState, before: JobAttributes): void {
  if (!isSameRate(before.limit?.rate, queue.attributes.jobs?.limit?.rate))
    clearDebt(jobsOf(core, queue).bucket, core.now);
  wakeGroups(core, queue, Number.POSITIVE_INFINITY);
  if (core.rules.replicatesParking) reviewChangedGroups(core, queue, before);
  else for (const group of queue.fair?.parked ?? []) queue.fair?.unpark(group);
  parkPausedGroups(core, queue);
  core.wake(queue);
  wakeAtNextToken(core, queue);
}

/** Parks the paused groups that have ready messages, so that the counts of deliverable messages leave them out. */
function parkPausedGroups(core: Core, queue: QueueState): void {
  for (const { key } of queue.attributes.jobs?.pausedGroups ?? [])
    parkEarly(core, queue, findGroup(queue, key));
}

/** Reviews the group with this 16-byte key if it is parked. It needs the replicated parking of feature level 6. */
export function reviewIfParked(core: Core, queue: QueueState, key: Uint8Array): void {
  const group = findGroup(queue, key);
  if (group > 0 && queue.groups?.parkedUntil(group) !== 0) review(core, queue, group);
}

function reviewChangedGroups(core: Core, queue: QueueState, before: JobAttributes): void {
  const { groups } = queue;
  if (groups === undefined || groups.parkedCount === 0) return;
  const { groupLimit, groupOverrides = [] } = queue.attributes.jobs ?? {};
  const named = [before.groupOverrides ?? [], groupOverrides, before.pausedGroups ?? []];
  for (const { key } of named.flat()) reviewIfParked(core, queue, key);
  if (!isSameLimit(before.groupLimit, groupLimit)) reviewAllParked(core, queue);
}

/** Reviews every parked group of a queue that the caller has touched. Later entries continue if there are many. */
export function reviewAllParked(core: Core, queue: QueueState): void {
  queue.reviewFrom = 1;
  reviewDueGroups(core, queue);
}

function isSameLimit(a: Limit | undefined, b: Limit | undefined): boolean {
  return a?.inFlight === b?.inFlight && isSameRate(a?.rate, b?.rate);
}

/** Sets the timers of the groups that were parked when the checkpoint was taken. */
export function restoreParkedGroups(core: Core, queue: QueueState): void {
  if (!core.rules.replicatesParking) setFifoTimers(core, queue);
  // The timers visit only the queues that have job state.
  else if (queue.reviewFrom > 0 || (queue.groups?.parkedCount ?? 0) > 0) jobsOf(core, queue);
  scheduleReview(core, queue);
}

/** Below level 6, a parked FIFO group is recognised by having a ready head but no ticket. */
function setFifoTimers(core: Core, queue: QueueState): void {
  const { fifo } = queue;
  if (fifo === undefined || (queue.jobs?.buckets.size ?? 0) === 0) return;
  for (const group of fifo.groups.all()) {
    if (fifo.groups.ticket(group) > 0 || !hasReadyHead(core.pool, fifo, group)) continue;
    const restriction = groupRestriction(core, queue, group);
    if (restriction !== undefined) setTimer(core, queue, group, restriction);
  }
}

/** Derives the replicated parking of level 6 from the limits, at the moment when the Raft group reaches that level. */
export function convertParking(core: Core): void {
  for (const queue of core.queues.values()) {
    const { jobs, fair } = queue;
    if (jobs === undefined) continue;
    jobs.wakeups.clear();
    jobs.wakeupOf.clear();
    wakeAtNextToken(core, queue);
    setFifoTimers(core, queue);
    if (fair === undefined || !limitsGroups(queue)) continue;
    for (const group of fair.tenants.all()) {
      if (fair.parked.has(group)) review(core, queue, group);
      else parkEarly(core, queue, group);
    }
  }
}
