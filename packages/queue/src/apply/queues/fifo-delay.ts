/** Applies a change of a FIFO queue's delay to the messages that are still delayed. */

import type { Core } from "../../state/core.ts";
import { FLAG_BACKOFF, STATE } from "../../state/pages/page-layout.ts";
import type { QueueState } from "../../state/queue.ts";
import { startTimeToLive } from "../messages/job-index.ts";
import { detach, putDelayed } from "../messages/state-transitions.ts";

/** Shifts the end of every initial delay by `changeMs`, but not into the past. */
export function changeDelays(core: Core, queue: QueueState, changeMs: number): void {
  if (changeMs === 0 || queue.delayed === 0) return;
  core.chain.mix(changeMs);
  for (const page of queue.pages.all()) {
    for (let slot = 0; slot < page.used; slot++) {
      // A message that was released with a delay, or postponed, keeps that delay.
      if (page.state(slot) !== STATE.delayed || page.receivesHere(slot) > 0) continue;
      if ((page.flags(slot) & FLAG_BACKOFF) !== 0) continue;
      core.touch(page);
      const time = Math.max(core.now, page.visibleAt(slot) + changeMs);
      detach(core, page, slot);
      startTimeToLive(core, { page, slot }, time);
      putDelayed(core, page, slot, time);
    }
  }
}
