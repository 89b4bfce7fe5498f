/**
 * Counts a queue's messages by their recorded source, so that the counts of dead letters need no scan. The tally is
 * derived from the pages. It has no entry for the messages without a source, so most queues never have one.
 *
 * Like the queue's depth, it includes the outbox messages of move tasks, and leaves out all others in the outbox.
 */

import { keyOfCopy } from "../../format/dead-letters/recorded-source.ts";
import { NO_ENVELOPE } from "../../format/envelopes/notification.ts";
import { isMoveTag } from "../outbox-messages.ts";
import type { QueuePage, QueueState } from "../queue.ts";
import { notificationRow } from "./notifications.ts";
import { STATE } from "./page-layout.ts";

/** Returns the key of a message's recorded source. A queue that has dead-lettered a copy replaces its subscription. */
export function sourceKeyOf(page: QueuePage, position: number): number {
  const source = page.sourceQueue(position);
  const row = source === 0 ? notificationRow(page, position) : undefined;
  return row === undefined ? source : keyOfCopy(row.subscription, row.distance === NO_ENVELOPE);
}

/** Whether the position has a message that counts towards its queue's depth. */
export function isInDepth(page: QueuePage, position: number): boolean {
  const state = page.state(position);
  return state === STATE.outbox ? isMoveTag(page.leaseMs(position)) : state !== STATE.dead;
}

/** Counts a message that enters or leaves its queue's depth. */
export function tallySource(page: QueuePage, position: number, change: 1 | -1): void {
  const key = page.origin === undefined ? 0 : sourceKeyOf(page, position);
  if (key === 0) return;
  const { queue } = page;
  queue.sources ??= new Map();
  const count = (queue.sources.get(key) ?? 0) + change;
  if (count === 0) queue.sources.delete(key);
  else queue.sources.set(key, count);
}

/** Returns the number of messages by source key, including the key 0 if any message has no source. */
export function countsBySource(queue: QueueState): ReadonlyMap<number, number> {
  const counts = new Map(queue.sources);
  let others = queue.stored - queue.inTransit;
  for (const count of counts.values()) others -= count;
  return others === 0 ? counts : counts.set(0, others);
}
