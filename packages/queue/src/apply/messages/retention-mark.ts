/**
 * Protects the stored messages of a managed dead-letter queue from a shorter retention period that it inherits.
 *
 * The *retention mark* is the sequence number that the partition was about to assign when its period last became
 * shorter. Retention deletes no message below it. The mark stays through later changes of the owner, and is cleared
 * when a user gives the managed queue another period.
 *
 * The messages below the mark do not count towards the queue's `oldestSecond`, because retention would otherwise find
 * work due, and scan the queue, in every second. They do count towards that of their page, which statistics read.
 */
import { sparesEarlierMessages } from "../../format/queues/retention-origin.ts";
import type { Core } from "../../state/core.ts";
import { STATE } from "../../state/pages/page-layout.ts";
import type { QueuePage, QueueState } from "../../state/queue.ts";
import { trackEnqueueSecond } from "./state-transitions.ts";

/**
 * Applies a queue's retention period to its stored messages. The caller has touched the queue, and has replaced its
 * attributes and extra attributes. A partition may skip versions, so only the newest version decides about the mark.
 */
export function applyRetentionChange(core: Core, queue: QueueState, beforeMs: number): void {
  if (!core.rules.inheritsRetention || !sparesEarlierMessages(queue.extra)) clearMark(queue);
  else if (queue.attributes.retentionMs < beforeMs && queue.stored > 0) {
    queue.retentionMark = queue.nextSequence;
    core.chain.number(queue.retentionMark);
  }
  if (queue.stored > 0) trackEnqueueSecond(core, queue, queue.oldestSecond);
}

/** Returns a lower bound of the enqueue seconds of a page's messages, except those below the mark. */
export function oldestSecondFromMark(page: QueuePage): number {
  const first = page.queue.retentionMark - page.firstSequence;
  if (first <= 0) return page.oldestSecond;
  let oldest = Number.POSITIVE_INFINITY;
  for (let position = first; position < page.used; position++) {
    if (page.state(position) !== STATE.dead)
      oldest = Math.min(oldest, page.enqueuedSecond(position));
  }
  return oldest;
}

function clearMark(queue: QueueState): void {
  if (queue.retentionMark === 0) return;
  queue.retentionMark = 0;
  // The next pass of retention finds the exact bound.
  queue.oldestSecond = 0;
}
