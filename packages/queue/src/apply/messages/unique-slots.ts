/**
 * Decides whether a unique message is a duplicate. The *occupant* of a slot is its newest message, unless that message
 * is certain never to start again and has no result to come. A unique message is stored only if there is no occupant.
 */

import { must } from "@kqueuey/base";
import { RESULT_DEMAND, type StoredMessage } from "../../format/commands/outcome.ts";
import type { Job } from "../../format/messages/job-record.ts";
import type { JobOptions } from "../../format/messages/message-options.ts";
import type { Core } from "../../state/core.ts";
import { idOf } from "../../state/message-location.ts";
import { STATE } from "../../state/pages/page-layout.ts";
import type { QueueState } from "../../state/queue.ts";
import { expireMessage } from "../dead-letters/dead-letter.ts";
import { waitingInSlot } from "../sends/store-message.ts";
import { findOccupant } from "./slot-precedence.ts";
import { detach } from "./state-transitions.ts";

/**
 * Returns the id of the occupant if a new message is a duplicate, which the caller then must not store. The occupant
 * keeps its result for at least as long as the duplicate has asked, and does not change in any other way. Without an
 * occupant, this calls `expireWaiting`.
 */
export function joinOccupant(
  core: Core,
  queue: QueueState,
  options: JobOptions,
): StoredMessage | undefined {
  const occupant = findOccupant(core, queue, options);
  if (occupant === undefined) {
    expireWaiting(core, queue, options);
    return undefined;
  }
  const { page, position } = occupant;
  const job = must(page.job(position), "the job record of a message in a slot");
  const { keepResultMs = 0 } = options;
  core.chain.number(page.firstSequence + position);
  // A worker that was not asked for a result sends none, and an empty result would pass for that of its handler.
  const canHaveResult =
    resultDemandOf(job) !== RESULT_DEMAND.none || page.state(position) !== STATE.leased;
  if (keepResultMs > job.keepResultMs && canHaveResult) {
    core.touch(page);
    page.setJob(position, { ...job, keepResultMs });
  }
  return idOf(occupant);
}

/** Clears a slot without an occupant for a unique message. Whatever waits there has expired before its timer fired. */
export function expireWaiting(core: Core, queue: QueueState, options: JobOptions): void {
  const waiting = options.isUnique && waitingInSlot(queue, options.slot ?? "");
  if (waiting === undefined) return;
  core.touch(waiting.page);
  detach(core, waiting.page, waiting.position);
  expireMessage(core, waiting.page, waiting.position);
}

/** Returns the `RESULT_DEMAND` with which a message is granted. */
export function resultDemandOf(job: Pick<Job, "isUnique" | "keepResultMs"> | undefined): number {
  if ((job?.keepResultMs ?? 0) > 0) return RESULT_DEMAND.required;
  return job?.isUnique ? RESULT_DEMAND.optional : RESULT_DEMAND.none;
}
