/**
 * Applies `deliver` in a transfer's target group. The group keeps the number and the results of the last shipment from
 * each source. A source begins a shipment only after it has logged the results of the previous one, so the results
 * of an older shipment are no longer needed.
 */

import type { Original, StoredMessage } from "../../format/commands/outcome.ts";
import { FIFO_GROUPS_MAX } from "../../format/limits.ts";
import { storedEnvelopeBytes } from "../../format/messages/body-record.ts";
import { sizeClassOf } from "../../format/messages/size-class.ts";
import {
  DELIVERY,
  type Envelope,
  type LocatedMessage,
  readDeliver,
  slotToJoin,
  usesJobFields,
} from "../../format/transfers/transfer-commands.ts";
import { type Core, STEP } from "../../state/core.ts";
import type { QueueState } from "../../state/queue.ts";
import { recordFollowUp } from "../../state/statistics/fates.ts";
import { type Call, reject } from "../call.ts";
import { appendMovedMessage, NO_GROUP_KEY } from "../dead-letters/dead-letter.ts";
import { raiseLevelFor } from "../levels/raise-level.ts";
import { hasSlotConflict } from "../messages/slot-precedence.ts";
import { joinOccupant } from "../messages/unique-slots.ts";
import { suspendedJob } from "../outbox/moved-jobs.ts";
import { passSlotOn, turnsAway, turnsMessageAway } from "../partitions/sealed.ts";
import { exceedsHardLimits, findOriginalId, storeMessage } from "../sends/store-message.ts";
import { publishFollowUp } from "../topics/publish-follow-up.ts";
import { storeCopies } from "../topics/store-copies.ts";

/** Applies `deliver`. A repeated shipment gets its first results, even if the copy contains other messages. */
export function applyDeliver(core: Core, call: Call): void {
  const { group, number, messages, copies } = readDeliver(call.reader());
  let last = core.transfers.incoming.get(group);
  if (last === undefined || number > last.number) {
    const occupants: Original[] = [];
    const refusingTopics = new Set<QueueState>();
    const results = new Uint8Array(
      messages.map((message, position) => {
        const result = store(core, call, message, refusingTopics);
        if (typeof result === "number") return result;
        occupants.push({ position, ...result });
        return DELIVERY.stored;
      }),
    );
    if (copies !== undefined) storeCopies(core, call.data, copies, results);
    last = { group, number, results, occupants };
    core.transfers.incoming.set(group, last);
    core.chain.mix(STEP.deliver);
    core.chain.mix(group);
    core.chain.number(number);
    for (const result of results) core.chain.mix(result);
  }
  if (number !== last.number) reject(core, call, "not-as-expected");
  else if (call.needsOutcome) {
    const originals = originalsOf(core, messages).concat(last.occupants);
    const results = last.results.slice();
    call.outcome = { kind: "delivered", results, ...(originals.length > 0 && { originals }) };
  }
}

/** Finds the follow-up messages of an applied shipment whose deduplication keys belong to other messages. */
function originalsOf(core: Core, messages: readonly (LocatedMessage | undefined)[]): Original[] {
  if (messages.every((message) => message === undefined)) return [];
  return messages.flatMap((message, position) => {
    if (message === undefined) return [];
    const { target, originQueue, originSequence } = message.envelope;
    const queue = core.queues.get(target);
    const id = queue && originalOf(core, queue, message.envelope);
    const isItself = id?.queueId === originQueue && id.sequence === originSequence;
    return id === undefined || isItself ? [] : { position, ...id };
  });
}

/** Stores one message of the call, and returns its `DELIVERY` result or the occupant of which it is a duplicate. */
function store(
  core: Core,
  { index: entry, data }: Call,
  message: LocatedMessage | undefined,
  refusingTopics: Set<QueueState>,
): number | StoredMessage {
  if (message === undefined) return DELIVERY.omitted;
  const { envelope, offset, length } = message;
  const queue = core.queues.get(envelope.target);
  if (queue === undefined || (queue.fifo !== undefined) !== envelope.isFifo)
    return DELIVERY.noQueue;
  if ((queue.topic === undefined) !== (message.publish === undefined)) return DELIVERY.noQueue;
  // No copy of a published message can hold a place, so the source must count the child as undeliverable.
  if (queue.topic !== undefined && envelope.job?.place !== undefined) return DELIVERY.noQueue;
  const followUp = envelope.job?.followUp;
  if (envelope.job?.movedSlot !== undefined) raiseLevelFor(core, "suspendsMovedOptions");
  if (envelope.notification) raiseLevelFor(core, "hasTopics");
  if (isTurnedAway(core, queue, envelope)) {
    passSlotOn(core, queue, slotToJoin(envelope));
    return originalOf(core, queue, envelope) ? DELIVERY.stored : DELIVERY.noQueue;
  }
  // A full queue also refuses all later messages of the shipment, so none of them overtakes this one.
  if ((queue.fifo?.groups.count ?? 0) >= FIFO_GROUPS_MAX) return DELIVERY.full;
  // In a cycle of capped queues, all jobs would otherwise end up in the outboxes, where no worker can drain them.
  const isStarved = core.rules.feedsCappedQueues && 2 * queue.outbox > queue.stored;
  if (followUp !== undefined && exceedsHardLimits(queue, [followUp], isStarved))
    return DELIVERY.full;
  if (queue.topic !== undefined) return publishFollowUp(core, queue, message, refusingTopics);
  const isOfMoveTask = envelope.sourceQueue === 0 && !envelope.isRetry && followUp === undefined;
  if (isOfMoveTask && core.roomIn(queue) <= 0) return DELIVERY.queueFull;
  if (envelope.sourceQueue === 0 && collidesInSlot(core, queue, envelope))
    return DELIVERY.slotConflict;
  if (usesJobFields(envelope)) raiseLevelFor(core, "hasJobRecords");
  core.touch(queue);
  if (followUp !== undefined) {
    const occupant = joinOccupant(core, queue, followUp.options);
    if (occupant !== undefined) return occupant;
    const origin = { queue: envelope.originQueue, sequence: envelope.originSequence };
    const ageMs = core.rules.followUpsKeepSendTime ? envelope.ageMs : 0;
    if (core.rules.followUpsKeepSendTime && envelope.isFifo && followUp.options.deduplicationKey)
      queue.isFollowUpTarget = true;
    recordFollowUp(queue, "arrived", origin.queue, origin.sequence);
    storeMessage(core, queue, { options: followUp.options, offset, length, origin, ageMs });
    return DELIVERY.stored;
  }
  const origin = {
    queue: envelope.originQueue,
    sequence: envelope.originSequence,
    source: envelope.sourceQueue,
    // The second is negative if the message is older than this Raft group. Pages can store values down to -2^40, which
    // is enough because the age has 48 bits of ms.
    enqueuedSecond: Math.floor((core.now - envelope.ageMs) / 1_000),
    countOnArrival: envelope.receiveCount,
    groupKey: envelope.groupKey,
    notification: envelope.notification,
  };
  const { firstReceivedMs: firstReceived, failure } = envelope;
  const arrival = { origin, firstReceived, failure, job: suspendedJob(core, envelope.job) };
  const rendered =
    envelope.notification && storedEnvelopeBytes(data.subarray(offset, offset + length));
  const sizeClass = sizeClassOf(Math.max(length, rendered ?? 0));
  appendMovedMessage(core, queue, { entry, offset, sizeClass }, arrival);
  core.addedBodies.add(entry, 1);
  return DELIVERY.stored;
}

function collidesInSlot(
  core: Core,
  queue: QueueState,
  { job, originQueue, originSequence }: Envelope,
): boolean {
  if (job === undefined) return false;
  const order = job.movedSlot?.order ?? { source: originQueue, sequence: originSequence };
  return hasSlotConflict(core, queue, { job, order, changesQueue: job.movedSlot?.changesQueue });
}

function isTurnedAway(core: Core, queue: QueueState, envelope: Envelope): boolean {
  const { job, groupKey } = envelope;
  if (job?.followUp !== undefined) return turnsMessageAway(core, queue, job.followUp.options);
  const slot = queue.keepsGroups && groupKey !== undefined ? undefined : slotToJoin(envelope);
  return slot === undefined
    ? turnsAway(queue, groupKey ?? NO_GROUP_KEY)
    : turnsMessageAway(core, queue, { slot });
}

/** A sealed partition recognises a duplicate follow-up message even after its group has left, as it does for a send. */
function originalOf(
  core: Core,
  queue: QueueState,
  { job, ageMs }: Envelope,
): StoredMessage | undefined {
  if (!core.rules.followUpsKeepSendTime || job?.followUp === undefined) return undefined;
  return findOriginalId(core, queue, job.followUp.options, ageMs);
}
