/**
 * Cancels a message that is in flight, from feature level 6.
 *
 * The message is only marked, and keeps its lease. It therefore still occupies its slot, its FIFO group and its share
 * of an in-flight limit while its handler winds down. Every extension reports the mark to the worker. However the lease
 * ends, the message then ends as cancelled, or as done if the mark came from earlier-receipts.ts.
 */

import { PLAIN_JOB } from "../../format/messages/job-record.ts";
import type { Core } from "../../state/core.ts";
import type { Located } from "../../state/message-location.ts";
import type { QueuePage } from "../../state/queue.ts";
import { countEvent } from "../../state/statistics/job-events.ts";
import { recordCancellation } from "../dedup/cancelled-keys.ts";
import { storeResult } from "../results/results.ts";
import { isAcknowledged, isCancelled } from "./job-index.ts";
import { deleteMessage } from "./state-transitions.ts";

/** Marks a leased message as cancelled. */
export function cancelLease(core: Core, { page, position }: Located): void {
  if (isCancelled(page, position)) return;
  core.touch(page.queue);
  markLease(core, { page, position }, "cancelled");
  countEvent(page.queue, "cancelled");
  recordCancellation(core, { page, position });
}

/** Records how a leased message ends when its lease does. The caller must have touched the queue. */
export function markLease(
  core: Core,
  { page, position }: Located,
  endsAs: "cancelled" | "done",
): void {
  core.touch(page);
  core.chain.number(page.firstSequence + position);
  page.setJob(position, { ...(page.job(position) ?? PLAIN_JOB), endsAs });
}

/** Deletes a detached message if it was cancelled during its lease. Returns whether it did. */
export function dropIfCancelled(core: Core, page: QueuePage, position: number): boolean {
  if (!isCancelled(page, position)) return false;
  storeResult(core, { page, position }, isAcknowledged(page, position) ? "done" : "cancelled");
  deleteMessage(core, page, position);
  return true;
}
