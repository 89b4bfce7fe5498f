/** The public type of a client. It is separate from `JobClient`, which programs implement in their test doubles. */
import type { CallOptions } from "./call-options.ts";
import type { JobClient } from "./client-types.ts";
import type { InputOf, StandardSchema } from "./standard-schema.ts";
import type {
  CreateTopicOptions,
  ListSubscriptionsOptions,
  ListTopicsOptions,
  SubscriptionPage,
  Topic,
  TopicDescription,
  TopicPage,
  UpdateTopicOptions,
} from "./topic-types.ts";

/** What {@link createClient} returns: a {@link JobClient} that also has the methods for topics. */
export interface TopicClient extends JobClient {
  /** Returns a handle whose `publish({ data })` rejects data that does not match a Standard Schema. */
  topic<S extends StandardSchema>(
    name: string,
    options: { readonly schema: S },
  ): Topic<InputOf<S>, never>;
  /**
   * Returns a handle for the named topic without checking that the topic exists. Topics and queues have separate names.
   * The type argument in `topic<Order>("orders")` applies to messages and filters, and is not checked at run time.
   */
  topic<Data = unknown>(name: string): Topic<Data>;
  /**
   * Creates a topic, which is needed only to set attributes or to publish before the first subscription. Resolves to
   * `created: false` if the topic exists, and rejects with `TOPIC_EXISTS` if a given attribute or tag differs.
   */
  createTopic(name: string, options?: CreateTopicOptions): Promise<{ readonly created: boolean }>;
  /** Returns the topic's configuration, and its subscriptions with their backlogs and counts. */
  describeTopic(name: string, options?: CallOptions): Promise<TopicDescription>;
  /** Returns one page of topics. */
  listTopics(options?: ListTopicsOptions): Promise<TopicPage>;
  /** Changes the given attributes and tags of a topic and keeps the others. */
  updateTopic(name: string, options: UpdateTopicOptions): Promise<void>;
  /** Deletes the topic and its subscriptions. The messages that were already published are still delivered. */
  deleteTopic(name: string, options?: CallOptions): Promise<void>;
  /** Returns one page of the subscriptions of a topic, of a queue or of the whole cluster. */
  listSubscriptions(options?: ListSubscriptionsOptions): Promise<SubscriptionPage>;
}
