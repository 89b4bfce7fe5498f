/** Public types for topics and their subscriptions. */
import type { CallOptions } from "./call-options.ts";
import type { Filter } from "./filter-types.ts";
import type { FanInOptions, NewMessage, RawMessage } from "./new-message.ts";
import type { SendBatchOptions, SendBatchResult, Sent } from "./types.ts";
import type { Uninferred } from "./uninferred.ts";

/** A message without the options that have a meaning only in a single queue. */
export type Publishable<Message> = Message extends string | Uint8Array
  ? Message
  : Omit<Message, "slot" | "maxDelayMs" | "keepResultMs" | keyof FanInOptions>;

/**
 * A handle for one topic. A topic stores one copy of each published message in every subscribed queue whose filter
 * matches. Creating a handle sends no request.
 *
 * @typeParam Data - The type of `data` in published messages.
 * @typeParam Raw - The messages that may be published without `data`. With a schema, there are none.
 */
export interface TopicHandle<Data = unknown, Raw = RawMessage<Data>> {
  /** The name of the topic. */
  readonly name: string;
  /**
   * Publishes one message. When it resolves, every matching queue has its copy, except that a full or unavailable queue
   * gets it later. Concurrent calls are batched automatically. Rejects with `TOPIC_NOT_FOUND` if the topic has been
   * neither created nor subscribed to.
   */
  publish(message: Publishable<NewMessage<Data, Raw>>, options?: CallOptions): Promise<Sent>;
  /** Publishes many messages in as many batches as needed, like {@link QueueHandle.sendBatch}. */
  publishBatch(
    messages:
      | Iterable<Publishable<NewMessage<Data, Raw>>>
      | AsyncIterable<Publishable<NewMessage<Data, Raw>>>,
    options?: SendBatchOptions,
  ): Promise<SendBatchResult>;
  /** Subscribes a queue with a filter on the message attributes, which the data type does not describe. */
  subscribe(
    queue: string | { readonly name: string },
    options: SubscribeOptions & { readonly filterScope: "attributes" },
  ): Promise<{ readonly outcome: "created" | "updated" | "unchanged" }>;
  /**
   * Subscribes a queue, given by its handle or its name, and creates the topic if it is missing. If the queue is
   * already subscribed, the options replace its settings, so every process may make this call at startup. Rejects
   * with `QUEUE_NOT_FOUND` if the queue does not exist. `subscribe<unknown>` accepts a filter on any properties.
   */
  subscribe<Filtered = Data>(
    queue: string | { readonly name: string },
    options?: SubscribeOptions<Uninferred<Filtered>>,
  ): Promise<{ readonly outcome: "created" | "updated" | "unchanged" }>;
  /**
   * Ends a subscription. The messages that were already published are still delivered. Resolves to `changed: false` if
   * the queue was not subscribed.
   */
  unsubscribe(
    queue: string | { readonly name: string },
    options?: CallOptions,
  ): Promise<{ readonly changed: boolean }>;
  /** Deletes the copies that wait for a full or unavailable queue, and returns their number. */
  discardBacklog(
    queue: string | { readonly name: string },
    options?: CallOptions,
  ): Promise<{ readonly discarded: number }>;
}

/** Options of {@link TopicHandle.subscribe}. */
export interface SubscribeOptions<Data = unknown> extends CallOptions {
  /** Selects the messages that the queue receives. It may also be given as JSON text. Default: all messages. */
  readonly filter?: Filter<Data> | string | undefined;
  /** Whether the filter is applied to the message's JSON body or to its attributes. Default: `"body"`. */
  readonly filterScope?: "body" | "attributes" | undefined;
  /**
   * The queue for the copies that cannot be delivered, for example because the subscribed queue stays full. By default
   * they become dead letters of the subscribed queue, or else wait. A message whose handler fails always goes to the
   * subscribed queue's own dead-letter queue.
   */
  readonly deadLetterQueue?: string | { readonly name: string } | undefined;
  /** Wraps each message in the JSON envelope of Amazon SNS, for consumers that expect it. Default: `false`. */
  readonly envelope?: boolean | undefined;
}

/** The subscription of a queue to a topic. {@link SubscribeOptions} describes the settings. */
export interface Subscription {
  readonly topic: string;
  readonly queue: string;
  /** The filter as JSON text, or `undefined` if the queue receives all messages. */
  readonly filter: string | undefined;
  readonly filterScope: "body" | "attributes";
  readonly deadLetterQueue: string | undefined;
  readonly envelope: boolean;
}

/** A subscription with its current state. */
export interface SubscriptionDescription extends Subscription {
  /** `"ok"`, or the reason why the queue takes no copies at the moment. */
  readonly state: "ok" | "missing" | "forbidden" | "full" | "unavailable";
  /** Whether the subscription has ended, and is described only until its backlog has been delivered. */
  readonly isDraining: boolean;
  /** Whether a copy that no queue can take waits in the backlog. A subscription of the SNS API drops it instead. */
  readonly keepsCopies?: boolean;
  /** It is `undefined` while the topic is unavailable. */
  readonly counts: SubscriptionCounts | undefined;
}

/** The backlog of a subscription, and what has happened to its messages since it was created. */
export interface SubscriptionCounts {
  /** The number of copies that wait for the queue or for the dead-letter queue. */
  readonly backlog: number;
  readonly backlogBytes: number;
  /** How long the oldest copy in the backlog has waited. */
  readonly oldestAgeMs: number;
  /** The number of copies that the queue has stored. */
  readonly delivered: number;
  /** The average over about the last ten seconds. */
  readonly deliveredPerSecond: number;
  /** The number of messages that did not match the filter. */
  readonly filtered: number;
  /** The number of copies that went to the subscription's dead-letter queue. */
  readonly deadLettered: number;
  /** The number of copies that reached neither the queue nor the dead-letter queue. */
  readonly dropped: number;
  /** When the last copy was dropped, as a Unix timestamp in milliseconds. */
  readonly lastDroppedAtMs: number | undefined;
}

/** The configuration of a topic. A topic whose name ends with `.fifo` is a FIFO topic. */
export interface TopicAttributes {
  /**
   * The number of partitions, from 1 to 64, which can be changed while the topic is in use. A FIFO topic with
   * partitions needs the deduplication scope `messageGroup`. Default: 1.
   */
  readonly partitions?: number | undefined;
  /** FIFO topics only: whether a message without a `key` uses the SHA-256 hash of its body as one. Default: `false`. */
  readonly contentBasedDeduplication?: boolean | undefined;
  /** FIFO topics only: whether a `key` applies to the whole topic or to one message group. Default: `"topic"`. */
  readonly deduplicationScope?: "topic" | "messageGroup" | undefined;
}

/** Options of {@link ClusterClient.createTopic}. */
export interface CreateTopicOptions extends CallOptions {
  /** The topic's configuration. Omitted attributes take their defaults. */
  readonly attributes?: TopicAttributes | undefined;
  /** Labels for the topic, as names and values. */
  readonly tags?: Readonly<Record<string, string>> | undefined;
}

/** Options of {@link ClusterClient.updateTopic}. Omitted attributes and tags keep their values. */
export interface UpdateTopicOptions extends CallOptions {
  readonly attributes?: TopicAttributes | undefined;
  /** The tags to set. `null` removes a tag. */
  readonly tags?: Readonly<Record<string, string | null>> | undefined;
}

/** The configuration and the totals of a topic. */
export interface TopicSummary {
  readonly name: string;
  readonly attributes: TopicAttributes & { readonly partitions: number };
  readonly tags: Readonly<Record<string, string>>;
  /** When the topic was created, as a Unix timestamp in milliseconds. */
  readonly createdAtMs: number;
  readonly subscriptionCount: number;
  /** Whether the partitions from before a change of their number still exist. */
  readonly isRepartitioning: boolean;
  /** It is `undefined` while the topic or one of its partitions is unavailable. */
  readonly counts: TopicCounts | undefined;
  /** The names of the attributes that only the SNS API can read, such as `Policy`. Absent if there are none. */
  readonly awsAttributes?: readonly string[];
}

/** The totals of a topic's subscriptions. */
export interface TopicCounts extends Omit<SubscriptionCounts, "backlogBytes" | "filtered"> {
  /** The number of messages that have been published since the topic was created. */
  readonly published: number;
  /** The average over about the last ten seconds. */
  readonly publishedPerSecond: number;
}

/** A topic with its subscriptions, from {@link ClusterClient.describeTopic}. */
export interface TopicDescription extends TopicSummary {
  readonly subscriptions: readonly SubscriptionDescription[];
}

/** Options of {@link ClusterClient.listTopics}. */
export interface ListTopicsOptions extends CallOptions {
  /** Lists only the topics that the access key manages. */
  readonly manageable?: boolean | undefined;
  /** Lists only the topics whose names start with this prefix. */
  readonly prefix?: string | undefined;
  /** The `nextAfter` of the previous page. */
  readonly after?: string | undefined;
  /** The page size, from 1 to 100. Default: 100. */
  readonly limit?: number | undefined;
}

/** One page of topics, in the byte order of their names. */
export interface TopicPage {
  readonly topics: readonly TopicSummary[];
  /** The value of `after` for the next page, or `undefined` on the last page. */
  readonly nextAfter: string | undefined;
}

/** Options of {@link ClusterClient.listSubscriptions}. */
export interface ListSubscriptionsOptions extends Omit<ListTopicsOptions, "prefix" | "manageable"> {
  /** Lists only the subscriptions of this topic. */
  readonly topic?: string | undefined;
  /** Lists only the subscriptions of this queue. */
  readonly queue?: string | undefined;
}

/** One page of subscriptions. */
export interface SubscriptionPage {
  readonly subscriptions: readonly Subscription[];
  /** The value of `after` for the next page, or `undefined` on the last page. */
  readonly nextAfter: string | undefined;
}
