/**
 * Implements publish, in the node or in an edge. It filters the messages with its own view of the topic, and the
 * command carries the version of that view. If the topic's Raft group knows a later version, it rejects the command,
 * and the publisher refreshes its view and filters again. See docs/internals/topics.md.
 */

import { assert, must, toHex } from "@kqueuey/base";
import {
  describeOutOfRange,
  errorWithReason,
  failWholeBatch,
  isBatchKey,
  KQueueyError,
  RELAXED_LIMITS,
} from "@kqueuey/contract";
import type { RejectionReason } from "@kqueuey/queue";
import { messageId, PUBLISH_COPIES_MAX, sequenceNumberOf, storedTopicName } from "@kqueuey/queue";
import { METADATA_GROUP, type SentMessage } from "@kqueuey/replica";
import type { CallContext, SendResult } from "../broker.ts";
import {
  callEngine,
  rejectionError,
  throwAsPartial,
  unexpectedReply,
} from "../calls/engine-call.ts";
import type { MessageCalls } from "../calls/queue-calls.ts";
import { contentOfMessages, contentOfValues, isFirstTryAt } from "../calls/request-ids.ts";
import { sizeWithAttributes } from "../messages/message-limits.ts";
import type { PublishApi, PublishedMessage, PublishOptions } from "../publish-api.ts";
import { batchChanged, batchRequestId, withBatchKey } from "../send/batch-keys.ts";
import { markRepeats } from "../send/duplicates.ts";
import { type SentReply, storedByCall } from "../send/stored-messages.ts";
import { KeyedPublisher } from "./keyed-publisher.ts";
import { type Batch, encodePart, type PartDeps } from "./publish-part.ts";
import {
  type AddressDeps,
  addressOf,
  findMissingKey,
  validatePublished,
} from "./published-message.ts";
import { validateSnsSize } from "./sns-size-limit.ts";
import { isSameVersion, type TopicRoute, type TopicSource } from "./topic-source.ts";

/** The checksum, clocks and settings that `Publisher` uses. */
export interface PublisherDeps extends PartDeps, AddressDeps {}

/** How often one part is filtered. Each repeat means that the topic has changed during the call. */
const ATTEMPTS_MAX = 100;
/** The rejections that a later view of the topic can avoid. */
const OUTDATED: readonly RejectionReason[] = [
  "not-as-expected",
  "queue-not-found",
  "queue-deleted",
  "moved",
];

/** Serves the broker's publish call. */
export class Publisher implements PublishApi {
  readonly #calls: MessageCalls;
  readonly #topics: TopicSource;
  readonly #deps: PublisherDeps;
  readonly #keyed: KeyedPublisher;

  constructor(calls: MessageCalls, topics: TopicSource, deps: PublisherDeps) {
    this.#calls = calls;
    this.#topics = topics;
    this.#deps = deps;
    this.#keyed = new KeyedPublisher({
      calls,
      topics,
      encoding: deps,
      resultOf: (sent) => resultOf(sent, calls.secret.get().bytes, false),
      publishAll: (context, topic, batch) => this.#publishAll(context, topic, batch),
      publishOne: (context, topic, batch) => this.#publishPart(context, topic, batch, 0),
    });
  }

  async publish(
    context: CallContext,
    topic: string,
    given: readonly PublishedMessage[],
    { address = addressOf(this.#deps, topic), isAllOrNothing, snsBytes }: PublishOptions = {},
  ): Promise<readonly SendResult[]> {
    const { bytes: secret } = this.#calls.secret.get();
    const isFifo = topic.endsWith(".fifo");
    const errors = given.map((message) => validatePublished(message, isFifo));
    const messages = given.filter((_, at) => errors[at] === undefined);
    const batchKey = isBatchKey(context.requestId) ? context.requestId : undefined;
    if (batchKey !== undefined && messages.length < given.length) return failWholeBatch(errors);
    const refusal =
      (isFifo || isAllOrNothing ? errors.find(Boolean) : undefined) ?? validateSize(messages);
    if (refusal !== undefined) throw refusal;
    const hash = this.#idOf(context, topic, messages);
    const batch = {
      id: toHex(hash),
      batchKey,
      messages,
      address,
      snsBytes,
      sender: context.principal,
      signal: context.signal,
      matchCounts: new Map<PublishedMessage, number>(),
    };
    const isKeyed =
      !isFifo && messages.some(({ deduplicationId }) => deduplicationId !== undefined);
    const store = async (): Promise<readonly SendResult[]> =>
      isKeyed
        ? this.#keyed.publish(context, topic, batch, hash)
        : (await this.#publishAll(context, topic, batch)).map((sent) =>
            resultOf(sent, secret, isFifo),
          );
    const published = await (batchKey === undefined
      ? store()
      : withBatchKey(context, this.#calls.host.wallMs(), store));
    let next = 0;
    const results = errors.map((error): SendResult => {
      if (error !== undefined) return { ok: false, error };
      const matched = batch.matchCounts.get(must(messages[next], "a valid message"));
      const result = must(published[next++], "a result for each message");
      return result.ok ? { matched, ...result } : result;
    });
    return isFifo ? markRepeats(results) : results;
  }

  /** The id covers neither the version nor the matches, so that a retry is recognised after the topic has changed. */
  #idOf(context: CallContext, topic: string, messages: readonly PublishedMessage[]): Uint8Array {
    const id = this.#calls.ids.make(context, "publish", topic, (crc) => {
      const content = contentOfMessages(messages, crc);
      const subjects = messages.map(({ subject }) => subject);
      return subjects.some(Boolean) ? contentOfValues(subjects, crc, content) : content;
    });
    assert(id.kind === "hash", "the broker gives every publish a hashed request id");
    return id.hash;
  }

  async #publishAll(
    context: CallContext,
    topic: string,
    batch: Batch,
  ): Promise<readonly SentMessage[]> {
    const published: SentMessage[] = [];
    while (published.length < batch.messages.length) {
      const part = this.#publishPart(context, topic, batch, published.length);
      const stored = storedByCall(
        await (published.length === 0 ? part : part.catch(throwAsPartial)),
      );
      for (let at = 0; at < stored.count; at++) published.push(stored.at(at));
      const missing = batch.messages.length - published.length;
      const isChanged = topic.endsWith(".fifo") ? missing !== 0 : missing < 0;
      if (batch.batchKey !== undefined && isChanged) throw batchChanged();
    }
    return published;
  }

  async #publishPart(
    context: CallContext,
    topic: string,
    batch: Batch,
    from: number,
  ): Promise<SentReply> {
    let route =
      this.#topics.local(topic) ?? (await this.#topics.refresh(context, topic, undefined));
    for (let attempts = 0; attempts < ATTEMPTS_MAX; attempts++) {
      const invalid =
        validateSnsSize(batch.snsBytes, route.snsBytesMax) ?? findMissingKey(batch.messages, route);
      if (invalid === undefined) {
        const command = await encodePart(this.#deps, batch, route, from);
        if (command === undefined) throw await this.#tooManyCopies(context, topic);
        const result = await this.#propose(context, route, command);
        if (typeof result !== "string") return result;
        if (!OUTDATED.includes(result)) throw publishRejection(result, topic);
      }
      const known = route;
      route = await this.#topics.refresh(context, topic, known);
      if (!isSameVersion(route, known)) continue;
      if (invalid !== undefined) throw invalid;
      break;
    }
    throw new KQueueyError("UNAVAILABLE", `topic ${topic} is being changed: try again`);
  }

  /** BATCH_TOO_LARGE promises that nothing was stored, but an earlier attempt may have had fewer subscriptions. */
  async #tooManyCopies(context: CallContext, topic: string): Promise<KQueueyError> {
    const { signal: caller, requestId = "" } = context;
    const find = { kind: "find", name: storedTopicName(topic), caller } as const;
    const reply = await callEngine(this.#calls.engine, METADATA_GROUP, find);
    if (reply.kind !== "found") return unexpectedReply(reply);
    const { entry } = reply;
    if (
      entry &&
      (await this.#calls.isRetry(context, entry, batchRequestId(entry.queueId, requestId), true))
    )
      return batchChanged();
    const text = `a batch with a batch key can have at most ${PUBLISH_COPIES_MAX} copies in the FIFO topic ${topic}: publish fewer messages at a time`;
    return new KQueueyError("BATCH_TOO_LARGE", text);
  }

  async #propose(
    context: CallContext,
    { group }: TopicRoute,
    command: Uint8Array,
  ): Promise<SentReply | RejectionReason> {
    const { signal: caller, isRetry } = context;
    const isFirstTry = isFirstTryAt(group, context);
    const request = { kind: "command", command, isFirstTry, isRetry, caller } as const;
    const reply = await this.#calls.callMessages(context, group, request);
    if (reply.kind === "sentEach") return reply;
    if (reply.kind !== "outcome") throw unexpectedReply(reply);
    const { outcome, wasResent } = reply;
    if (outcome.kind === "sent") return wasResent === true ? { wasResent, ...outcome } : outcome;
    if (outcome.kind === "rejected") return outcome.reason;
    throw unexpectedReply(reply);
  }
}

function validateSize(messages: readonly PublishedMessage[]): KQueueyError | undefined {
  const { batchEntries, batchBytes } = RELAXED_LIMITS;
  const bytes = messages.reduce((sum, message) => sum + sizeWithAttributes(message), 0);
  const problem =
    describeOutOfRange("the number of messages", messages.length || 1, batchEntries) ??
    describeOutOfRange("the size of the messages", bytes || 1, batchBytes);
  return problem === undefined ? undefined : new KQueueyError("INVALID_ARGUMENT", problem);
}

function resultOf(sent: SentMessage, secret: Uint8Array, isFifo: boolean): SendResult {
  const { original = sent } = sent;
  const id = messageId(secret, original.queueId, original.sequence);
  const result = { ok: true, messageId: id, sequence: sent.sequence } as const;
  const numbered = isFifo ? { sequenceNumber: sequenceNumberOf(sent.sequence), ...result } : result;
  return sent.isDuplicate ? { duplicate: true, ...numbered } : numbered;
}

function publishRejection(reason: RejectionReason, topic: string): KQueueyError {
  if (reason === "queue-full") {
    const text = `the backlog of a subscription of topic ${topic} is full: publish again once its queue has caught up, or discard the backlog`;
    return errorWithReason("backlog-full", text);
  }
  if (reason !== "limit-reached") return rejectionError(reason, topic);
  const text = `topic ${topic} has too many message groups or deduplication ids: try again later, or add partitions`;
  return new KQueueyError("LIMIT_REACHED", text);
}
