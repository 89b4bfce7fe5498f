/**
 * The native API's TopicService apart from `Publish`, on the generated protobuf messages. Both transports share it.
 * The broker validates the settings of topics and subscriptions.
 */
import {
  compileFilter,
  FilterError,
  type FilterScope,
  isFifoQueueName,
  KQueueyError,
  type SubscribeRequest,
  TOPIC_PAGE_SIZE,
  type TopicAttributes,
  type TopicService,
} from "@kqueuey/contract";
import type { Broker } from "../../broker/broker.ts";
import { checkSubscriptionTarget } from "../../broker/dead-letters/dead-letter-sources.ts";
import type { SubscribeOptions, SubscriptionPage, TopicChanges } from "../../broker/topic-api.ts";
import type { Caller } from "./caller.ts";
import { checkQueueName, checkRange, topicContextFor } from "./caller.ts";
import type { Handlers } from "./handler-types.ts";
import { describeQueue } from "./queue-management.ts";
import { checkTags } from "./tag-validation.ts";
import { toSubscription, toTopicSummary } from "./topic-conversion.ts";

/** The handlers of TopicService. */
export const TOPIC_HANDLERS: Handlers<keyof typeof TopicService.method> = {
  async createTopic(broker, caller, { topic, attributes, tags, requestId }) {
    const context = topicContextFor(caller, topic, requestId);
    checkTags(tags);
    return broker.createTopic(context, topic, { tags, ...fromAttributes(attributes) });
  },
  async describeTopic(broker, caller, { topic, omitCounts }) {
    const context = topicContextFor(caller, topic, "");
    const found = await broker.describeTopic(context, topic, { withStats: !omitCounts });
    return { topic: toTopicSummary(found), subscriptions: found.subscriptions.map(toSubscription) };
  },
  async listTopics(broker, caller, { prefix, after, limit, omitCounts, manageable }) {
    const size = pageSizeOf(limit);
    const options = { prefix, after, limit: size + 1, withStats: !omitCounts, manageable };
    const found = await broker.listTopics(caller, options);
    const nextAfter = found.length > size ? found[size - 1]?.name : undefined;
    return { topics: found.slice(0, size).map(toTopicSummary), nextAfter };
  },
  async updateTopic(broker, caller, { topic, attributes, tags, removeTags, requestId }) {
    const context = topicContextFor(caller, topic, requestId);
    checkTags(tags);
    const removed = Object.fromEntries(removeTags.map((name) => [name, undefined]));
    const changes = { tags: { ...removed, ...tags }, ...fromAttributes(attributes) };
    await broker.setTopicAttributes(context, topic, changes);
    return {};
  },
  async deleteTopic(broker, caller, { topic, requestId }) {
    await broker.deleteTopic(topicContextFor(caller, topic, requestId), topic);
    return {};
  },
  subscribe,
  async unsubscribe(broker, caller, { topic, queue, requestId }) {
    const context = topicContextFor(caller, topic, requestId);
    checkQueueName(queue);
    return { changed: await broker.unsubscribe(context, topic, { queue }) };
  },
  async listSubscriptions(broker, caller, { topic, queue, after, limit }) {
    const size = pageSizeOf(limit);
    const page = { after: parseCursor(after), limit: size + 1 };
    const found = await findSubscriptions(broker, caller, { topic, queue }, page);
    const last = found.length > size ? found[size - 1] : undefined;
    const nextAfter = last && `${last.topic}/${last.queue}`;
    return { subscriptions: found.slice(0, size).map(toSubscription), nextAfter };
  },
  async discardBacklog(broker, caller, { topic, queue, requestId }) {
    const context = topicContextFor(caller, topic, requestId);
    checkQueueName(queue);
    const { discarded } = await broker.discardBacklog(context, topic, { queue });
    return { discarded: BigInt(discarded) };
  },
};

/** Unlike in SNS, the queues must exist, so that a misspelt name loses no messages, and the topic need not exist. */
async function subscribe(
  broker: Broker,
  caller: Caller,
  request: SubscribeRequest,
): Promise<{ outcome: string }> {
  const { topic, queue, deadLetterQueue } = request;
  const context = topicContextFor(caller, topic, request.requestId);
  const options = fromSubscribeRequest(request);
  for (const name of deadLetterQueue === "" ? [queue] : [queue, deadLetterQueue]) {
    await describeQueue(broker, caller, { queue: name, omitCounts: true }).catch(
      (error: unknown) => {
        // The guard of `subscribe` refuses such a queue, unless its policy admits the topic.
        if (!KQueueyError.is(error) || error.code !== "ACCESS_DENIED") throw error;
      },
    );
  }
  const { created, changed } = await broker
    .subscribe(context, topic, options)
    .catch(async (error: unknown) => {
      if (!KQueueyError.is(error) || error.code !== "TOPIC_NOT_FOUND") throw error;
      // The request id belongs to the subscription. Creating a topic is idempotent without one.
      await broker.createTopic(caller, topic, {});
      return broker.subscribe(context, topic, options);
    });
  if (created) return { outcome: "created" };
  return { outcome: changed ? "updated" : "unchanged" };
}

/** Validates the settings before a topic is created for them, so that an invalid call leaves nothing behind. */
function fromSubscribeRequest(request: SubscribeRequest): SubscribeOptions {
  const { topic, queue, filter, deadLetterQueue } = request;
  const filterScope = oneOf("filter_scope", request.filterScope || "body", ["body", "attributes"]);
  if (filter !== "") checkFilter(filter, filterScope);
  if (isFifoQueueName(queue) && !isFifoQueueName(topic)) {
    const text = `the FIFO queue ${queue} can subscribe only to a FIFO topic, such as ${topic}.fifo`;
    throw new KQueueyError("INVALID_ARGUMENT", text);
  }
  if (deadLetterQueue !== "" && isFifoQueueName(deadLetterQueue) !== isFifoQueueName(queue)) {
    const text = `${queue} and the dead-letter queue ${deadLetterQueue} must both be FIFO queues or both be standard queues`;
    throw new KQueueyError("INVALID_ARGUMENT", text);
  }
  checkSubscriptionTarget(queue, deadLetterQueue);
  const isRaw = !request.envelope;
  return { queue, filter, filterScope, deadLetterQueue, isRaw, ifDifferent: "update" };
}

function checkFilter(filter: string, scope: FilterScope): void {
  try {
    compileFilter(filter, scope);
  } catch (error) {
    if (!(error instanceof FilterError)) throw error;
    const details = { attribute: "filter" };
    throw new KQueueyError("INVALID_ARGUMENT", `the filter is invalid: ${error.message}`, {
      details,
    });
  }
}

async function findSubscriptions(
  broker: Broker,
  caller: Caller,
  { topic, queue }: { readonly topic: string; readonly queue: string },
  page: SubscriptionPage,
): ReturnType<Broker["listSubscriptions"]> {
  if (queue !== "") checkQueueName(queue);
  if (topic === "") return broker.listSubscriptions(caller, { queue: queue || undefined, ...page });
  const context = topicContextFor(caller, topic, "");
  if (queue === "") return broker.listTopicSubscriptions(context, topic, page);
  try {
    return [await broker.describeSubscription(context, topic, { queue })];
  } catch (error) {
    if (KQueueyError.is(error) && error.code === "SUBSCRIPTION_NOT_FOUND") return [];
    throw error;
  }
}

function parseCursor(after: string): SubscriptionPage["after"] {
  if (after === "") return undefined;
  const [topic = "", queue] = after.split("/", 2);
  if (queue !== undefined) return { topic, queue };
  throw new KQueueyError("INVALID_ARGUMENT", "after must be the next_after of the previous page");
}

function pageSizeOf(limit: number): number {
  if (limit === 0) return TOPIC_PAGE_SIZE.max;
  checkRange("limit", limit, TOPIC_PAGE_SIZE);
  return limit;
}

function fromAttributes(attributes: TopicAttributes | undefined): TopicChanges {
  const { partitions, contentBasedDeduplication, deduplicationScope: scope } = attributes ?? {};
  const deduplicationScope =
    scope === undefined ? scope : oneOf("deduplication_scope", scope, ["topic", "messageGroup"]);
  return { partitions, contentBasedDeduplication, deduplicationScope };
}

function oneOf<const Value extends string>(
  name: string,
  given: string,
  values: readonly Value[],
): Value {
  const value = values.find((each) => each === given);
  if (value !== undefined) return value;
  const text = `${name} is ${JSON.stringify(given.slice(0, 80))}; it must be ${values.join(" or ")}`;
  throw new KQueueyError("INVALID_ARGUMENT", text);
}
