/**
 * Implements `complete`, which acknowledges one delivery, stores its result and sends follow-up messages. The command
 * goes to the queue or partition that issued the receipt, and that Raft group may know nothing about the targets. The
 * broker therefore validates every follow-up message first.
 */

import { ByteWriter } from "@kqueuey/base";
import { JOB_LIMITS, KQueueyError, RELAXED_LIMITS } from "@kqueuey/contract";
import type {
  JobMessage,
  JobOutcome,
  LeaseReference,
  QueueAttributes,
  QueueId,
  RequestId,
} from "@kqueuey/queue";
import { encodeComplete, messageId, requestIdAtPartition, storedTopicName } from "@kqueuey/queue";
import type { CallContext } from "../broker.ts";
import { asJobOutcome, unexpectedResult, wasApplied } from "../calls/command-outcomes.ts";
import { queueNotFound, rejectionError } from "../calls/engine-call.ts";
import type { Holder } from "../calls/holders.ts";
import type { QueueCall } from "../calls/message-finder.ts";
import type { QueueCalls } from "../calls/queue-calls.ts";
import { hasDrained, holderOf, wasRemovedAfterDraining } from "../calls/receipt-holders.ts";
import { invalidReceipt } from "../calls/receipts.ts";
import {
  contentOfMessages,
  contentOfValues,
  deduplicationRequestId,
} from "../calls/request-ids.ts";
import type {
  Completed,
  Completion,
  CompletionEntry,
  CompletionResult,
  FollowUpMessage,
} from "../job-api.ts";
import { withRetentionFromDue } from "../messages/due-retention.ts";
import { toJobMessage, validateSingleMessage } from "../messages/embedded-messages.ts";
import { hasLongDelay, sizeWithAttributes } from "../messages/message-limits.ts";
import {
  type AddressDeps,
  addressOf,
  topicFieldsOf,
  validatePublished,
} from "../publish/published-message.ts";
import { NO_LEASE } from "../send/duplicates.ts";
import type { SenderDeps } from "../send/sender.ts";
import { TopicCatalogue } from "../topics/topic-catalogue.ts";
import { toFailedCompletion } from "./failed-completions.ts";

/** The queue or topic of a follow-up message. */
interface Target {
  readonly target: QueueId;
  readonly isFifo: boolean;
}

type FollowUp = JobMessage & Target;

/** The fields of a `complete` command. */
interface Command {
  readonly holder: Holder;
  readonly requestId: RequestId;
  readonly lease: LeaseReference;
  readonly result: Uint8Array;
  readonly messages: readonly FollowUp[];
}

const NO_BYTES: Uint8Array = new Uint8Array(0);
const GONE: Completed = { outcome: "gone", messageIds: [] };

/** Serves the broker's `complete` call. */
export class Completions {
  readonly #calls: QueueCalls;
  readonly #deps: SenderDeps & AddressDeps;

  constructor(calls: QueueCalls, deps: SenderDeps & AddressDeps) {
    this.#calls = calls;
    this.#deps = deps;
  }

  completeBatch(
    context: CallContext,
    queue: string,
    entries: readonly CompletionEntry[],
  ): Promise<readonly CompletionResult[]> {
    return Promise.all(
      entries.map(({ requestId, ...completion }) =>
        this.complete(
          requestId === undefined ? context : { ...context, requestId },
          queue,
          completion,
        ).catch(toFailedCompletion),
      ),
    );
  }

  async complete(context: CallContext, queue: string, completion: Completion): Promise<Completed> {
    checkSizes(completion);
    const { receiptHandle, result = NO_BYTES, messages } = completion;
    const lease = this.#calls.secret.get().receipts.read(receiptHandle);
    return this.#calls.onQueue(context, queue, async (location) => {
      const call = { context, queue, location };
      const holder = lease && holderOf(location, lease.queueId);
      if (lease === undefined || holder === undefined) {
        await this.#calls.confirmLocation(context, queue, location);
        const issuer = lease && { id: lease.queueId, signal: context.signal };
        if (issuer && (await hasDrained(this.#calls.directory, location, issuer))) return GONE;
        throw invalidReceipt(receiptHandle);
      }
      const id = this.#calls.ids.make(context, `complete ${receiptHandle}`, queue, (crc) => {
        const content = contentOfMessages(
          messages.map((each) => each.message),
          crc,
        );
        return contentOfValues(
          messages.map((each) => (each.isTopic ? storedTopicName(each.queue) : each.queue)),
          crc,
          crc(result, content),
        );
      });
      const requestId = requestIdAtPartition(id, location.queueId, holder.queueId);
      const command = { holder, requestId, lease, result };
      const followUps = await this.#prepare(call, messages).catch(async (error: unknown) => {
        // A repeated call must get its original outcome, even if a target has changed or was deleted since.
        if (await wasApplied(this.#calls, context, holder, requestId)) return undefined;
        throw error;
      });
      if (followUps === undefined)
        return this.#propose(call, { ...command, lease: NO_LEASE, messages: [] });
      return this.#propose(call, { messages: followUps, ...command });
    });
  }

  /** Validates the follow-up messages and converts them for the command. */
  async #prepare(call: QueueCall, given: readonly FollowUpMessage[]): Promise<readonly FollowUp[]> {
    const messages = given.map((each) => ({
      ...each,
      message: withRetentionFromDue(each.message),
    }));
    const targets = new Map<string, Promise<Target>>();
    const topics = new Map<string, Promise<Target>>();
    const sentAtMs = this.#calls.host.wallMs();
    return Promise.all(
      messages.map(async ({ queue, isTopic, message }) => {
        if (isTopic === true) {
          const error = validatePublished(message, queue.endsWith(".fifo"));
          if (error !== undefined) throw error;
          const found = topics.get(queue) ?? this.#findTopic(call.context, queue);
          topics.set(queue, found);
          // The subscriptions are matched later, so any copy may get an envelope.
          const topic = topicFieldsOf(message, addressOf(this.#deps, queue), sentAtMs, true);
          return {
            topic,
            ...addressed(toJobMessage(message, sentAtMs, call.context.principal), await found),
          };
        }
        const target = targets.get(queue) ?? this.#checkTarget(call, queue, messages);
        targets.set(queue, target);
        return addressed(toJobMessage(message, sentAtMs, call.context.principal), await target);
      }),
    );
  }

  async #findTopic(context: CallContext, name: string): Promise<Target> {
    const { entry, definition } = await new TopicCatalogue(this.#calls).find(context, name);
    return { target: entry.queueId, isFifo: definition.attributes.fifo !== undefined };
  }

  /** Looks up one target, and validates the messages for it. */
  async #checkTarget(
    call: QueueCall,
    queue: string,
    all: readonly FollowUpMessage[],
  ): Promise<Target> {
    const { directory } = this.#calls;
    const { signal } = call.context;
    // A message for a queue that was deleted would be dropped, so a stale replica must not resolve the name.
    const location =
      queue === call.queue ? call.location : await directory.findAtLeader(queue, signal);
    const messages = all.flatMap((each) =>
      each.queue === queue && !each.isTopic ? [each.message] : [],
    );
    const errorOf = (attributes: QueueAttributes): KQueueyError | undefined =>
      messages.map((message) => validateSingleMessage(message, attributes)).find(Boolean);
    let attributes = directory.localAttributes(location);
    if (
      attributes === undefined ||
      messages.some(hasLongDelay) ||
      errorOf(attributes) !== undefined
    ) {
      attributes = (await directory.definitionAtLeader(location, signal))?.attributes;
      if (attributes === undefined) throw queueNotFound(queue);
      const error = errorOf(attributes);
      if (error !== undefined) throw error;
    }
    return { target: location.queueId, isFifo: attributes.fifo !== undefined };
  }

  async #propose(
    { context, queue, location }: QueueCall,
    { holder, ...fields }: Command,
  ): Promise<Completed> {
    const writer = new ByteWriter();
    encodeComplete(writer, { queueId: holder.queueId, ...fields }, this.#deps.crc32);
    const outcome = await this.#calls.propose(
      context,
      { group: holder.group, queue },
      writer.view(),
    );
    if (outcome.kind !== "rejected") return this.#completed(asJobOutcome(outcome));
    const { reason } = outcome;
    const partition = { id: holder.queueId, signal: context.signal };
    if (
      reason === "queue-not-found" &&
      (await wasRemovedAfterDraining(this.#calls.directory, location, partition))
    )
      return GONE;
    if (reason === "queue-full") {
      const text =
        "the queue of a follow-up message has reached its maximum number of messages, so the delivery was not acknowledged: try again once workers have caught up, or raise the maximum";
      throw new KQueueyError("QUEUE_FULL", text);
    }
    if (reason !== "limit-reached") throw rejectionError(reason, queue);
    const text = `the delivery was not acknowledged, because too many follow-up messages of queue ${queue} are waiting for other Raft groups, or a target has too many slots or message groups: try again later`;
    throw new KQueueyError("LIMIT_REACHED", text);
  }

  #completed({ result, messages }: JobOutcome): Completed {
    if (result === "gone" || result === "stale") return { outcome: result, messageIds: [] };
    if (result !== "completed") throw unexpectedResult(result);
    const { bytes: secret } = this.#calls.secret.get();
    const messageIds = messages.map(({ queueId, sequence }) =>
      messageId(secret, queueId, sequence),
    );
    return { outcome: "effective", messageIds };
  }
}

/** The key of a message for a standard queue or topic is the request id with which a send would store it. */
function addressed(message: JobMessage, to: Target): FollowUp {
  const { deduplicationId, groupId } = message;
  if (to.isFifo || deduplicationId === undefined) return { ...to, ...message };
  const deduplicationKey = deduplicationRequestId(to.target, deduplicationId).hash;
  const groupKey = groupId === undefined ? undefined : message.groupKey;
  return { ...to, ...message, deduplicationKey, groupKey };
}

function checkSizes({ result = NO_BYTES, messages }: Completion): void {
  const bytes = messages.reduce((sum, { message }) => sum + sizeWithAttributes(message), 0);
  const sizes = [
    ["the result", result.length, "bytes", JOB_LIMITS.resultBytes.max],
    ["the call", messages.length, "follow-up messages", JOB_LIMITS.followUpMessages.max],
    ["the call", bytes, "bytes of follow-up messages", RELAXED_LIMITS.batchBytes.max],
  ] as const;
  for (const [subject, size, unit, max] of sizes) {
    if (size > max)
      throw new KQueueyError(
        "INVALID_ARGUMENT",
        `${subject} has ${size} ${unit}; the maximum is ${max}`,
      );
  }
}
