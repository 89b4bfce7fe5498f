/**
 * Cancels, reschedules and retries single messages. A command names a message by its sequence number, so an id is first
 * resolved with a read. If the message moves before the command arrives, the id is resolved again.
 *
 * One call may therefore send several commands. The request id of each is derived from the queue or partition that
 * gets it, and from the number of commands that the call has sent there before. A repeated call looks for these ids
 * before it acts, because the message that an earlier attempt changed is gone or somewhere else.
 */

import { ByteWriter } from "@kqueuey/base";
import {
  describeOutOfRange,
  errorWithReason,
  KQueueyError,
  RELAXED_LIMITS,
  whyUnsupported,
} from "@kqueuey/contract";
import { encodeChangeMessage, type JobResult, type QueueId, type RequestId } from "@kqueuey/queue";
import type { InspectedMessage } from "@kqueuey/replica";
import type { CallContext } from "../call-context.ts";
import {
  asJobOutcome,
  mayBeRetry,
  unexpectedResult,
  wasApplied,
} from "../calls/command-outcomes.ts";
import {
  ifAppliedToDeletedQueue,
  levelTooLow,
  rejectionError,
  unexpectedReply,
} from "../calls/engine-call.ts";
import { type Holder, holdersOf } from "../calls/holders.ts";
import {
  type FoundMessage,
  findAtSequence,
  locateDeadLetterQueue,
  parseMessageId,
  partialSearchError,
  type QueueCall,
} from "../calls/message-finder.ts";
import type { QueueCalls } from "../calls/queue-calls.ts";
import { isFirstTryAt } from "../calls/request-ids.ts";
import { findOwnMessage } from "../dead-letters/own-message.ts";
import { findOwners, type Owner, recordedSourceOf } from "../dead-letters/ownership.ts";
import { needsSendRight, supportsPlans } from "../dead-letters/redrive.ts";
import { resolveSelection, selectedOwnerOf } from "../dead-letters/selection.ts";
import type {
  CancelTarget,
  ChangeOutcome,
  FlowTarget,
  JobApi,
  QueueAccessCheck,
  RetryTarget,
} from "../job-api.ts";
import { describeInvalidSlot, kindOf } from "../messages/job-options.ts";
import { senderOf } from "../messages/ownership.ts";
import { findIdOfKey } from "./key-lookup.ts";

/** A request to change one message. */
interface MessageChange {
  readonly action: "cancel" | "reschedule" | "retry";
  readonly target: CancelTarget;
  readonly delayMs?: number;
  readonly acceptsIncomplete?: boolean | undefined;
  readonly checkAccess?: QueueAccessCheck | undefined;
  /** Set for the root of a flow, which is cancelled even in flight if it is a parent. */
  readonly isRoot?: true;
}

/** One attempt of a call that changes a message. */
interface ChangeCall extends QueueCall {
  readonly change: MessageChange;
  /** The number of commands that the call has sent to each queue or partition, including its earlier attempts. */
  readonly sent: Map<QueueId, number>;
}

/** How often one call resolves an id. Each repeat means that the message has moved during the call. */
const LOOKUPS_MAX = 4;
/** No message has this sequence number, so a command with it can only return the outcome of an earlier one. */
const NO_MESSAGE = 0;

/** Serves the broker's calls that change one message. */
export class MessageChanges {
  readonly #calls: QueueCalls;

  constructor(calls: QueueCalls) {
    this.#calls = calls;
  }

  cancelMessage(
    context: CallContext,
    queue: string,
    target: CancelTarget,
    checkAccess?: QueueAccessCheck,
  ): Promise<ChangeOutcome> {
    return this.#change(context, queue, { action: "cancel", target, checkAccess });
  }

  /**
   * Cancels the root of a flow after `before` has run. If that returns a result, the root stays. `before` also runs for
   * a message that has ended, but not in the retry of a call that has succeeded, whose key may belong to a new flow.
   */
  cancelRoot<Result>(
    context: CallContext,
    queue: string,
    given: Pick<MessageChange, "checkAccess"> & { readonly target: FlowTarget },
    before: (call: QueueCall, id: Uint8Array, found?: Located) => Promise<Result | undefined>,
  ): Promise<ChangeOutcome | Result> {
    const { target } = given;
    const change = { action: "cancel", isRoot: true, ...given } as const;
    return this.#calls.onQueue(context, queue, async (location) => {
      const call = { context, queue, location, change, sent: new Map<QueueId, number>() };
      const id =
        "key" in target
          ? await findIdOfKey(this.#calls, call, target.key)
          : parseMessageId(target.messageId);
      const found = id && (await this.#find(call, id));
      const earlier = await this.#earlierResult(call);
      if (earlier !== undefined || id === undefined) return outcomeOf(call, earlier ?? "gone");
      if (found === "partial") throw partialSearchError();
      if (found !== undefined) await this.#check(call, found);
      return (await before(call, id, found)) ?? this.#changeById(call, id);
    });
  }

  rescheduleMessage(
    context: CallContext,
    queue: string,
    { target, delayMs, acceptsIncomplete }: Parameters<JobApi["rescheduleMessage"]>[2],
  ): Promise<ChangeOutcome> {
    return this.#change(context, queue, {
      action: "reschedule",
      target,
      delayMs,
      acceptsIncomplete,
    });
  }

  retryMessage(
    context: CallContext,
    queue: string,
    target: string | RetryTarget,
    checkAccess?: QueueAccessCheck,
  ): Promise<ChangeOutcome> {
    return this.#change(context, queue, {
      action: "retry",
      target: typeof target === "string" ? { messageId: target } : target,
      checkAccess,
    });
  }

  async #change(
    context: CallContext,
    queue: string,
    change: MessageChange,
  ): Promise<ChangeOutcome> {
    const { target, delayMs = 0 } = change;
    const problem = describeOutOfRange("delay_ms", delayMs, RELAXED_LIMITS.messageDelayMs);
    if (problem !== undefined) throw new KQueueyError("INVALID_ARGUMENT", problem);
    return this.#calls.onQueue(context, queue, (location) => {
      const call = { context, queue, location, change, sent: new Map<QueueId, number>() };
      if ("key" in target) return this.#changeByKey(call, target.key);
      return "slot" in target
        ? this.#changeBySlot(call, target.slot)
        : this.#changeById(call, parseMessageId(target.messageId));
    });
  }

  async #changeBySlot(call: ChangeCall, slot: string): Promise<ChangeOutcome> {
    const problem = describeInvalidSlot(slot) ?? whyUnsupported("slots", kindOf(call));
    if (problem !== undefined) throw new KQueueyError("INVALID_ARGUMENT", problem);
    const result = await this.#propose(call, call.location, slot).catch(
      ifAppliedToDeletedQueue<JobResult>("gone"),
    );
    return outcomeOf(call, result);
  }

  async #changeByKey(call: ChangeCall, key: string): Promise<ChangeOutcome> {
    const id = await findIdOfKey(this.#calls, call, key);
    if (id !== undefined) return this.#changeById(call, id);
    return outcomeOf(call, (await this.#earlierResult(call)) ?? "gone");
  }

  async #changeById(call: ChangeCall, id: Uint8Array): Promise<ChangeOutcome> {
    let found = await this.#find(call, id);
    // This follows the lookup, so that it also sees an earlier attempt that was applied during the lookup.
    const earlier = await this.#earlierResult(call);
    if (earlier !== undefined) return outcomeOf(call, earlier);
    for (let lookups = 1; found !== undefined; lookups++) {
      if (found === "partial") throw partialSearchError();
      const checked = await this.#check(call, found);
      if (typeof checked === "string") return checked;
      const { sequence, job, originQueue, originSequence } = found.message;
      const mayBeReplaced = (job?.slot ?? "") !== "";
      const origin = mayBeReplaced ? { queue: originQueue, sequence: originSequence } : undefined;
      const result = await this.#propose(call, found.where, sequence, {
        ...checked,
        origin,
        isParent: job?.children !== undefined,
      });
      if (result !== "gone") return outcomeOf(call, result);
      if (lookups === LOOKUPS_MAX) return "moving";
      found = await this.#find(call, id);
    }
    return "gone";
  }

  /** Finds a message that is in the queue, or that the queue has dead-lettered. */
  async #find(call: ChangeCall, id: Uint8Array): Promise<Located | "partial" | undefined> {
    const { context, queue, location } = call;
    const { target } = call.change;
    const checkSender = "checkSender" in target ? target.checkSender : undefined;
    if (target.sequence !== undefined) {
      const peeked = await findAtSequence(this.#calls, call, id, target.sequence);
      if (peeked !== undefined) {
        checkSender?.(senderOf(peeked.message));
        return { message: peeked.message.view, store: queue, where: peeked.where };
      }
    }
    let found = await findOwnMessage(this.#calls, call, id);
    if (found.response.message === undefined) {
      await this.#calls.confirmPartitions(context, queue, location);
      // The lookup reads one Raft group after the other, so it can miss a dead letter that is just returning.
      found = await findOwnMessage(this.#calls, call, id);
    }
    if (found.response.message === undefined)
      return found.isPartial === true ? "partial" : undefined;
    const message = found.response.message.view;
    checkSender?.(senderOf(found.response.message));
    return { message, store: found.store, where: found.where };
  }

  /**
   * Authorizes the queues that the lookup has discovered. Returns the outcome if the action does not apply, and
   * otherwise the destination of a retry if the message's row does not name it.
   */
  async #check(
    call: ChangeCall,
    found: Located,
  ): Promise<ChangeOutcome | Pick<Known, "destination">> {
    const { action, checkAccess } = call.change;
    const { message, store } = found;
    if (action === "reschedule")
      return message.sourceQueue === undefined && store === call.queue ? {} : "dead_letter";
    const needsOwner = action === "retry" || call.change.target.selection !== undefined;
    const owner = needsOwner ? await this.#ownerOf(call, found) : undefined;
    if (owner === "unselected") return "gone";
    if (store !== call.queue) checkAccess?.(store, "holder");
    if (!needsOwner) return {};
    if (owner === undefined) return message.state === "moving" ? "moving" : "not_dead_letter";
    if (action === "cancel") return {};
    if (owner === "deleted") throw sourceGoneError();
    checkAccess?.(
      owner.name,
      needsSendRight(recordedSourceOf(message)) ? "subscriber" : "destination",
    );
    if (owner.queueId === message.sourceQueue) return {};
    if (!supportsPlans(this.#calls))
      throw levelTooLow("retrying a single dead letter that has never been in its queue");
    return { destination: owner.queueId };
  }

  /** Returns the owner of a dead letter, `unselected` if it is outside the call's selection, or else undefined. */
  async #ownerOf(
    { context, queue, change }: ChangeCall,
    { message, store, where }: Located,
  ): Promise<Owner | "unselected" | undefined> {
    const { selection } = change.target;
    if (selection !== undefined) {
      const selected = await resolveSelection(this.#calls, context, queue, selection);
      const owner = store === queue ? selectedOwnerOf(selected, where, message) : undefined;
      if (owner !== undefined) return owner;
    }
    const [owner] = await findOwners(this.#calls, context, store, [message]);
    return owner !== undefined && selection !== undefined ? "unselected" : owner;
  }

  /** Returns the result of an earlier attempt of the call that found the message, and records what it has sent. */
  async #earlierResult(call: ChangeCall): Promise<JobResult | undefined> {
    if (!mayBeRetry(call.context)) return undefined;
    const deadLetters =
      call.change.action === "reschedule"
        ? undefined
        : await locateDeadLetterQueue(this.#calls, call);
    const holders = [call.location, deadLetters].flatMap((each) => (each ? holdersOf(each) : []));
    const results = holders.map(async (holder) => {
      while (await wasApplied(this.#calls, call.context, holder, this.#requestId(call, holder))) {
        const result = await this.#propose(call, holder, NO_MESSAGE);
        if (result !== "gone") return result;
      }
      return undefined;
    });
    return (await Promise.all(results)).find((result) => result !== undefined);
  }

  async #propose(
    call: ChangeCall,
    holder: Holder,
    message: number | string,
    { origin, destination, isParent = false }: Known = {},
  ): Promise<JobResult> {
    const { context, queue, change, sent } = call;
    const { group, queueId } = holder;
    const { action, delayMs } = change;
    const writer = new ByteWriter();
    encodeChangeMessage(writer, {
      requestId: this.#requestId(call, holder),
      queueId,
      action,
      message,
      origin,
      destination,
      delayMs,
      retainsFromDue: action === "reschedule" || undefined,
      includesRunning: change.target.includesRunning ?? (isParent ? change.isRoot : undefined),
      // The flag needs feature level 10, which a cluster with a parent has.
      acceptsIncomplete: (isParent && change.acceptsIncomplete) || undefined,
    });
    sent.set(queueId, (sent.get(queueId) ?? 0) + 1);
    const reply = await this.#calls.callMessages(context, group, {
      kind: "command",
      command: writer.view(),
      isFirstTry: isFirstTryAt(group, context),
      caller: context.signal,
    });
    if (reply.kind !== "outcome") throw unexpectedReply(reply);
    if (reply.outcome.kind === "rejected") throw rejectionError(reply.outcome.reason, queue);
    return asJobOutcome(reply.outcome).result;
  }

  /** Returns the request id of the call's next command for a queue or partition. */
  #requestId({ context, queue, change, sent }: ChangeCall, { queueId }: Holder): RequestId {
    const { action, target, delayMs } = change;
    const which =
      "slot" in target
        ? [target.slot]
        : ["key" in target ? target : target.messageId, queueId, sent.get(queueId) ?? 0];
    if (change.acceptsIncomplete === true) which.push("incomplete");
    const name = target.includesRunning ? "cancel running" : action;
    return this.#calls.ids.make(context, JSON.stringify([name, delayMs, ...which]), queue);
  }
}

/** A message that a lookup has found. */
export interface Located extends Pick<FoundMessage, "where"> {
  readonly message: InspectedMessage["view"];
  /** The queue that the call names, or its dead-letter queue. */
  readonly store: string;
}

/** What a lookup has learned about the message of a command. */
interface Known {
  /** Set if a later message of its slot may take its sequence number. */
  readonly origin?: { readonly queue: number; readonly sequence: number } | undefined;
  /** Set for the retry of a dead letter whose row does not name its owner. */
  readonly destination?: QueueId;
  readonly isParent?: boolean;
}

const OUTCOMES: Partial<Record<JobResult, ChangeOutcome>> = {
  cancelled: "cancelled",
  rescheduled: "rescheduled",
  retried: "retried",
  "in-flight": "in_flight",
  moving: "moving",
  gone: "gone",
  "not-dead-letter": "not_dead_letter",
};

function outcomeOf({ queue, change }: ChangeCall, result: JobResult): ChangeOutcome {
  const outcome = OUTCOMES[result];
  if (outcome !== undefined) return outcome;
  if (result === "source-gone") throw sourceGoneError();
  if (result === "slot-conflict") throw rejectionError(result, queue);
  if (result === "waits-for-children") {
    const text =
      "the message is waiting for its children: to run it without them, reschedule it and accept incomplete work";
    throw errorWithReason("children-incomplete", text);
  }
  if (result === "parent-closed") {
    const text =
      "the message is a parent whose flow is being cancelled, so it never runs: cancel it with its descendants again to finish the cancellation";
    throw new KQueueyError("INVALID_ARGUMENT", text);
  }
  if (result !== "too-late") throw unexpectedResult(result);
  // Only the repeat of a call from before a migration can have this result.
  const text = `a delay of ${change.delayMs} ms would end after the message's retention period in queue ${queue}: reschedule it in a new call`;
  throw new KQueueyError("INVALID_ARGUMENT", text);
}

function sourceGoneError(): KQueueyError {
  const text =
    "the queue from which this dead letter came was deleted or cannot take it back: redrive its dead-letter queue to another destination";
  return new KQueueyError("QUEUE_NOT_FOUND", text);
}
