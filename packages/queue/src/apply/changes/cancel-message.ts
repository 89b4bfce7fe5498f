/** Cancels one stored message, whether a command names it or a filter selects it. */

import type { Core } from "../../state/core.ts";
import type { Located } from "../../state/message-location.ts";
import { STATE } from "../../state/pages/page-layout.ts";
import { countEvent } from "../../state/statistics/job-events.ts";
import { recordCancellation } from "../dedup/cancelled-keys.ts";
import { cancelLease } from "../messages/cancelled-lease.ts";
import { removeWaiting } from "../sends/store-message.ts";

/**
 * Deletes a waiting message, which may free its page, or marks a message in flight. The message must not be in the
 * outbox, and the caller must have touched its queue.
 */
export function cancelMessage(core: Core, message: Located): void {
  if (message.page.state(message.position) === STATE.leased) {
    cancelLease(core, message);
    return;
  }
  countEvent(message.page.queue, "cancelled");
  recordCancellation(core, message);
  removeWaiting(core, message);
}
