/**
 * The limits of waiting copies. A lane whose queue is full *overflows* at its limit, because the owner of that queue
 * has chosen a maximum length and must not stop the topic. Any other lane refuses publishes at its limit, so that an
 * outage loses no confirmed message.
 *
 * The lanes of a subscription that keeps its copies never overflow, and refuse publishes even if they are full. The
 * courier moves the *excess* of such a lane to a dead-letter queue, if there is one, long before it comes to that.
 *
 * The copies of all lanes share the topic's pages, so one lane that waits can keep a whole page for each of its copies.
 * A Raft group is therefore limited by an estimate of its memory, which depends only on replicated state.
 */
import {
  flagsAt,
  type LocatedPublish,
  MATCH,
  MATCH_BYTES,
  subscriptionAt,
} from "../../format/topics/publish-commands.ts";
import type { Core } from "../../state/core.ts";
import type { QueueState } from "../../state/queue.ts";
import type { BacklogMemory } from "../../state/topics/topic-state.ts";
import type { OutboxLane } from "../../state/transfers/outbox-lane.ts";

/** The stored attribute with which tests replace `fullCopies`, `laneCopies` and `memoryBytes`, as in "5,20". */
const LIMITS_ATTRIBUTE = "kqueuey.backlogLimits";
const MIB = 1024 * 1024;
const FULL_BODY_BYTES_MAX = 256 * MIB;
const BODY_BYTES_MAX = 1024 * MIB;
/** While the lanes of a topic use this much memory, the follow-up messages for it wait in their sources. */
const FOLLOW_UP_MEMORY_BYTES_MAX = 256 * MIB;
/** A lane with fewer copies is still served while its Raft group is at the memory limit. */
const SHORT_LANE_COPIES = 1_000;
/** Upper estimates for 64-bit V8. A page keeps up to eight rows per copy, and at most 512. */
const BYTES = { page: 2_500, row: 48, laneElement: 16, messageGroup: 100 } as const;
const ROWS = { perCopy: 8, perPage: 512 } as const;

/** The limits that apply to a topic. */
interface BacklogLimits {
  readonly fullCopies: number;
  readonly laneCopies: number;
  /** Full lanes may use half of this, or five eighths if short. Other short lanes may exceed it by a quarter. */
  readonly memoryBytes: number;
}

const DEFAULTS: BacklogLimits = {
  fullCopies: 100_000,
  laneCopies: 1_000_000,
  memoryBytes: 128 * MIB,
};

/** Returns the limits of a topic. */
function limitsOf(queue: QueueState): BacklogLimits {
  const numbers = queue.extra.get(LIMITS_ATTRIBUTE)?.split(",").map(Number);
  if (numbers === undefined) return DEFAULTS;
  const lowered = (at: number, most: number): number => Math.min(numbers[at] || most, most);
  return {
    fullCopies: lowered(0, DEFAULTS.fullCopies),
    laneCopies: lowered(1, DEFAULTS.laneCopies),
    memoryBytes: lowered(2, DEFAULTS.memoryBytes),
  };
}

/** Whether a lane is full and takes no more copies. The leader caps a topic if a node lacks the memory for them. */
export function overflows(core: Core, queue: QueueState, id: number): boolean {
  const lane = fullLane(queue, id);
  if (lane === undefined) return false;
  const { fullCopies } = limitsOf(queue);
  if (lane.length >= fullCopies || lane.copyBytes >= FULL_BODY_BYTES_MAX) return true;
  return lacksMemory(core, queue, lane);
}

/** Returns by how many copies a full lane exceeds the limits at which it would overflow. */
export function excessOf(core: Core, queue: QueueState, id: number): number {
  const lane = fullLane(queue, id);
  if (lane === undefined) return 0;
  if (lacksMemory(core, queue, lane)) return lane.length;
  const fitting = Math.ceil((lane.length * FULL_BODY_BYTES_MAX) / Math.max(1, lane.copyBytes));
  return Math.max(0, lane.length - Math.min(limitsOf(queue).fullCopies, fitting));
}

function fullLane(queue: QueueState, id: number): OutboxLane | undefined {
  const full = queue.topic?.fullLanes;
  return full?.size !== 0 && full?.has(id) === true ? queue.lanes?.get(id) : undefined;
}

function lacksMemory(core: Core, queue: QueueState, lane: OutboxLane): boolean {
  const { memoryBytes } = limitsOf(queue);
  // A queue that is full for a moment must not lose copies because of the long backlogs of other topics.
  const part = lane.length < SHORT_LANE_COPIES ? 5 / 8 : 1 / 2;
  return queue.isCapped || core.backlogMemory.full >= groupCapacity(core, memoryBytes) * part;
}

/** Whether a subscription with these `MATCH` flags makes the topic refuse the publishes that match it. */
function refusesPublishes(core: Core, queue: QueueState, id: number, flags: number): boolean {
  const { laneCopies, memoryBytes } = limitsOf(queue);
  const capacity = groupCapacity(core, memoryBytes);
  if (core.backlogMemory.all >= capacity * 1.25) return true;
  for (let laneId = id; laneId <= id + 1; laneId++) {
    const lane = queue.lanes?.get(laneId);
    if (lane === undefined) continue;
    if (fullLane(queue, laneId) !== undefined) {
      if ((flags & MATCH.isKept) === 0) continue;
      if (lacksMemory(core, queue, lane)) return true;
    }
    if (lane.length >= laneCopies || lane.copyBytes >= BODY_BYTES_MAX) return true;
    if (lane.length >= SHORT_LANE_COPIES && core.backlogMemory.all >= capacity) return true;
  }
  return false;
}

/**
 * Whether a subscription that a message matches refuses it. A follow-up message has been confirmed already, and is
 * refused only by the subscriptions that keep their copies.
 */
export function refusesMessage(
  core: Core,
  queue: QueueState,
  { matches }: Pick<LocatedPublish, "matches">,
  isFollowUp: boolean,
): boolean {
  for (let at = 0; at < matches.length; at += MATCH_BYTES) {
    const flags = flagsAt(matches, at);
    if (isFollowUp && (flags & MATCH.isKept) === 0) continue;
    if (refusesPublishes(core, queue, subscriptionAt(matches, at), flags)) return true;
  }
  // A lane that keeps its copies can wait indefinitely, so it must not hold up the other topics of its Raft group.
  const memory = core.rules.keepsCopies ? queue.topic?.memory : core.backlogMemory;
  return isFollowUp && (memory?.all ?? 0) >= FOLLOW_UP_MEMORY_BYTES_MAX;
}

/** The memory budget of the nodes replaces the default capacity of a Raft group. */
function groupCapacity({ rules }: Core, memoryBytes: number): number {
  return rules.hasNodeBudget && memoryBytes === DEFAULTS.memoryBytes ? Infinity : memoryBytes;
}

/** Whether any lane of a topic may refuse a publish. The id 0 stands for the lanes that are empty. */
export function mayRefusePublishes(core: Core, queue: QueueState): boolean {
  const ids = [0, ...(queue.lanes?.keys() ?? [])];
  return ids.some((id) => refusesPublishes(core, queue, id, MATCH.isKept));
}

/** Updates the Raft group's total after the lanes of a topic have changed. It does nothing for any other queue. */
export function updateBacklogMemory(core: Core, queue: QueueState): void {
  const { topic } = queue;
  if (topic === undefined) return;
  const memory = estimateBacklogMemory(queue);
  core.backlogMemory.all += memory.all - topic.memory.all;
  core.backlogMemory.full += memory.full - topic.memory.full;
  topic.memory = memory;
}

/** Estimates the memory of a topic's copies. The full lanes have a share that matches their number of copies. */
export function estimateBacklogMemory(queue: QueueState): BacklogMemory {
  const copies = queue.outbox;
  if (copies === 0) return { all: 0, full: 0 };
  const pages = queue.pages.length - (queue.pages.last()?.live === 0 ? 1 : 0);
  const all =
    pages * BYTES.page +
    Math.min(pages * ROWS.perPage, copies * ROWS.perCopy) * BYTES.row +
    copies * BYTES.laneElement +
    (queue.groups?.count ?? 0) * BYTES.messageGroup;
  let fullCopies = 0;
  for (const id of queue.topic?.fullLanes ?? []) fullCopies += queue.lanes?.get(id)?.length ?? 0;
  return { all, full: Math.floor((all * fullCopies) / copies) };
}
