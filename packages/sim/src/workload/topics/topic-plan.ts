/** The plan of the topic workload, as plain data. Rates are probabilities in 10,000. */
import { managedNameOf } from "../managed-queues.ts";
import type { BatchKeyRates } from "../plan.ts";

/** The names of the topic workload's queues start with this, so that the checkers of other workloads skip them. */
export const SUBSCRIBER_PREFIX = "sub-";
/** The size limit of a small queue. */
export const SMALL_MESSAGE_BYTES_MAX = 1_024;
/** The string attribute of a topic that replaces its backlog limits. */
export const LIMITS_ATTRIBUTE = "kqueuey.backlogLimits";

/** The changes that the workload makes to topics and subscriptions while messages are published. */
export const TOPIC_CHANGES = [
  "filter",
  "subscription",
  "dead-letter-queue",
  "recreate-topic",
  "partition-topic",
  "discard",
] as const;
/** The changes that it makes to the subscribed queues. */
export const QUEUE_CHANGES = ["policy", "recreate-queue", "partition-queue", "purge"] as const;
/** One of `TOPIC_CHANGES`. */
export type TopicChange = (typeof TOPIC_CHANGES)[number];
/** One of `QUEUE_CHANGES`. */
export type QueueChange = (typeof QUEUE_CHANGES)[number];

/** A queue that subscribes to the topics, and may also get the dead letters of other subscriptions. */
export interface SubscriberPlan {
  readonly name: string;
  /** A FIFO queue needs FIFO topics. */
  readonly isFifo: boolean;
  /** The maximum length, or 0. */
  readonly maxMessages: number;
  readonly delayMs: number;
  /** Whether the queue's size limit is below the size of large messages. */
  readonly isSmall: boolean;
  /** A position in the list of active groups, which wraps around. Position 0 is group 0. */
  readonly group: number;
  /** The longest pause of the queue's consumer between two receives. */
  readonly pauseMs: number;
  /** Whether the queue has a managed dead-letter queue. The default is false. */
  readonly hasManagedQueue?: boolean;
}

/** A topic. */
export interface TopicPlan {
  readonly name: string;
  /** A position in the list of active data groups, starting at 1, which wraps around. */
  readonly group: number;
}

/** The topics, their subscribers and the behaviour of their clients. */
export interface TopicsPlan {
  readonly topics: readonly TopicPlan[];
  readonly isFifo: boolean;
  readonly subscribers: readonly SubscriberPlan[];
  /** The number of copies at which a full lane overflows, and at which any other lane throttles publishes. */
  readonly limits: { readonly full: number; readonly backlog: number };
  readonly publishers: number;
  /** The longest pause of a publisher between two publishes. */
  readonly pauseMs: number;
  readonly batchMax: number;
  /** A change that is listed several times is more frequent. Partitions need a plan with partitioned queues. */
  readonly topicChanges: readonly TopicChange[];
  readonly queueChanges: readonly QueueChange[];
  /** The longest pause between two changes of each list. */
  readonly changePauseMs: number;
  readonly rates: TopicRates;
  /** If absent, no publish has a batch key. */
  readonly batchKeys?: BatchKeyRates;
}

/** The probabilities of the clients' optional behaviours. */
export interface TopicRates {
  /** A subscription has a filter. */
  readonly filter: number;
  /** A subscription has a dead-letter queue. */
  readonly deadLetter: number;
  /** A message exceeds the size limit of small queues. */
  readonly large: number;
  /** A message of a FIFO topic has the deduplication id of the previous one, in the same or another message group. */
  readonly reusedId: number;
  /** An attempt is filtered with the subscriptions that its publisher saw last, as an edge would do. */
  readonly cached: number;
  /** A consumer publishes a message with its acknowledgement. */
  readonly followUp: number;
  readonly hangUp: number;
  readonly repeat: number;
  /** A publish to a standard topic has a deduplication key, which half of the time is not new. The default is 0. */
  readonly keyed?: number;
  /** A message for a standard topic has a delay, a priority or a time to live. Each default is 0. */
  readonly delayed?: number;
  readonly priority?: number;
  readonly ttl?: number;
  /** A message has a cost, once the cluster has feature level 11. The default is 0. */
  readonly cost?: number;
  /** A subscription is made through the native API, and so keeps its copies from feature level 10. The default is 0. */
  readonly native?: number;
}

/** Returns the plans of the subscribed queues, followed by those of their managed queues. */
export function queuesOf({ subscribers }: TopicsPlan): readonly SubscriberPlan[] {
  const owners = subscribers.filter(({ hasManagedQueue }) => hasManagedQueue);
  return subscribers.concat(
    owners.map((owner) => ({ ...owner, name: managedNameOf(owner.name), maxMessages: 0 })),
  );
}
