/**
 * Applies `complete`, which acknowledges a message and sends its follow-up messages in one step. A follow-up for a
 * queue that this step cannot reach is stored in the outbox of the acknowledged message's queue, from where the courier
 * delivers it exactly once. A `completeBatch` takes the same step for each of several messages.
 *
 * A rejection makes finished work run again, so from feature level 6 the state of a target never causes one. Follow-up
 * messages may exceed its maximum length, and wait in the outbox while it is at a hard limit.
 */

import { must } from "@kqueuey/base";
import {
  type Completion,
  readCompleteBatch,
  readCompletion,
  readPredecessors,
} from "../../format/commands/job-commands.ts";
import {
  type RejectionReason,
  SETTLED,
  type StoredMessage,
} from "../../format/commands/outcome.ts";
import { sequence } from "../../format/ids.ts";
import { OUTBOX_FOLLOW_UPS_MAX } from "../../format/limits.ts";
import { jobFor, PLAIN_JOB } from "../../format/messages/job-record.ts";
import { copyOptions } from "../../format/messages/message-options.ts";
import { isKeyedFollowUp } from "../../format/transfers/keyed-follow-up.ts";
import { type Core, STEP } from "../../state/core.ts";
import type { Located } from "../../state/message-location.ts";
import { locate } from "../../state/message-location.ts";
import { jobsOf, type QueueState } from "../../state/queue.ts";
import { recordFollowUp } from "../../state/statistics/fates.ts";
import { countFlow } from "../../state/statistics/flow-tally.ts";
import { countEvent } from "../../state/statistics/job-events.ts";
import { type Call, finishJob, queueOf, reject } from "../call.ts";
import { withHeir, yieldPlace } from "../fan-in/children.ts";
import { checkLease, completeSettle, hasLeaseEnded, settle } from "../leases/settle.ts";
import { attachJob, isCancelled } from "../messages/job-index.ts";
import { deleteMessage, detach } from "../messages/state-transitions.ts";
import { joinOccupant } from "../messages/unique-slots.ts";
import { linkLast } from "../order/fifo.ts";
import { putOutbox } from "../outbox/outbox.ts";
import { sharesRoute } from "../partitions/sealed.ts";
import { storeResult } from "../results/results.ts";
import {
  append,
  exceedsHardLimits,
  exceedsLength,
  findOriginalId,
  storeMessage,
} from "../sends/store-message.ts";

type FollowUp = Completion["messages"][number];

/** A follow-up message, and its queue if this step stores it there. Otherwise it goes through the outbox. */
type Routed = FollowUp & { readonly local: QueueState | undefined };

/** The follow-up messages of a delivery that has been completed, or the reason why it has not. */
type CompletionEnd = readonly StoredMessage[] | "gone" | "stale" | RejectionReason;

/** Applies `complete`. */
export function applyComplete(core: Core, call: Call): void {
  const queue = queueOf(core, call);
  if (queue === undefined) return;
  const reader = call.reader();
  const completion = readCompletion(reader);
  // This comes first, so that a recorded outcome also proves that the command's own predecessors have been applied.
  if (readPredecessors(reader).some((hash) => core.requests.findHash(hash) === undefined)) {
    reject(core, call, "not-as-expected");
    return;
  }
  const end = completeDelivery(core, queue, completion);
  if (typeof end !== "string") finishJob(core, call, "completed", end);
  else if (end === "gone" || end === "stale") finishJob(core, call, end);
  else reject(core, call, end);
}

/** Applies `completeBatch`. The rejection of one delivery does not affect the others. */
export function applyCompleteBatch(core: Core, call: Call): void {
  const queue = queueOf(core, call);
  if (queue === undefined) return;
  core.chain.mix(STEP.settle);
  core.chain.number(queue.id);
  let count = 0;
  let allOk = true;
  for (const completion of readCompleteBatch(call.reader())) {
    const result = settledAs(completeDelivery(core, queue, completion));
    call.results[count++] = result;
    if (result !== SETTLED.ok) allOk = false;
    core.chain.mix(completion.sequence * 8 + result);
  }
  completeSettle(call, queue, count, allOk);
}

function settledAs(end: CompletionEnd): number {
  if (typeof end !== "string") return SETTLED.ok;
  return end === "gone" || end === "stale" ? SETTLED[end] : SETTLED.notInFlight;
}

function completeDelivery(core: Core, queue: QueueState, completion: Completion): CompletionEnd {
  const found = locate(queue, completion.sequence);
  const checked = found && checkLease(found.page, found.position, completion.token);
  // A cancelled message is deleted without its result and follow-up messages.
  const isDropped =
    found !== undefined && checked === SETTLED.ok && isCancelled(found.page, found.position);
  if (isDropped) {
    core.touch(queue);
    settle(core, queue, { kind: "tombstone", ms: 0, failure: "", ...completion });
  }
  if (found === undefined || checked === SETTLED.gone || isDropped) return "gone";
  const { page, position } = found;
  // As with a tombstone, a FIFO queue does not accept the acknowledgement of an expired lease.
  if (checked !== SETTLED.ok || (queue.fifo !== undefined && hasLeaseEnded(core, page, position)))
    return "stale";
  const messages =
    completion.messages.length === 0
      ? []
      : route(core, found, withHeir(found, completion.messages));
  const rejection = messages.length === 0 ? undefined : findRejection(core, queue, messages);
  if (rejection !== undefined) return rejection;
  core.touch(queue);
  core.touch(page);
  // In a FIFO queue, the messages in the outbox need the group of the acknowledged message to still exist.
  const shipped = messages.map((message) =>
    message.local === undefined ? addToOutbox(core, found, message) : undefined,
  );
  detach(core, page, position);
  core.leaseObserver?.onFinished(found.page.queue.id, found.page.token(found.position), 1);
  yieldPlace(found, completion.messages);
  storeResult(core, found, "done", completion);
  deleteMessage(core, page, position);
  return messages.map((message, i) => shipped[i] ?? storeLocally(core, queue, message));
}

/** All messages for one target take the same route, so that they stay in order. */
function route(
  core: Core,
  acknowledged: Located,
  messages: readonly FollowUp[],
): readonly Routed[] {
  const locals = new Map<number, QueueState | undefined>();
  return messages.map((message) => {
    const { target, isFifo, options, offset, length } = message;
    if (!locals.has(target)) locals.set(target, localTarget(core, acknowledged, target, messages));
    return { local: locals.get(target), target, isFifo, options, offset, length };
  });
}

/**
 * Returns the queue in this Raft group that can store a target's messages now. Of a partitioned target, that can only
 * be the partition of the acknowledged message, because this group knows nothing of the other partitions.
 */
function localTarget(
  core: Core,
  acknowledged: Located,
  id: number,
  messages: readonly FollowUp[],
): QueueState | undefined {
  const source = acknowledged.page.queue;
  const isOwnPartition =
    id !== source.id && id === source.publicId && core.rules.followUpsStayInPartition;
  const queue = isOwnPartition ? source : core.queues.get(id);
  if (queue === undefined || queue.sealedAtMs !== undefined) return undefined;
  // Only the courier can evaluate the filters of a topic.
  if (queue.topic !== undefined) return undefined;
  const own = messages.filter(({ target }) => target === id);
  if (own.some(isKeyedFollowUp)) return undefined;
  if (isOwnPartition && !own.every(({ options }) => sharesRoute(acknowledged, options)))
    return undefined;
  if (!core.rules.followUpsIgnoreLength) return queue;
  // The messages must not overtake those that have had to wait.
  if (source.lanes?.has(id) === true) return undefined;
  return exceedsHardLimits(queue, own) ? undefined : queue;
}

/** Returns undefined if all of the messages can be stored. A full target counts the messages that it refuses. */
function findRejection(
  core: Core,
  source: QueueState,
  messages: readonly Routed[],
): RejectionReason | undefined {
  for (const target of new Set(messages.map(({ local }) => local))) {
    const own = messages.filter(({ local }) => local === target);
    const waiting = (source.jobs?.waitingFollowUps ?? 0) + own.length;
    if (target ? exceedsHardLimits(target, own) : waiting > OUTBOX_FOLLOW_UPS_MAX)
      return "limit-reached";
    if (target === undefined) continue;
    if (own.some(({ isFifo }) => isFifo !== (target.fifo !== undefined))) return "wrong-kind";
    if (
      !core.rules.followUpsIgnoreLength &&
      exceedsLength(core, target, own, target === source ? 1 : 0)
    ) {
      countEvent(target, "refused", own.length);
      return "queue-full";
    }
  }
  return undefined;
}

function addToOutbox(core: Core, acknowledged: Located, message: FollowUp): StoredMessage {
  const { queue } = acknowledged.page;
  const { page, position } = append(core, queue, message, 1);
  if (queue.fifo !== undefined) {
    page.setGroup(position, acknowledged.page.group(acknowledged.position));
    linkLast(core.pool, queue.fifo, page, position);
  }
  putOutbox(core, { page, position }, message.target, "follow-up");
  const followUp = { isFifo: message.isFifo, options: copyOptions(message.options) };
  const { place } = message.options;
  const job = (place && jobFor({ place })) ?? PLAIN_JOB;
  attachJob(core, page, position, { ...job, followUp });
  jobsOf(core, queue).followUps += 1;
  recordFollowUp(queue, "forwarded", queue.id, page.firstSequence + position);
  return { queueId: queue.id, sequence: sequence(page.firstSequence + position) };
}

function storeLocally(core: Core, source: QueueState, message: Routed): StoredMessage {
  const target = must(message.local, "the queue of a local follow-up message");
  core.touch(target);
  const original =
    findOriginalId(core, target, message.options) ?? joinOccupant(core, target, message.options);
  if (original !== undefined) return original;
  countFlow(core.flowTallies, source, target.publicId, message.length);
  return { queueId: target.id, sequence: sequence(storeMessage(core, target, message)) };
}
