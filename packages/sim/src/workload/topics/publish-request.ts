/**
 * Publishes as the broker of a real node does. An attempt is filtered with the subscriptions that its node knows. If
 * the topic's group rejects their version, the node catches up and filters again under the same request id.
 */
import {
  type BodyRecord,
  encodePublish,
  type RequestId,
  type TopicEntry,
  withCopyOptions,
} from "@kqueuey/queue";
import type { EngineReply, EngineRequest } from "@kqueuey/replica";
import { GROUP } from "../../cluster/cluster.ts";
import { matchesFilter } from "../../cluster/topic-ports.ts";
import { crc32 } from "../../digests.ts";
import type { NewMessage } from "../../history/event.ts";
import { commandOf, keyOf, type Request, recordOf } from "../commands.ts";
import { callKeyed } from "../keyed-call.ts";
import type { NamedRequestId } from "../request-ids.ts";
import type { callRouted } from "../routed-call.ts";

/** A message for a topic, which is padded to `bytes`. */
export interface TopicMessage extends NewMessage {
  readonly bytes: number;
}

/** The subscriptions that one publisher has seen. */
export interface TopicCache {
  /** The topic as the publisher saw it last. */
  topic: TopicEntry;
  /** Decides whether an attempt starts with `topic`, instead of its node's catalogue. */
  isUsed(): boolean;
}

const ENVELOPE_OVERHEAD_BYTES = 100;
/** An attempt fails after this many stale versions, and its caller tries another node. */
const ROUNDS_MAX = 3;
const STILL_STALE: EngineReply = {
  kind: "failed",
  code: "UNAVAILABLE",
  message: "the node's subscriptions are out of date",
};

/** Builds a publish to the cached topic. It never continues in a later topic of the same name. */
export function publishRequest(
  cache: TopicCache,
  messages: readonly TopicMessage[],
  id: NamedRequestId,
): Request {
  const first = cache.topic;
  const { name, queueId, group } = first.entry;
  const perform: typeof callRouted = (engine, attempt, done) => {
    let cancel: () => void;
    let isCancelled = false;
    const lookUp = (): TopicEntry => {
      cache.topic = engine.replica(GROUP)?.machine.subscriptions.topic(first.name) ?? cache.topic;
      return cache.topic.entry.queueId === queueId ? cache.topic : first;
    };
    const isDeleted = (): boolean =>
      engine.replica(GROUP)?.machine.subscriptions.topicById(queueId)?.isDeleted === true;
    const propose = (topic: TopicEntry, round: number): void => {
      const request = publishCommand(topic, messages, id.id);
      const isFirstTry = attempt.isFirstTry && round === 1;
      cancel = callKeyed(engine, { ...attempt, request, isFirstTry }, (reply, from) => {
        if (isCancelled || !isStale(reply) || isDeleted()) done(reply, from);
        else if (round === ROUNDS_MAX) done(STILL_STALE, from);
        else {
          engine.call(GROUP, { kind: "catchUp" }, () => {
            if (!isCancelled) propose(lookUp(), round + 1);
          });
        }
      });
    };
    propose(cache.isUsed() ? first : lookUp(), 1);
    return () => {
      isCancelled = true;
      cancel();
    };
  };
  return {
    operation: { kind: "send", queue: name, messages },
    request: publishCommand(first, messages, id.id),
    requestKey: id.key,
    routedTo: queueId,
    group,
    perform,
  };
}

/** Filters the messages with the topic's subscriptions, and encodes the command. */
export function publishCommand(
  { entry, version, definition, subscriptions }: TopicEntry,
  messages: readonly TopicMessage[],
  requestId: RequestId,
): EngineRequest {
  const isFifo = definition.attributes.fifo !== undefined;
  const command = {
    requestId,
    queueId: entry.queueId,
    isFifo,
    version,
    messages: messages.map((message) => ({
      record: withCopyOptions(topicRecordOf(message), message),
      matches: subscriptions.filter(({ filter }) => matchesFilter(filter, message.body)),
      ...keysOf(message, isFifo),
    })),
  };
  return commandOf((writer) => encodePublish(writer, command, crc32));
}

/** Builds the body record of a message whose copies may have an envelope. */
export function topicRecordOf(message: TopicMessage): BodyRecord {
  const { bytes, group: groupId, deduplicationId } = message;
  const envelopeBytes = bytes + ENVELOPE_OVERHEAD_BYTES;
  const topic = { arn: "arn", subject: "", baseUrl: "sim:", envelopeBytes };
  return { topic, groupId, deduplicationId, ...recordOf(message) };
}

/** Hashes the message group and the deduplication id of a message. A standard topic has its key in the request id. */
export function keysOf(
  { group, deduplicationId }: TopicMessage,
  isFifo: boolean,
): {
  readonly groupKey?: Uint8Array;
  readonly deduplicationKey?: Uint8Array;
} {
  return {
    ...(group !== undefined && { groupKey: keyOf(group) }),
    ...(isFifo && deduplicationId !== undefined && { deduplicationKey: keyOf(deduplicationId) }),
  };
}

function isStale(reply: EngineReply): boolean {
  if (reply.kind !== "outcome" || reply.outcome.kind !== "rejected") return false;
  return reply.outcome.reason === "not-as-expected";
}
