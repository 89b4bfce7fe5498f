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
export function restartRetention(core: Core, { page, position }: Located, dueAt: number): void {
  const enqueuedSecond = Math.floor(dueAt / 1_000);
  if (enqueuedSecond === page.enqueuedSecond(position)) return;
  page.setOrigin(
    position,
    originWith(page, position, enqueuedSecond, page.postponements(position)),
  );
  trackEnqueueSecond(core, page.queue, enqueuedSecond);
}

/** Counts a postponement of a message whose page the caller has touched. */
export function countPostponement({ page, position }: Located): void {
  const count = Math.min(page.postponements(position) + 1, POSTPONEMENTS_COUNTED_MAX);
  page.setOrigin(position, originWith(page, position, page.enqueuedSecond(position), count));
}

function originWith(
  page: QueuePage,
  position: number,
  enqueuedSecond: number,
  postponements: number,
): Origin {
  return {
    queue: page.originQueue(position),
    sequence: page.originSequence(position),
    source: page.sourceQueue(position),
    countOnArrival: page.countOnArrival(position),
    enqueuedSecond,
    postponements,
  };
}
