/**
 * Applies `removeMessages`. The messages will run elsewhere, so unlike a cancellation it stores no results and frees no
 * deduplication keys: a producer's retry must not create a second job.
 */

import { SETTLED } from "../../format/commands/outcome.ts";
import { type Removal, readRemoveMessages } from "../../format/commands/remove-messages.ts";
import { hasFanIn } from "../../format/messages/job-record.ts";
import type { Core } from "../../state/core.ts";
import { locate } from "../../state/message-location.ts";
import { STATE } from "../../state/pages/page-layout.ts";
import type { QueueState } from "../../state/queue.ts";
import type { Call } from "../call.ts";
import { originFor } from "../dead-letters/dead-letter.ts";
import { recordFinished } from "../history/recording.ts";
import { settleEach } from "../leases/settle-jobs.ts";
import { deleteMessage, detach } from "../messages/state-transitions.ts";

/**
 * Applies `removeMessages`. A message that is in flight or in transit stays, and has the result `stale`. So does a
 * parent or a child, because no other system could keep its counts or its place.
 */
export function applyRemoveMessages(core: Core, call: Call): void {
  settleEach(core, call, readRemoveMessages(call.reader()), (queue, removal) =>
    remove(core, queue, removal),
  );
}

function remove(core: Core, queue: QueueState, removal: Removal): number {
  const found = locate(queue, removal.sequence);
  if (found === undefined) return SETTLED.gone;
  const { page, position } = found;
  const state = page.state(position);
  if (state === STATE.dead) return SETTLED.gone;
  const id = originFor(page, position);
  const isSame = id.queue === removal.originQueue && id.sequence === removal.originSequence;
  if (!isSame) return SETTLED.gone;
  if (state === STATE.leased || state === STATE.outbox) return SETTLED.stale;
  if (hasFanIn(page.job(position))) return SETTLED.stale;
  core.touch(page);
  core.chain.number(removal.sequence);
  detach(core, page, position);
  recordFinished(core, page, position, "moved");
  deleteMessage(core, page, position);
  return SETTLED.ok;
}
