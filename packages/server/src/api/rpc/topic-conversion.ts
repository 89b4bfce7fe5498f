/** Converts the broker's descriptions of topics and subscriptions to the generated protobuf messages. */
import type { MessageInitShape } from "@bufbuild/protobuf";
import type { SubscriptionSchema, TopicSummarySchema } from "@kqueuey/contract";
import type { CopyStats, SubscriptionDescription, TopicSummary } from "../../broker/topic-api.ts";
import { awsAttributeNames } from "./aws-attributes.ts";

/** Converts a topic without its subscriptions. */
export function toTopicSummary(topic: TopicSummary): MessageInitShape<typeof TopicSummarySchema> {
  const { name, attributes, tags, subscriptionCount, isRepartitioning, stats } = topic;
  return {
    name,
    attributes: { partitions: attributes.partitions, ...attributes.fifo },
    tags,
    awsAttributes: awsAttributeNames(topic.extra),
    createdAtMs: toUint64(topic.createdAtMs),
    subscriptionCount,
    isRepartitioning,
    counts: stats && {
      published: toUint64(stats.published),
      publishedPerSecond: stats.publishedPerSecond,
      ...toCopyCounts(stats),
    },
  };
}

/** Converts a subscription, with its state and counts if it has statistics. */
export function toSubscription(
  subscription: SubscriptionDescription,
): MessageInitShape<typeof SubscriptionSchema> {
  const { topic, queue, filter, filterScope, deadLetterQueue, isDraining, stats } = subscription;
  return {
    topic,
    queue,
    filter,
    filterScope,
    deadLetterQueue,
    envelope: !subscription.isRaw,
    state: stats?.target,
    isDraining,
    keepsCopies: subscription.keepsCopies,
    counts: stats && {
      backlogBytes: toUint64(stats.backlog.bytes),
      filtered: toUint64(stats.filtered),
      ...toCopyCounts(stats),
    },
  };
}

function toCopyCounts(stats: CopyStats) {
  return {
    backlog: toUint64(stats.backlog.count),
    oldestAgeMs: toUint64(stats.backlog.oldestAgeMs),
    delivered: toUint64(stats.delivered),
    deadLettered: toUint64(stats.deadLettered),
    dropped: toUint64(stats.dropped),
    lastDroppedAtMs: stats.lastDropAtMs === undefined ? undefined : toUint64(stats.lastDropAtMs),
    deliveredPerSecond: stats.deliveredPerSecond,
  };
}

function toUint64(value: number): bigint {
  return BigInt(Math.round(value));
}
