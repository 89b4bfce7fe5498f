/** Cheap per-queue message counts and cumulative counters, for monitoring many queues at once. */

import { SETTING_PREFIX } from "../catalogue/setting-prefix.ts";
import type { Core } from "../core.ts";
import type { QueueId } from "../ids.ts";
import { STATE } from "../pages/page.ts";

/** The current message counts of a queue. */
export interface QueueLoad {
  readonly id: QueueId;
  readonly name: string;
  readonly available: number;
  readonly inFlight: number;
  readonly delayed: number;
}

/** A queue's counts plus its counters since creation. Rates are computed from two samples. */
export interface QueueStats extends QueueLoad {
  /** 0 if the queue has no dead-letter queue. */
  readonly deadLetterQueue: QueueId | 0;
  /** The number of messages that were enqueued. */
  readonly taken: number;
  /** The number of leases that were granted. */
  readonly granted: number;
  /** The number of messages that were deleted or moved away. */
  readonly removed: number;
}

/** Returns the statistics of all queues, excluding those that store cluster settings. */
export function viewStats({ queues }: Core): QueueStats[] {
  const stats: QueueStats[] = [];
  for (const queue of queues.values()) {
    const { id, name, available, inFlight, delayed, nextSequence, nextToken, stored } = queue;
    if (name.startsWith(SETTING_PREFIX)) continue;
    const taken = nextSequence - 1;
    const counts = { taken, granted: nextToken - 1, removed: taken - stored };
    const deadLetterQueue = queue.attributes.deadLetter?.queueId ?? 0;
    stats.push({ id, name, available, inFlight, delayed, deadLetterQueue, ...counts });
  }
  return stats;
}

/** A page of queues in id order: at most `max` queues with ids above `after`. */
export interface LoadRange {
  readonly after: QueueId | 0;
  readonly max: number;
}

/** Returns the message counts of the queues in the range, excluding those that store cluster settings. */
export function viewLoads({ queues, queueOrder }: Core, { after, max }: LoadRange): QueueLoad[] {
  const loads: QueueLoad[] = [];
  for (const id of queueOrder) {
    if (loads.length >= max) break;
    if (id <= after) continue;
    const queue = queues.get(id);
    if (queue === undefined || queue.name.startsWith(SETTING_PREFIX)) continue;
    const { name, available, inFlight, delayed } = queue;
    loads.push({ id, name, available, inFlight, delayed });
  }
  return loads;
}

/**
 * Returns the cluster second in which the queue's first remaining message was enqueued, or undefined if it is empty.
 */
export function oldestSecondOf(core: Core, queueId: QueueId): number | undefined {
  const pages = core.queues.get(queueId)?.pages;
  for (let position = 0; ; position++) {
    const page = pages?.at(position);
    if (page === undefined) return undefined;
    for (let slot = 0; slot < page.used; slot++) {
      if (page.state(slot) !== STATE.dead) return page.enqueuedSecond(slot);
    }
  }
}
