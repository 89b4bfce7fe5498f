/**
 * The child's side of fan-in. The entry that ends a child sets a bit of its place in the unreported blocks, from where
 * the leader copies it to the parent.
 *
 * `storeResult` calls `endPlace`, which covers every ending that has a result. Only two kinds of ending have none: a
 * purge or a deletion of the queue, and the removal of an outbox message that its target has not stored. A message
 * that moves to another queue takes its place along in its job record.
 */

import type { Completion } from "../../format/commands/job-commands.ts";
import { PLACE } from "../../format/fan-in/place-block.ts";
import { readChildReports } from "../../format/fan-in/report-commands.ts";
import { type Core, STEP } from "../../state/core.ts";
import type { Located } from "../../state/message-location.ts";
import { type Call, finish } from "../call.ts";

type FollowUps = Completion["messages"];

/** Records that a message ends, if it holds a place. The place is done only if the message has been acknowledged. */
export function endPlace(core: Core, { page, position }: Located, isAcknowledged = false): void {
  const job = page.jobs?.options(position);
  // The place of a dead letter failed when the message died, and only a redrive or an heir can still make it done.
  if (job?.place === undefined || page.sourceQueue(position) !== 0) return;
  // An earlier delivery may have acknowledged a message that is removed before its current lease ends.
  const state = isAcknowledged || job.endsAs === "done" ? PLACE.done : PLACE.failed;
  core.unreported.mark(job.place, state);
  core.chain.mix(STEP.place);
  core.chain.number(job.place.sequence);
  core.chain.mix(job.place.index * 4 + state);
}

/**
 * Returns the follow-up messages of an acknowledgement, in which the heir has the place of the acknowledged message.
 * An heir loses its deduplication key, because the place would be lost if the target dropped it as a duplicate.
 */
export function withHeir({ page, position }: Located, messages: FollowUps): FollowUps {
  if (!messages.some(isHeir)) return messages;
  const place = page.jobs?.options(position)?.place;
  const inherited = place && { place, deduplicationKey: undefined };
  return messages.map((message) =>
    isHeir(message)
      ? { ...message, options: { ...message.options, inheritsParent: undefined, ...inherited } }
      : message,
  );
}

/** Takes the place from an acknowledged message that has an heir, so that its end leaves the place as it is. */
export function yieldPlace({ page, position }: Located, messages: FollowUps): void {
  const job = messages.some(isHeir) ? page.job(position) : undefined;
  if (job?.place !== undefined) page.setJob(position, { ...job, place: undefined });
}

function isHeir({ options }: FollowUps[number]): boolean {
  return options.inheritsParent === true;
}

/** Applies `clearReports`. */
export function applyClearReports(core: Core, call: Call): void {
  let changed = false;
  for (const report of readChildReports(call.reader())) {
    if (!core.unreported.clear(report)) continue;
    changed = true;
    core.chain.mix(STEP.place);
    core.chain.number(report.parent.sequence);
  }
  finish(call, changed);
}
