/**
 * Separates the backlog of a queue's paused message groups from the rest. A tenant can stay paused for weeks, and its
 * messages must not make the queue look stuck. The cost of these views does not grow with the backlog.
 */

import type { Core } from "../../state/core.ts";
import type { GroupTable } from "../../state/order/group-table.ts";
import { STATE } from "../../state/pages/page-layout.ts";
import { NO_REFERENCE, positionOf } from "../../state/pages/page-pool.ts";
import { findGroup, type QueueState } from "../../state/queue.ts";

/** The available messages of a queue's paused message groups. */
export interface PausedBacklog {
  readonly available: number;
  /** The ids of the first few groups that have such messages. */
  readonly groupIds: readonly string[];
  /** Whether further groups have any. */
  readonly hasMore: boolean;
}

const NAMED_GROUPS_MAX = 3;
/** The most messages of a FIFO queue that one view reads. It counts any others as available. */
const CHAIN_STEPS_MAX = 10_000;
const NONE: ReadonlyMap<number, string> = new Map();

/** Returns the ids of the paused message groups that have messages, by their numbers. */
export function pausedGroupsOf(queue: QueueState): ReadonlyMap<number, string> {
  const paused = queue.attributes.jobs?.pausedGroups;
  if (paused === undefined) return NONE;
  const groups = new Map(paused.map(({ group, key }) => [findGroup(queue, key), group]));
  // The number 0 stands for a group without messages, and also for the messages without a group.
  groups.delete(0);
  return groups;
}

/** Returns the backlog of the paused groups, or undefined if they have no available message. */
export function viewPausedBacklog(core: Core, queue: QueueState): PausedBacklog | undefined {
  const { fair, fifo } = queue;
  const budget = { steps: CHAIN_STEPS_MAX };
  const groupIds: string[] = [];
  let available = 0;
  for (const [group, id] of pausedGroupsOf(queue)) {
    const count = fifo ? readyInChain(core, fifo.groups, group, budget) : (fair?.ready(group) ?? 0);
    if (count > 0) groupIds.push(id);
    available += count;
  }
  if (available === 0) return undefined;
  return {
    available: Math.min(available, queue.available),
    groupIds: groupIds.slice(0, NAMED_GROUPS_MAX),
    hasMore: groupIds.length > NAMED_GROUPS_MAX,
  };
}

/** The messages of a FIFO group that are in flight or back off are at its front, and newly delayed ones at its end. */
function readyInChain(
  { pool }: Core,
  groups: GroupTable,
  group: number,
  budget: { steps: number },
): number {
  let ready = groups.messageCount(group);
  for (const direction of ["next", "previous"] as const) {
    let reference = direction === "next" ? groups.first(group) : groups.last(group);
    for (; budget.steps > 0; budget.steps--, ready--) {
      if (reference === NO_REFERENCE) return 0;
      const [page, position] = [pool.pageOf(reference), positionOf(reference)];
      const state = page.state(position);
      if (state === STATE.fresh || state === STATE.redelivered) break;
      reference = page[direction](position);
    }
  }
  return ready;
}
