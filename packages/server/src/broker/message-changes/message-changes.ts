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
import {
  encodeChangeMessage,
  type JobResult,
  type MessageView,
  type QueueId,
  type RequestId,
} from "@kqueuey/queue";
import type { CallContext } from "../call-context.ts";
import {
  asJobOutcome,
  mayBeRetry,
  unexpectedResult,
  wasApplied,
} from "../calls/command-outcomes.ts";
import { ifAppliedToDeletedQueue, rejectionError, unexpectedReply } from "../calls/engine-call.ts";
import { type Holder, holdersOf } from "../calls/holders.ts";
import {
  type FoundMessage,
  findAtSequence,
  findMessage,
  locateDeadLetterQueue,
  parseMessageId,
  partialSearchError,
  type QueueCall,
} from "../calls/message-finder.ts";
import type { QueueCalls } from "../calls/queue-calls.ts";
import { isFirstTryAt } from "../calls/request-ids.ts";
import type { CancelTarget, ChangeOutcome, JobApi, QueueAccessCheck } from "../job-api.ts";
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
    messageId: string,
    checkAccess?: QueueAccessCheck,
  ): Promise<ChangeOutcome> {
    return this.#change(context, queue, {
      action: "retry",
      target: { messageId },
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
      const refusal = await this.#check(call, found);
      if (refusal !== undefined) return refusal;
      const { sequence, job, originQueue, originSequence } = found.message;
      const mayBeReplaced = (job?.slot ?? "") !== "";
      const origin = mayBeReplaced ? { queue: originQueue, sequence: originSequence } : undefined;
      const result = await this.#propose(call, found.where, sequence, {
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
        return { message: peeked.message.view, deadLetterQueue: undefined, where: peeked.where };
      }
    }
    let found = await findMessage(this.#calls, call, id);
    if (found.response.message === undefined) {
      await this.#calls.confirmPartitions(context, queue, location);
      // The lookup reads one Raft group after the other, so it can miss a dead letter that is just returning.
      found = await findMessage(this.#calls, call, id);
    }
    if (found.response.message === undefined)
      return found.isPartial === true ? "partial" : undefined;
    const message = found.response.message.view;
    checkSender?.(senderOf(found.response.message));
    const { deadLetterQueue } = found.response.why;
    const isForeign = deadLetterQueue !== undefined && message.sourceQueue !== location.queueId;
    return isForeign ? undefined : { message, deadLetterQueue, where: found.where };
  }

  /** Authorizes the queues that the lookup has discovered. Returns the outcome if the action does not apply. */
  async #check(
    call: ChangeCall,
    { message, deadLetterQueue }: Located,
  ): Promise<ChangeOutcome | undefined> {
    const { action, checkAccess } = call.change;
    const source = message.sourceQueue;
    if (action === "reschedule") return source === undefined ? undefined : "dead_letter";
    const { directory } = this.#calls;
    const { signal } = call.context;
    if (deadLetterQueue !== undefined) {
      const holder = await directory.locate(deadLetterQueue, signal);
      if (holder === undefined) return "gone";
      checkAccess?.(holder.name, "holder");
    }
    if (action === "cancel") return undefined;
    if (source === undefined) return message.state === "moving" ? "moving" : "not_dead_letter";
    const destination = await directory.locate(source, signal);
    if (destination === undefined) throw sourceGoneError();
    checkAccess?.(destination.name, "destination");
    return undefined;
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
    { origin, isParent = false }: Known = {},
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
      delayMs,
      retainsFromDue: action === "reschedule" || undefined,
      includesRunning: change.target.includesRunning,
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
interface Located extends Pick<FoundMessage, "where"> {
  readonly message: Omit<MessageView, "entry" | "offset">;
  /** Set if the message is in the dead-letter queue of the queue that the call names. */
  readonly deadLetterQueue: QueueId | undefined;
}

/** What a lookup has learned about the message of a command. */
interface Known {
  /** Set if a later message of its slot may take its sequence number. */
  readonly origin?: { readonly queue: number; readonly sequence: number } | undefined;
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
