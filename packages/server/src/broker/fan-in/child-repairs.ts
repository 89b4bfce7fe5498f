/**
 * Decides from the state of its place what becomes of a child that is sent, from feature level 11.
 * A dead letter does not count as the holder of a place here, because it runs only after a redrive.
 *
 * - A child whose place is done is skipped.
 * - A child whose place is pending keeps its key, which drops it if it was stored before. A repair skips it if the
 *   place has a holder, because the queue may have forgotten the key. A repair also sees the unreported endings.
 * - A child whose place has failed is skipped if the place has a holder. Otherwise its key gets a suffix, which is
 *   fixed for a repeat and belongs to the call for a repair. A repeat under `allowFailures` and a nested parent keep
 *   their keys, which are free only after a cancellation or a purge.
 *
 * A place stays failed until a holder is done, so only a search of all Raft groups finds its holder. A send without
 * failed places and repairs needs no search. A holder that the search misses merely runs beside its copy.
 */
import { must } from "@kqueuey/base";
import {
  errorWithReason,
  hasReason,
  isBatchKey,
  isFifoQueueName,
  KQueueyError,
  NO_MESSAGE_ID,
} from "@kqueuey/contract";
import { messageId, PLACE, sequenceNumberOf, stateOfPlace } from "@kqueuey/queue";
import type { CallContext } from "../call-context.ts";
import { mayBeRetry } from "../calls/command-outcomes.ts";
import { throwAsPartial } from "../calls/engine-call.ts";
import type { QueueCalls } from "../calls/queue-calls.ts";
import { findRemembered } from "../message-changes/key-lookup.ts";
import { REPEAT_SUFFIX, withKeySuffix } from "../messages/child-keys.ts";
import { asSentAgain, hasSlot } from "../messages/job-options.ts";
import type { NewMessage, SendResult } from "../new-message.ts";
import type { Sender } from "../send/sender.ts";
import type { ParentLookups } from "./parent-lookups.ts";
import { unavailableError } from "./place-holders.ts";
import { type PlaceSurvey, PlaceSurveys, surveyPlaces } from "./place-surveys.ts";
import type { WaitingParent } from "./waiting-parent.ts";

/** One attempt of a send call. */
export interface ChildSend {
  readonly calls: QueueCalls;
  readonly sender: Pick<Sender, "send">;
  readonly parents: ParentLookups;
  readonly context: CallContext;
  readonly queue: string;
}

/** A message that names its place in a waiting parent. */
interface Child {
  readonly message: NewMessage;
  readonly parent: WaitingParent;
  readonly index: number;
  readonly isRepair: boolean;
}

/** What to do with one message. */
interface Plan {
  readonly message: NewMessage;
  readonly isSkipped?: true;
  /** Set if the child's place is known to have no holder, and says whether its key may be in use already. */
  readonly resend?: "new-key" | "reused-key";
}

type Sent = Extract<SendResult, { ok: true }>;

/** Keeps the sender from storing a skipped child. No caller sees it. */
const SKIPPED = new KQueueyError("INTERNAL", "the child was skipped");

/** Stores messages that `parents` has prepared, and returns one result for each. */
export async function sendRepairing(
  send: ChildSend,
  messages: readonly NewMessage[],
): Promise<readonly SendResult[]> {
  const { calls, context, parents } = send;
  // A child in a slot may have been cancelled, although its parent does not show that yet.
  if (!parents.mayRepeat && !messages.some(hasSlot))
    return send.sender.send(context, send.queue, messages);
  const children = messages.map((message) => childOf(parents, message));
  const places = children.flatMap((child) =>
    child ? { address: child.parent.address, index: child.index } : [],
  );
  const before = new PlaceSurveys(calls, context, places);
  const plans = await Promise.all(
    messages.map(async (message, at) => {
      const child = children[at];
      return child === undefined ? { message } : planChild(child, before, parents.callSuffix);
    }),
  );
  const sent = await sendPlanned(send, plans);
  const after = new PlaceSurveys(calls, context, places);
  const results = plans.map(async (plan, at) => {
    const result = sent[at] ?? (await skippedResult(send, plan.message));
    const child = children[at];
    return child === undefined ? result : withUnrepaired(send, { child, plan, result }, after);
  });
  return Promise.all(results).catch(throwAsPartial);
}

function childOf(parents: ParentLookups, message: NewMessage): Child | undefined {
  const { place, job, refusal } = message;
  const parent = job?.parent && parents.waitingParent(job.parent);
  if (place === undefined || parent?.places === undefined || refusal !== undefined)
    return undefined;
  return { message, parent, index: place.index, isRepair: job?.parent?.repair === true };
}

async function planChild(child: Child, surveys: PlaceSurveys, callSuffix: string): Promise<Plan> {
  const { message, parent, index, isRepair } = child;
  const places = must(parent.places, "the places of a child's parent");
  const state = stateOfPlace(places, index);
  if (state === PLACE.done) return { message, isSkipped: true };
  if (state === PLACE.pending && !isRepair) return { message };
  const isNested = message.job?.children !== undefined;
  const survey = await surveys.of(parent.address);
  if (!survey.lacksHolder(index)) {
    // The sender of a nested parent needs its id, and may be replacing the holder on purpose.
    return isNested && !isRepair ? { message } : { message, isSkipped: true };
  }
  const again = asSentAgain(message);
  if (isNested || !survey.hasFailed(index) || (places.allowFailures && !isRepair))
    return { message: again, resend: "reused-key" };
  return isRepair
    ? { message: withKeySuffix(again, callSuffix), resend: "new-key" }
    : { message: withKeySuffix(again, REPEAT_SUFFIX), resend: "reused-key" };
}

/**
 * Returns undefined in place of the result of a skipped child. The attempts of a call may skip different children, but
 * a message without a key is recognised by the content of its whole batch. Such a batch therefore keeps its skipped
 * children, as refused ones.
 */
async function sendPlanned(
  { sender, context, queue }: ChildSend,
  plans: readonly Plan[],
): Promise<readonly (SendResult | undefined)[]> {
  const hasBatchKey = isBatchKey(context.requestId);
  const messages = plans.map(({ message }) => message);
  // A FIFO queue stores all messages of a batch key or none.
  if (hasBatchKey && isFifoQueueName(queue)) return sender.send(context, queue, messages);
  if (hasBatchKey || messages.some(({ deduplicationId }) => deduplicationId === undefined)) {
    const marked = plans.map(({ message, isSkipped }) =>
      isSkipped ? { refusal: SKIPPED, ...message } : message,
    );
    const results = await sender.send(context, queue, marked);
    return results.map((result, at) => (plans[at]?.isSkipped && !result.ok ? undefined : result));
  }
  const kept = plans.flatMap(({ message, isSkipped }) => (isSkipped ? [] : message));
  const results = kept.length === 0 ? [] : await sender.send(context, queue, kept);
  let next = 0;
  return plans.map(({ isSkipped }) => (isSkipped ? undefined : results[next++]));
}

/** Only a nested parent is looked up, because its sender needs its id to repeat the sends of its own children. */
async function skippedResult(
  { calls, context, queue }: ChildSend,
  { job, deduplicationId: key }: NewMessage,
): Promise<Sent> {
  const original =
    job?.children === undefined || key === undefined
      ? undefined
      : await calls.onQueue(context, queue, (location) =>
          findRemembered(calls, { context, queue, location }, key),
        );
  if (original === undefined) return notStored(queue);
  const { queueId, sequence } = original;
  const id = messageId(calls.secret.get().bytes, queueId, sequence);
  return { ok: true, duplicate: true, messageId: id, sequence };
}

function notStored(queue: string): Sent {
  const sent = { ok: true, duplicate: true, messageId: NO_MESSAGE_ID, sequence: 0 } as const;
  return isFifoQueueName(queue) ? { sequenceNumber: sequenceNumberOf(0), ...sent } : sent;
}

/** Adds the places that still have no holder. For a repair, it is an error if the child's own place is one of them. */
async function withUnrepaired(
  send: ChildSend,
  { child, plan, result }: { child: Child; plan: Plan; result: SendResult },
  surveys: PlaceSurveys,
): Promise<SendResult> {
  const { context, queue } = send;
  const { parent, index, isRepair } = child;
  const isSlotOccupied = !result.ok && hasReason(result.error, "slot-occupied");
  if (!result.ok && !isSlotOccupied) return result;
  const sent = result.ok ? result : notStored(queue);
  // A retry does not always report its duplicates.
  const mayBeDropped = sent.duplicate === true || mayBeRetry(context);
  const isInDoubt = isSlotOccupied || (plan.resend === "reused-key" && mayBeDropped);
  const survey = isInDoubt ? await surveys.of(parent.address) : undefined;
  const isUnrepaired = survey?.lacksHolder(index) === true;
  if (isUnrepaired && isRepair)
    return { ok: false, error: repairError(survey, index, isSlotOccupied) };
  const added = index === parent.sentTotal - 1 ? await findUnrepairedAdditions(send, child) : [];
  const unrepaired = isUnrepaired ? [index, ...added] : added;
  return unrepaired.length === 0 ? sent : { unrepaired, ...sent };
}

/**
 * Returns the places without a holder among those that handlers have added, which no send can name. A running job may
 * be about to fill a pending one, so a repair reports those only if no job of the parent is left.
 */
async function findUnrepairedAdditions(
  { calls, context }: ChildSend,
  { parent: { address, sentTotal, counts, places }, isRepair }: Child,
): Promise<number[]> {
  if (places === undefined || counts.total === sentTotal) return [];
  const all = Array.from({ length: counts.total }, (_, index) => index);
  const unfinished = all.filter((index) => stateOfPlace(places, index) !== PLACE.done);
  const failed = unfinished.filter(
    (index) => index >= sentTotal && stateOfPlace(places, index) === PLACE.failed,
  );
  const mayBeStalled = isRepair && unfinished.every((index) => index >= sentTotal);
  if (failed.length === 0 && !mayBeStalled) return [];
  const survey = await surveyPlaces(calls, context, { from: sentTotal, ...address });
  const isEmpty = (index: number): boolean => survey.lacksHolder(index);
  const isStalled = mayBeStalled && survey.unavailable.length === 0 && unfinished.every(isEmpty);
  return isStalled ? unfinished : failed.filter(isEmpty);
}

function repairError(survey: PlaceSurvey, index: number, isSlotOccupied: boolean): KQueueyError {
  if (survey.unavailable.length > 0) return unavailableError(survey.unavailable);
  const remembered = survey.hasFailed(index)
    ? "its key belongs to a nested parent that has failed: redrive that parent, or use another key"
    : "its key is still remembered, but its message is gone, and a recovery may have lost its report: cancel the parent, or reschedule it and accept incomplete work";
  const reason = isSlotOccupied
    ? "its slot has a newer message: repeat the repair when that has ended"
    : remembered;
  return errorWithReason("place-unrepaired", `child ${index} was not repaired, because ${reason}`);
}
