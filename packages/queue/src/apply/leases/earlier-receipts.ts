/**
 * Applies `tombstoneEarlier`, an acknowledgement that a standard queue also accepts from an earlier delivery of the
 * message. SQS consumers rely on it: one that is slower than the visibility timeout never holds the latest receipt.
 *
 * Another worker may be running the message. If its lease occupies a slot or counts towards a limit, the lease is
 * cancelled instead of removed, so that no further job starts in its place.
 */

import { SETTLED } from "../../format/commands/outcome.ts";
import { hasLimits } from "../../format/queues/job-attributes.ts";
import type { Core } from "../../state/core.ts";
import { type Located, locate } from "../../state/message-location.ts";
import type { QueueState } from "../../state/queue.ts";
import type { Call } from "../call.ts";
import { markLease } from "../messages/cancelled-lease.ts";
import { isCancelled } from "../messages/job-index.ts";
import { acknowledge, hasLeaseEnded, settle } from "./settle.ts";
import { settleEach } from "./settle-jobs.ts";

/** Applies `tombstoneEarlier`, with a separate result for each receipt. */
export function applyTombstoneEarlier(core: Core, call: Call): void {
  const receipts = Array.from({ length: call.u16() }, () => ({
    sequence: call.u48(),
    token: call.u48(),
  }));
  settleEach(core, call, receipts, (queue, { sequence, token }) =>
    endMessage(core, queue, sequence, token),
  );
}

function endMessage(core: Core, queue: QueueState, sequence: number, token: number): number {
  const result = settle(core, queue, { kind: "tombstone", sequence, token, ms: 0, failure: "" });
  if (result !== SETTLED.stale || queue.fifo !== undefined) return result;
  const message = locate(queue, sequence);
  if (message === undefined || !isEarlierToken(message, token)) return result;
  const { page, position } = message;
  if (isCancelled(page, position)) return SETTLED.gone;
  const hasSlot = (page.job(position)?.slot ?? "") !== "";
  const restrictsOthers = hasSlot || hasLimits(queue.attributes.jobs);
  if (!restrictsOthers || hasLeaseEnded(core, page, position))
    return acknowledge(core, page, position);
  markLease(core, message, "done");
  return SETTLED.ok;
}

/**
 * Whether `token` can be that of an earlier delivery. Only the latest token is stored, so the message must have a
 * counted delivery besides that one, and `token` must lie in the range in which such a delivery was made.
 */
function isEarlierToken({ page, position }: Located, token: number): boolean {
  const receives = page.receivesHere(position);
  if (receives === 0 || token < (page.job(position)?.tokenMin ?? 1)) return false;
  const latest = page.token(position);
  // A message has no token after its latest delivery was undone or postponed.
  return latest === 0 ? token < page.queue.nextToken : receives > 1 && token < latest;
}
