/**
 * Counts the jobs of a queue that workers could run at the same time, which is what an autoscaler needs to know. The
 * messages of a FIFO group run one after another, so such a group is one job, however many of them a receive returns.
 *
 * The counts come from counters, except in a queue that limits or holds message groups. There, the view examines a
 * bounded number of the groups that receives can take from, so its cost does not grow with the backlog.
 */

import {
  groupAllowance,
  limitsGroups,
  queueAllowance,
} from "../../apply/limits/delivery-limits.ts";
import { FIFO_IN_FLIGHT_MAX } from "../../format/limits.ts";
import type { FairState } from "../../state/order/fair-state.ts";
import type { GroupTable } from "../../state/order/group-table.ts";
import type { QueueState } from "../../state/queue.ts";
import { pausedGroupsOf } from "./paused-view.ts";

/** The most message groups whose limits one view evaluates. It assumes that any others have an unused default limit. */
export const EXAMINED_GROUPS_MAX = 256;

/** The jobs of a queue that can occupy a worker. */
export interface RunnableJobs {
  /** The jobs that could start now in addition to the running ones, unless the queue is paused. */
  readonly startable: number;
  /** The jobs that workers hold. */
  readonly running: number;
}

/** Counts the runnable jobs of a queue. `now` is the cluster time up to which its token buckets have refilled. */
export function viewRunnable(queue: QueueState, now: number): RunnableJobs {
  const { fifo, fair, available, inFlight } = queue;
  const allowed = queueAllowance({ now }, queue);
  if (fifo !== undefined) {
    const groups = startableFifoGroups(queue, fifo.groups, now);
    const startable = Math.min(allowed, groups, FIFO_IN_FLIGHT_MAX - inFlight);
    return { startable, running: runningFifoGroups(fifo.groups, inFlight) };
  }
  const messages =
    fair !== undefined && limitsGroups(queue)
      ? available - fair.groupedReady + startableInGroups(queue, fair, now)
      : available;
  return { startable: Math.min(allowed, messages), running: inFlight };
}

/** A FIFO group that is paused or at its limit stays in the round until a receive reaches it. */
function startableFifoGroups(queue: QueueState, groups: GroupTable, now: number): number {
  let startable = groups.inRound;
  if (!limitsGroups(queue)) return startable;
  const paused = pausedGroupsOf(queue);
  for (const group of paused.keys()) if (groups.ticket(group) > 0) startable -= 1;
  let group = groups.roundFirst;
  for (let left = EXAMINED_GROUPS_MAX; left > 0 && group !== 0; left--) {
    if (!paused.has(group) && groupAllowance(queue, group, now) === 0) startable -= 1;
    group = groups.nextInRound(group);
  }
  return startable;
}

/**
 * The first message of a blocked group is in flight or delayed. No counter separates the two cases, so the result can
 * be too high while workers hold several messages of one group and other groups are delayed.
 */
function runningFifoGroups(groups: GroupTable, inFlight: number): number {
  const blocked = groups.count - groups.inRound - groups.parkedCount;
  // A worker can hold later messages of a group whose first message it has released.
  return Math.min(inFlight, Math.max(1, blocked));
}

/** Counts the ready messages in the groups of a standard queue that the limits of those groups allow. */
function startableInGroups(queue: QueueState, fair: FairState, now: number): number {
  const examined = fair.listedTenants(EXAMINED_GROUPS_MAX);
  let startable = 0;
  let otherMessages = fair.groupedReady - fair.parkedReady;
  for (const group of examined) {
    startable += Math.min(fair.ready(group), groupAllowance(queue, group, now));
    otherMessages -= fair.ready(group);
  }
  const otherGroups = fair.readyTenants - fair.parked.size - examined.size;
  const limit = queue.attributes.jobs?.groupLimit;
  const perGroup = Math.min(limit?.inFlight || otherMessages, limit?.rate?.burst ?? otherMessages);
  return startable + Math.min(otherMessages, otherGroups * perGroup);
}
