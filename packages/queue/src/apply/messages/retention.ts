/**
 * Lets the retention period of a deliberately delayed message count from its due time.
 *
 * The due second replaces the message's enqueue second in the origin plane, where a moved message keeps its age too.
 * Retention, dead-lettering and checkpoints therefore need no rule of their own for such a message. A message that was
 * never moved has the origin queue 0. The same row counts the postponements, because they restart the period too.
 */

import { POSTPONEMENTS_COUNTED_MAX } from "../../format/limits.ts";
import type { Core } from "../../state/core.ts";
import type { Located } from "../../state/message-location.ts";
import type { Origin } from "../../state/pages/origin.ts";
import type { QueuePage } from "../../state/queue.ts";
import { trackEnqueueSecond } from "./state-transitions.ts";

/** Makes a message's retention period start at the cluster time `dueAt`. The caller must have touched its page. */
export function restartRetention(core: Core, { page, slot }: Located, dueAt: number): void {
  const enqueuedSecond = Math.floor(dueAt / 1_000);
  if (enqueuedSecond === page.enqueuedSecond(slot)) return;
  page.setOrigin(slot, originWith(page, slot, enqueuedSecond, page.postponements(slot)));
  trackEnqueueSecond(core, page.queue, enqueuedSecond);
}

/** Counts a postponement of a message whose page the caller has touched. */
export function countPostponement({ page, slot }: Located): void {
  const count = Math.min(page.postponements(slot) + 1, POSTPONEMENTS_COUNTED_MAX);
  page.setOrigin(slot, originWith(page, slot, page.enqueuedSecond(slot), count));
}

function originWith(
  page: QueuePage,
  slot: number,
  enqueuedSecond: number,
  postponements: number,
): Origin {
  return {
    queue: page.originQueue(slot),
    sequence: page.originSequence(slot),
    source: page.sourceQueue(slot),
    countOnArrival: page.countOnArrival(slot),
    enqueuedSecond,
    postponements,
  };
}
