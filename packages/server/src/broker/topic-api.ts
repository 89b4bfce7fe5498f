/**
 * The broker's operations that manage topics and subscriptions. Topics have their own namespace, so `topic` never names
 * a queue. A change returns once every later publish is certain to follow it.
 */
import type { SubscriptionSettings } from "@kqueuey/queue";
import type { CallContext } from "./call-context.ts";

type Texts = Readonly<Record<string, string>>;

/** The attributes of a topic. A topic is a FIFO topic exactly if its name ends with `.fifo`. */
export interface TopicAttributes {
  /** Undefined for a standard topic. */
  readonly fifo:
    | {
        readonly deduplicationScope: "topic" | "messageGroup";
        readonly contentBasedDeduplication: boolean;
      }
    | undefined;
  /** 1 to 64. A FIFO topic can have several only with the deduplication scope `messageGroup`. */
  readonly partitions: number;
}

/** The settings of a new topic, or the changes to an existing one. An omitted setting keeps its value or default. */
export interface TopicChanges {
  readonly partitions?: number | undefined;
  /** FIFO topics only. It can be changed from `topic`, the default, to `messageGroup`, but not back. */
  readonly deduplicationScope?: "topic" | "messageGroup" | undefined;
  /** FIFO topics only. */
  readonly contentBasedDeduplication?: boolean | undefined;
  /** Attributes that an API merely stores, such as `Policy` and `DisplayName`. An empty text removes one. */
  readonly extra?: Texts | undefined;
  /** An undefined value removes that tag. */
  readonly tags?: Readonly<Record<string, string | undefined>> | undefined;
}

/** The copies that wait in a topic. */
export interface CopyBacklog {
  readonly count: number;
  readonly bytes: number;
  /** 0 if no copy waits. */
  readonly oldestAgeMs: number;
}

/** What has become of the copies of a subscription or a topic, since it was created. */
export interface CopyStats {
  /** It includes the copies that wait for a dead-letter queue. */
  readonly backlog: CopyBacklog;
  readonly delivered: number;
  readonly deadLettered: number;
  /** It includes the copies that an operator has discarded. */
  readonly dropped: number;
  /** Wall clock, ms. Undefined if no copy was dropped. */
  readonly lastDropAtMs: number | undefined;
  /** The average over about the last ten seconds. */
  readonly deliveredPerSecond: number;
}

/** The statistics of a topic. They include the subscriptions that have been removed. */
export interface TopicStats extends CopyStats {
  readonly published: number;
  readonly publishedPerSecond: number;
}

/** The statistics of a subscription. */
export interface SubscriptionStats extends CopyStats {
  /** The published messages that did not match the filter. */
  readonly filtered: number;
  /** Whether the subscribed queue takes copies now. */
  readonly target: "ok" | "missing" | "forbidden" | "full" | "unavailable";
}

/** One subscription of a queue to a topic. */
export interface SubscriptionDescription {
  /** A positive integer below 2^48, which is unique in the cluster and never reused. */
  readonly id: number;
  readonly topic: string;
  /** The queue need not exist. */
  readonly queue: string;
  /** The filter policy as JSON text, exactly as it was given. */
  readonly filter: string | undefined;
  readonly filterScope: "attributes" | "body";
  /** True if the queue gets the bare message, and false if it gets the SNS envelope. */
  readonly isRaw: boolean;
  readonly deadLetterQueue: string | undefined;
  /** True if a copy that no queue can take waits in the backlog, and false if it is dropped. */
  readonly keepsCopies: boolean;
  readonly extra: Texts;
  /** The principal that created the subscription, or took it over from a key without rights on the queue. */
  readonly createdBy: string;
  /** Wall clock, ms. */
  readonly createdAtMs: number;
  /** True if the subscription was removed and still delivers its backlog. Only statistics list such subscriptions. */
  readonly isDraining: boolean;
  /** Present if the topic's description has statistics. */
  readonly stats?: SubscriptionStats;
}

/** A topic without its subscriptions. */
export interface TopicSummary {
  readonly name: string;
  readonly attributes: TopicAttributes;
  readonly extra: Texts;
  readonly tags: Texts;
  /** Wall clock, ms. */
  readonly createdAtMs: number;
  readonly modifiedAtMs: number;
  /** Draining subscriptions do not count. */
  readonly subscriptionCount: number;
  /** True while the partitions of an earlier generation still exist. */
  readonly isRepartitioning: boolean;
  /** Absent unless the caller asked for statistics and every partition of the topic has responded. */
  readonly stats?: TopicStats;
}

/** A topic with its subscriptions, which are sorted by the names of their queues. */
export interface TopicDescription extends TopicSummary {
  readonly subscriptions: readonly SubscriptionDescription[];
}

/** What the description of a queue says about topics. */
export interface SubscribedTopics {
  readonly subscriptions: number;
  /** The copies that have been published and have not reached the queue yet. */
  readonly waiting: { readonly count: number; readonly oldestAgeMs: number };
}

/** Selects one subscription of a topic. */
export type SubscriptionSelector = { readonly queue: string } | { readonly id: number };

/** The settings of a new subscription, or changes to one. An omitted setting keeps its value or default. */
export interface SubscriptionChanges {
  /** JSON text. An empty text removes the filter. */
  readonly filter?: string | undefined;
  /** Defaults to `attributes`. */
  readonly filterScope?: "attributes" | "body" | undefined;
  readonly isRaw?: boolean | undefined;
  /** An empty text removes the dead-letter queue. */
  readonly deadLetterQueue?: string | undefined;
  /** Attributes that an API merely stores. An empty text removes one. */
  readonly extra?: Texts | undefined;
}

/** The caller's rights. The guard sets them on every call, and without them the caller may do everything. */
export interface SubscriberRights {
  /** True if the caller has a queue quota, and may therefore use only a share of the limits of the cluster. */
  readonly hasQuota?: boolean;
  /** Whether the caller has `send` or `manage` on a queue. The answer is stored when the caller names that queue. */
  maySendTo(queue: string): boolean;
  /** Whether the policy of a queue allows the topic to send to it. */
  policyAllowsCopies?(queue: string): boolean;
  /**
   * Throws unless the caller may change the subscription to `after`. Without `after`, the call removes the subscription
   * or its backlog. A call that changes nothing does not ask.
   */
  checkChange(before: SubscriptionSettings, after?: SubscriptionSettings): void;
}

/** Selects a subscription that is to be changed. */
export type SubscriptionTarget = SubscriptionSelector & { readonly rights?: SubscriberRights };

/** The option of `changeSubscription` that only a starting node uses. */
export interface SubscriptionRenewal {
  /** Makes a subscription from before feature level 10 keep its copies, if the cluster has reached that level. */
  readonly renews?: true;
}

/** The options of `subscribe`. Only a new subscription takes `extra`, and an existing one keeps its own. */
export interface SubscribeOptions extends SubscriptionChanges {
  readonly queue: string;
  /**
   * Says what happens if the queue is already subscribed and a given setting differs. With `update`, as in the native
   * API, the subscription is changed, and a new one is raw by default. With `fail`, as in SNS, the call fails with
   * SUBSCRIPTION_EXISTS, and a new subscription has the envelope by default.
   */
  readonly ifDifferent: "update" | "fail";
  /** True for SNS, whose new subscriptions drop undeliverable copies. Otherwise the subscription keeps them. */
  readonly dropsCopies?: boolean;
  readonly rights?: SubscriberRights;
}

/** A page of subscriptions, which are sorted by topic and then by queue. */
export interface SubscriptionPage {
  readonly after?: { readonly topic: string; readonly queue: string } | undefined;
  readonly limit: number;
}

/**
 * The management of topics. An operation on a missing topic or subscription fails with TOPIC_NOT_FOUND or
 * SUBSCRIPTION_NOT_FOUND. LIMIT_REACHED has the detail `limit`: `topics`, `subscriptions`, `filters` or `tags`. An
 * invalid or differing setting is named by the detail `attribute`.
 */
export interface TopicApi {
  /**
   * Creates a topic. If it exists, the call writes nothing, and fails with TOPIC_EXISTS if a given setting differs.
   * With `mustExist`, it fails with TOPIC_NOT_FOUND instead of creating the topic.
   */
  createTopic(
    context: CallContext,
    topic: string,
    options: TopicChanges & { readonly mustExist?: boolean },
  ): Promise<{ readonly created: boolean }>;
  describeTopic(
    context: CallContext,
    topic: string,
    options: { readonly withStats: boolean },
  ): Promise<TopicDescription>;
  /** Returns at most `limit` topics in the order of their names, starting after `after`. */
  listTopics(
    context: CallContext,
    options: {
      readonly prefix: string;
      readonly after: string;
      readonly limit: number;
      /** Makes the guard leave out the topics that the caller does not manage. */
      readonly manageable?: boolean;
      readonly withStats: boolean;
      /** Set by the guard. */
      readonly isVisible?: (topic: string) => boolean;
    },
  ): Promise<readonly TopicSummary[]>;
  setTopicAttributes(context: CallContext, topic: string, changes: TopicChanges): Promise<void>;
  /** Compare-and-set for one `extra` attribute, where "" means unset. Returns false if its value is not `from`. */
  replaceTopicText(
    context: CallContext,
    topic: string,
    change: { readonly name: string; readonly from: string; readonly to: string },
  ): Promise<boolean>;
  /** Deletes a topic and its subscriptions. The name is free at once, and waiting copies are still delivered. */
  deleteTopic(context: CallContext, topic: string): Promise<void>;
  /** Subscribes a queue. `changed` is false for a repeat that changes nothing, which also writes nothing. */
  subscribe(
    context: CallContext,
    topic: string,
    options: SubscribeOptions,
  ): Promise<{
    readonly subscription: SubscriptionDescription;
    readonly created: boolean;
    readonly changed: boolean;
  }>;
  describeSubscription(
    context: CallContext,
    topic: string,
    selector: SubscriptionSelector,
  ): Promise<SubscriptionDescription>;
  changeSubscription(
    context: CallContext,
    topic: string,
    options: SubscriptionTarget & SubscriptionChanges & SubscriptionRenewal,
  ): Promise<void>;
  /** Removes a subscription. Its waiting copies are still delivered. Returns false if there was no subscription. */
  unsubscribe(context: CallContext, topic: string, target: SubscriptionTarget): Promise<boolean>;
  listTopicSubscriptions(
    context: CallContext,
    topic: string,
    page: SubscriptionPage,
  ): Promise<readonly SubscriptionDescription[]>;
  /** Lists the subscriptions of all topics, or those of one queue. */
  listSubscriptions(
    context: CallContext,
    options: SubscriptionPage & {
      readonly queue?: string | undefined;
      /** Set by the guard. */
      readonly isVisible?: (topic: string) => boolean;
    },
  ): Promise<readonly SubscriptionDescription[]>;
  /** Drops the waiting copies of a subscription, even if it or its topic has been removed. */
  discardBacklog(
    context: CallContext,
    topic: string,
    target: SubscriptionTarget,
  ): Promise<{ readonly discarded: number }>;
}
