/** Converts the generated protobuf messages that describe topics and subscriptions to the client's public types. */
import { create } from "@bufbuild/protobuf";
import {
  type SubscriptionCounts as CountsMessage,
  type DescribeTopicResponse,
  isFifoQueueName,
  type Subscription as SubscriptionMessage,
  type TopicSummary as SummaryMessage,
  type TopicCounts as TopicCountsMessage,
  TopicSummarySchema,
} from "@kqueuey/contract";
import type {
  Subscription,
  SubscriptionCounts,
  TopicDescription,
  TopicSummary,
} from "../api/topic-types.ts";

const STATES = ["ok", "missing", "forbidden", "full"] as const;

/** Converts a topic with its subscriptions. A state that only a newer node knows counts as `unavailable`. */
export function topicDescriptionOf(response: DescribeTopicResponse): TopicDescription {
  return {
    ...topicSummaryOf(response.topic ?? create(TopicSummarySchema)),
    subscriptions: response.subscriptions.map((each) => ({
      ...subscriptionOf(each),
      state: STATES.find((state) => state === each.state) ?? "unavailable",
      isDraining: each.isDraining,
      keepsCopies: each.keepsCopies,
      counts: each.counts && countsOf(each.counts),
    })),
  };
}

/** Converts a topic without its subscriptions. */
export function topicSummaryOf(topic: SummaryMessage): TopicSummary {
  const { name, attributes, tags, subscriptionCount, isRepartitioning, counts } = topic;
  const isPerGroup = attributes?.deduplicationScope === "messageGroup";
  return {
    name,
    attributes: {
      partitions: attributes?.partitions ?? 1,
      ...(isFifoQueueName(name) && {
        contentBasedDeduplication: attributes?.contentBasedDeduplication ?? false,
        deduplicationScope: isPerGroup ? "messageGroup" : "topic",
      }),
    },
    tags,
    ...(topic.awsAttributes.length > 0 && { awsAttributes: topic.awsAttributes }),
    createdAtMs: Number(topic.createdAtMs),
    subscriptionCount,
    isRepartitioning,
    counts: counts && {
      published: Number(counts.published),
      publishedPerSecond: counts.publishedPerSecond,
      ...copyCountsOf(counts),
    },
  };
}

/** Converts the settings of a subscription. */
export function subscriptionOf(subscription: SubscriptionMessage): Subscription {
  const { topic, queue, filter, deadLetterQueue, envelope } = subscription;
  const filterScope = subscription.filterScope === "attributes" ? "attributes" : "body";
  return { topic, queue, filter, filterScope, deadLetterQueue, envelope };
}

function countsOf(counts: CountsMessage): SubscriptionCounts {
  const { backlogBytes, filtered } = counts;
  return {
    ...copyCountsOf(counts),
    backlogBytes: Number(backlogBytes),
    filtered: Number(filtered),
  };
}

function copyCountsOf(counts: CountsMessage | TopicCountsMessage) {
  const { lastDroppedAtMs } = counts;
  return {
    backlog: Number(counts.backlog),
    oldestAgeMs: Number(counts.oldestAgeMs),
    delivered: Number(counts.delivered),
    deliveredPerSecond: counts.deliveredPerSecond,
    deadLettered: Number(counts.deadLettered),
    dropped: Number(counts.dropped),
    lastDroppedAtMs: lastDroppedAtMs === undefined ? undefined : Number(lastDroppedAtMs),
  };
}
