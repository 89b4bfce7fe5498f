/** Cheap per-queue message counts and cumulative counters, for monitoring many queues at once. */

import type { QueueId } from "../../format/ids.ts";
import { PRIORITIES } from "../../format/messages/message-options.ts";
import { SETTING_PREFIX } from "../../format/queues/setting-prefix.ts";
import type { Core } from "../../state/core.ts";
import type { Page } from "../../state/pages/page.ts";
import { STATE } from "../../state/pages/page-layout.ts";
import { NO_REFERENCE, positionOf, referenceTo } from "../../state/pages/page-pool.ts";
import type { QueueState } from "../../state/queue.ts";
import { pausedGroupsOf } from "./paused-view.ts";

/** The current message counts of a queue. */
export interface QueueLoad {
  readonly id: QueueId;
  readonly name: string;
  readonly available: number;
  readonly inFlight: number;
  readonly delayed: number;
}

/** A queue's counts plus its cumulative counters (see skipped-numbers.ts). Rates are computed from two samples. */
export interface QueueStats extends QueueLoad {
  /** Set for a partition, which has the name of this queue. */
  readonly parent?: QueueId;
  /** 0 if the queue has no dead-letter queue. */
  readonly deadLetterQueue: QueueId | 0;
  /** The number of messages that were enqueued. */
  readonly taken: number;
  /** The number of leases that were granted. */
  readonly granted: number;
  /** The number of messages that were deleted or moved away. */
  readonly removed: number;
}

/** Returns the statistics of all queues, excluding topics and the queues that store cluster settings. */
export function viewStats({ queues }: Core): QueueStats[] {
  const stats: QueueStats[] = [];
  for (const queue of queues.values()) {
    if (!isHidden(queue)) stats.push(statsOf(queue));
  }
  return stats;
}

function isHidden({ name, topic }: QueueState): boolean {
  return topic !== undefined || name.startsWith(SETTING_PREFIX);
}

function statsOf(queue: QueueState): QueueStats {
  const { id, name, inFlight, delayed, nextSequence, nextToken, stored } = queue;
  const available = queue.reportedAvailable;
  const first = queue.partition?.firstNumber ?? 1;
  // Follow-up messages for other queues only pass through the outbox.
  const taken = nextSequence - first - queue.skippedSequences - (queue.jobs?.followUps ?? 0);
  const removed = taken - stored + queue.inTransit;
  const granted = nextToken - first - queue.skippedTokens;
  const deadLetterQueue = queue.attributes.deadLetter?.queueId ?? 0;
  const stats: QueueStats = {
    id,
    name,
    available,
    inFlight,
    delayed,
    deadLetterQueue,
    taken,
    granted,
    removed,
  };
  return queue.partition === undefined ? stats : { parent: queue.partition.parent, ...stats };
}

/** A page of queues in id order: at most `max` queues with ids above `after`. */
export interface LoadRange {
  readonly after: QueueId | 0;
  readonly max: number;
}

/** Returns the statistics of the queues in the range, excluding topics and the queues that store cluster settings. */
export function viewLoads({ queues, queueOrder }: Core, { after, max }: LoadRange): QueueStats[] {
  const loads: QueueStats[] = [];
  for (let at = indexAfter(queueOrder, after); at < queueOrder.length; at++) {
    if (loads.length >= max) break;
    const queue = queues.get(queueOrder[at] ?? 0);
    if (queue === undefined || isHidden(queue)) continue;
    loads.push(statsOf(queue));
  }
  return loads;
}

/** Returns the position of the first of the ascending `ids` that is above `after`. */
function indexAfter(ids: readonly number[], after: number): number {
  let low = 0;
  for (let high = ids.length; low < high;) {
    const middle = (low + high) >>> 1;
    if ((ids[middle] ?? 0) <= after) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** The state of a queue's backlog, beyond its message counts. */
export interface Backlog {
  /** The cluster second since which the oldest message has waited that is neither delayed nor in a paused group. */
  readonly waitingSince: number | undefined;
  /** The number of stored messages that have a failure reason. */
  readonly failed: number;
}

/** Limits the pages that one view reads message by message, because a queue can hold millions of delayed messages. */
const PAGES_READ_MAX = 4;
/** Limits the message groups whose first messages one view compares, in a queue with paused or held groups. */
const GROUPS_READ_MAX = 2_000;

/** Describes the backlog of a queue. A queue that does not exist has none. */
export function viewBacklog(core: Core, queueId: QueueId): Backlog {
  const queue = core.queues.get(queueId);
  if (queue === undefined) return { waitingSince: undefined, failed: 0 };
  const paused = pausedGroupsOf(queue);
  let since = paused.size === 0 ? waitingSinceOf(queue) : waitingSinceBeside(core, queue, paused);
  // A job that is postponed behind its group's hold is available, but is due only when the hold ends. If the first
  // pages have only such jobs, older messages may follow them.
  if (paused.size === 0 && Number.isFinite(since) && since * 1_000 > core.now)
    since = Math.min(since, waitingSinceBeside(core, queue, paused));
  return { waitingSince: Number.isFinite(since) ? since : undefined, failed: queue.failures.size };
}

/** Beyond the page limit, only the first page with an available message is read, and only if nothing was found yet. */
function waitingSinceOf(queue: QueueState): number {
  const { pages, available, inFlight } = queue;
  const delaySecondsMax = delaySecondsMaxOf(queue);
  let since = Number.POSITIVE_INFINITY;
  if (available + inFlight === 0) return since;
  for (let position = 0; ; position++) {
    const page = pages.at(position);
    if (page === undefined) return since;
    if (position >= PAGES_READ_MAX) {
      if (Number.isFinite(since) || available === 0) return since;
      if (page.freshCount + page.redeliveredCount + page.groupedReady === 0) continue;
    }
    if (page.oldestSecond < since) since = Math.min(since, waitingSinceIn(page, delaySecondsMax));
  }
}

/** Paused or held groups may fill any number of pages, so the other messages are found through their own groups. */
function waitingSinceBeside(
  core: Core,
  queue: QueueState,
  paused: ReadonlyMap<number, string>,
): number {
  const delaySecondsMax = delaySecondsMaxOf(queue);
  let since = Number.POSITIVE_INFINITY;
  for (const reference of [...firstMessagesOf(queue), ...firstLeasesOf(queue)]) {
    if (reference === NO_REFERENCE) continue;
    const [page, position] = [core.pool.pageOf(reference), positionOf(reference)];
    if (page.state(position) === STATE.delayed || paused.has(page.group(position))) continue;
    since = Math.min(since, dueSecondOf(page, position, delaySecondsMax));
  }
  return since;
}

/** Yields the first message of each FIFO group, or the first ready messages of each group of a standard queue. */
function* firstMessagesOf({ pages, groups, fair, fifo }: QueueState): Iterable<number> {
  const levels = PRIORITIES.flatMap((priority) => fair?.level(priority) ?? []);
  // The messages without a group are in the pages' own order, unless they have a priority.
  for (const level of levels) if (level !== fair?.level("normal")) yield level.first(0);
  for (const isRedelivered of fifo === undefined ? [true, false] : []) {
    const page = pages.firstReady(isRedelivered);
    if (page !== undefined) yield referenceTo(page, page.nextReady(0, isRedelivered));
  }
  let left = GROUPS_READ_MAX;
  for (const group of groups?.all() ?? []) {
    if (left-- === 0) return;
    if (fifo !== undefined) yield fifo.groups.first(group);
    for (const level of levels) yield level.first(group);
  }
}

/** Yields the in-flight messages of a standard queue's first pages that have other than ready messages. */
function* firstLeasesOf({ pages, inFlight, fifo }: QueueState): Iterable<number> {
  let left = inFlight > 0 && fifo === undefined ? PAGES_READ_MAX : 0;
  for (let at = 0; left > 0; at++) {
    const page = pages.at(at);
    if (page === undefined) return;
    if (page.live === page.freshCount + page.redeliveredCount + page.groupedReady) continue;
    left -= 1;
    for (let position = 0; position < page.used; position++)
      if (page.state(position) === STATE.leased) yield referenceTo(page, position);
  }
}

function delaySecondsMaxOf({ fifo, attributes }: QueueState): number {
  return fifo === undefined ? Infinity : Math.ceil(attributes.delayMs / 1_000);
}

function waitingSinceIn(page: Page, delaySecondsMax: number): number {
  let since = Number.POSITIVE_INFINITY;
  for (let position = 0; position < page.used; position++) {
    const state = page.state(position);
    if (state === STATE.dead || state === STATE.delayed) continue;
    const due = dueSecondOf(page, position, delaySecondsMax);
    since = Math.min(since, due);
    // Dead letters, replacements in slots and delayed messages are not stored in the order of their ages.
    const isInOrder = due === page.enqueuedSecond(position) && page.origin === undefined;
    if (since <= page.oldestSecond || isInOrder) return since;
  }
  return since;
}

/**
 * An available message that was sent with a delay has waited since the delay ended. That time is not checkpointed and a
 * lease overwrites it, so every other message counts from the time at which it was enqueued. A FIFO message has no
 * delay but the queue's. A later time comes from its release behind a failed message, which must not reset its age.
 */
function dueSecondOf(page: Page, position: number, delaySecondsMax: number): number {
  const enqueued = page.enqueuedSecond(position);
  if (page.state(position) !== STATE.fresh) return enqueued;
  const visible = Math.floor(page.visibleAt(position) / 1_000);
  return Math.max(enqueued, Math.min(visible, enqueued + delaySecondsMax));
}
