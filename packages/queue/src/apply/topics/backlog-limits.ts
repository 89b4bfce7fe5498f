/**
 * The limits of waiting copies. A lane whose queue is full *overflows* at its limit, because the owner of that queue
 * has chosen a maximum length and must not stop the topic. Any other lane refuses publishes at its limit, so that an
 * outage loses no confirmed message.
 *
 * The copies of all lanes share the topic's pages, so one lane that waits can keep a whole page for each of its copies.
 * A Raft group is therefore limited by an estimate of its memory, which depends only on replicated state.
 */
import type { Core } from "../../state/core.ts";
import type { QueueState } from "../../state/queue.ts";
import type { BacklogMemory } from "../../state/topics/topic-state.ts";

/** The stored attribute with which tests replace `fullCopies`, `laneCopies` and `memoryBytes`, as in "5,20". */
const LIMITS_ATTRIBUTE = "kqueuey.backlogLimits";
const MIB = 1024 * 1024;
const FULL_BODY_BYTES_MAX = 256 * MIB;
const BODY_BYTES_MAX = 1024 * MIB;
/** A lane with fewer copies is still served while its Raft group is at the memory limit. */
const SHORT_LANE_COPIES = 1_000;
/** Upper estimates for 64-bit V8. A page keeps up to eight rows per copy, and at most 512. */
const BYTES = { page: 2_500, row: 48, laneElement: 16, messageGroup: 100 } as const;
const ROWS = { perCopy: 8, perPage: 512 } as const;

/** The limits that apply to a topic. */
export interface BacklogLimits {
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
export function limitsOf(queue: QueueState): BacklogLimits {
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
  const full = queue.topic?.fullLanes;
  const lane = full?.size !== 0 && full?.has(id) === true ? queue.lanes?.get(id) : undefined;
  if (lane === undefined) return false;
  const { fullCopies, memoryBytes } = limitsOf(queue);
  if (lane.length >= fullCopies || lane.copyBytes >= FULL_BODY_BYTES_MAX) return true;
  // A queue that is full for a moment must not lose copies because of the long backlogs of other topics.
  const part = lane.length < SHORT_LANE_COPIES ? 5 / 8 : 1 / 2;
  return queue.isCapped || core.backlogMemory.full >= memoryBytes * part;
}

/** Whether a lane makes the topic refuse the publishes that match its subscription. */
export function refusesPublishes(
  core: Core,
  queue: QueueState,
  id: number,
  { laneCopies, memoryBytes }: BacklogLimits,
): boolean {
  if (core.backlogMemory.all >= memoryBytes * 1.25) return true;
  const lane = queue.lanes?.get(id);
  if (lane === undefined || queue.topic?.fullLanes.has(id) === true) return false;
  if (lane.length >= laneCopies || lane.copyBytes >= BODY_BYTES_MAX) return true;
  return lane.length >= SHORT_LANE_COPIES && core.backlogMemory.all >= memoryBytes;
}

/** Whether `refusesPublishes` holds for any lane of a topic. The id 0 stands for the lanes that are empty. */
export function refusesAnyPublish(core: Core, queue: QueueState, limits: BacklogLimits): boolean {
  const ids = [0, ...(queue.lanes?.keys() ?? [])];
  return ids.some((id) => refusesPublishes(core, queue, id, limits));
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

const FOLLOW_UP_MEMORY_BYTES_MAX = 256 * 1024 * 1024;

/** Whether the lanes of the Raft group use so much memory that follow-up messages must wait in their sources. */
export function refusesFollowUps(core: Core): boolean {
  return core.backlogMemory.all >= FOLLOW_UP_MEMORY_BYTES_MAX;
}
