/**
 * Applies `storeRuns` in the group of a queue or partition. Each command starts with the oldest run of the partition's
 * lane, which proves that group 0 has logged the results of all lower numbers. The partition therefore needs only the
 * decisions from that number on to give a repeated offer its first result.
 */

import { sequence } from "../../format/ids.ts";
import {
  type LocatedOffer,
  OCCUPIED_SEQUENCE,
  readStoreRuns,
  SKIPPED_SEQUENCE,
} from "../../format/schedules/run-commands.ts";
import type { Core } from "../../state/core.ts";
import { locateSent } from "../../state/message-location.ts";
import { STATE } from "../../state/pages/page-layout.ts";
import { jobsOf, type QueueState } from "../../state/queue.ts";
import { RunDecision } from "../../state/schedules/run-records.ts";
import { countEvent } from "../../state/statistics/job-events.ts";
import { type Call, finishJob, queueOf } from "../call.ts";
import { findOccupant } from "../messages/slot-precedence.ts";
import { expireWaiting } from "../messages/unique-slots.ts";
import { MOVED_SEQUENCE, passSlotOn, turnsMessageAway } from "../partitions/sealed.ts";
import { exceedsHardLimits, exceedsLength, storeMessage } from "../sends/store-message.ts";

/** Applies `storeRuns`. The outcome has the result of each offer in place of a sequence number. */
export function applyStoreRuns(core: Core, call: Call): void {
  const queue = queueOf(core, call);
  if (queue === undefined) return;
  const offers = readStoreRuns(call.reader());
  const first = offers[0]?.number ?? 0;
  const { runDecisions } = jobsOf(core, queue);
  const kept = [...runDecisions.values()];
  if (kept.length > 0 && kept.every(({ key }) => key > first)) {
    finishJob(core, call, "stale");
    return;
  }
  for (const decision of kept) if (decision.key < first) runDecisions.remove(decision);
  const messages = offers.map((offer) => {
    let decision = runDecisions.get(offer.number);
    if (decision === undefined) {
      decision = new RunDecision(offer.number, decide(core, queue, offer));
      runDecisions.add(decision);
    }
    core.chain.number(decision.result);
    return { queueId: queue.id, sequence: sequence(decision.result) };
  });
  finishJob(core, call, "sent", messages);
}

function decide(
  core: Core,
  queue: QueueState,
  { action, previous, message }: LocatedOffer,
): number {
  if (action === "skip" || previous.some((number) => holdsMessage(queue, number))) {
    countEvent(queue, "tickSkipped");
    return SKIPPED_SEQUENCE;
  }
  if (message === undefined || turnsMessageAway(core, queue, message.options)) {
    passSlotOn(core, queue, message?.options.slot);
    return MOVED_SEQUENCE;
  }
  if (findOccupant(core, queue, message.options) !== undefined) {
    if (action === "manual") return OCCUPIED_SEQUENCE;
    countEvent(queue, "tickSkipped");
    return SKIPPED_SEQUENCE;
  }
  if (exceedsHardLimits(queue, [message]) || exceedsLength(core, queue, [message])) {
    countEvent(queue, action === "manual" ? "refused" : "tickSkipped");
    return SKIPPED_SEQUENCE;
  }
  core.touch(queue);
  countEvent(queue, "scheduled");
  expireWaiting(core, queue, message.options);
  return storeMessage(core, queue, message);
}

/** Whether the message with this sequence number is waiting or in flight. */
export function holdsMessage(queue: QueueState, number: number): boolean {
  const found = locateSent(queue, number);
  const state = found?.page.state(found.position) ?? STATE.dead;
  return state !== STATE.dead && state !== STATE.outbox;
}
