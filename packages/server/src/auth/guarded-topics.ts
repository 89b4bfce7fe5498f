/** Guards the calls on one topic that need more checks than their rows in the operation table state. */
import { KQueueyError } from "@kqueuey/contract";
import { storedTopicName, subscriptionUuid } from "@kqueuey/queue";
import type { Broker, CallContext } from "../broker/broker.ts";
import type {
  SubscribeOptions,
  SubscriberRights,
  SubscriptionDescription,
  SubscriptionSelector,
  TopicApi,
} from "../broker/topic-api.ts";
import type { Authorizer } from "./authorizer.ts";
import type { GuardCall } from "./call-guard.ts";
import { CallSerializer } from "./limits/call-serializer.ts";
import { checkPartitionQuota, checkQueueQuota } from "./limits/queue-quota.ts";
import { topicTextBytes } from "./limits/sent-bytes.ts";
import { authorizeTarget } from "./move-authorization.ts";
import { type SubscriptionCall, subscriberRights } from "./subscriber-rights.ts";

/** Returns the topic calls of `broker` that have checks of their own. */
export function guardTopicCalls(
  broker: Broker,
  authorizer: Authorizer,
  guarded: GuardCall,
): Partial<TopicApi> {
  const guard = new TopicGuard(broker, authorizer);
  const onSubscription = { checksLesserRights: true, partOf: auditedNameOf } as const;
  const unsubscribe: TopicApi["unsubscribe"] = async (context, topic, target) => {
    const rights = await guard.admitRemoval(context, "unsubscribe", topic, target);
    return broker.unsubscribe(context, topic, { ...target, rights });
  };
  const discard: TopicApi["discardBacklog"] = async (context, topic, target) => {
    const rights = await guard.admitRemoval(context, "discardBacklog", topic, target);
    return broker.discardBacklog(context, topic, { ...target, rights });
  };
  return {
    createTopic: guarded("createTopic", guard.createTopic, {
      checksLesserRights: true,
      sizeOf: topicTextBytes,
    }),
    setTopicAttributes: guarded("setTopicAttributes", guard.setTopicAttributes, {
      sizeOf: topicTextBytes,
    }),
    replaceTopicText: guarded("replaceTopicText", (...args) => broker.replaceTopicText(...args), {
      sizeOf: ({ to }) => Buffer.byteLength(to),
    }),
    subscribe: guarded("subscribe", guard.subscribe, {
      sizeOf: topicTextBytes,
      partOf: auditedNameOf,
    }),
    changeSubscription: guarded("changeSubscription", guard.changeSubscription, {
      sizeOf: topicTextBytes,
      partOf: auditedNameOf,
    }),
    unsubscribe: guarded("unsubscribe", unsubscribe, onSubscription),
    discardBacklog: guarded("discardBacklog", discard, onSubscription),
  };
}

/** The checks that depend on what a call would change. */
class TopicGuard {
  readonly #broker: Broker;
  readonly #authorizer: Authorizer;
  readonly #serializer: CallSerializer;

  constructor(broker: Broker, authorizer: Authorizer) {
    this.#broker = broker;
    this.#authorizer = authorizer;
    this.#serializer = new CallSerializer(authorizer.host);
  }

  /** SNS clients look up a topic by creating it, so any right on the topic allows a call that changes nothing. */
  readonly createTopic: TopicApi["createTopic"] = async (context, topic, options) => {
    const broker = this.#broker;
    const rejection = this.#authorizer.authorize(context, "createTopic", topic);
    const quota = this.#authorizer.queueQuotaOf(context);
    if (rejection !== undefined && !this.#sees(context, topic)) throw rejection;
    if (rejection !== undefined || quota !== undefined) {
      const existing = await broker
        .createTopic(context, topic, { ...options, mustExist: true })
        .catch(ignoreMissing);
      if (existing !== undefined) return existing;
    }
    if (rejection !== undefined) throw rejection;
    if (quota === undefined) return broker.createTopic(context, topic, options);
    const request = { quota, queue: storedTopicName(topic), partitions: options.partitions ?? 1 };
    return this.#serializer.run(quota.id, () =>
      quota.exclusively(async () => {
        await checkQueueQuota(broker, context, request);
        return broker.createTopic(context, topic, options);
      }),
    );
  };

  readonly setTopicAttributes: TopicApi["setTopicAttributes"] = (context, topic, changes) => {
    const broker = this.#broker;
    const quota = this.#authorizer.queueQuotaOf(context);
    const { partitions } = changes;
    if (quota === undefined || partitions === undefined)
      return broker.setTopicAttributes(context, topic, changes);
    const request = { quota, queue: storedTopicName(topic), partitions };
    return this.#serializer.run(quota.id, () =>
      quota.exclusively(async () => {
        await checkPartitionQuota(broker, context, request);
        return broker.setTopicAttributes(context, topic, changes);
      }),
    );
  };

  readonly subscribe: TopicApi["subscribe"] = async (context, topic, options) => {
    if (options.ifDifferent === "update") await this.#checkTargets(context, topic, options);
    const rights = this.#rightsFor(context, "changeSubscription", topic);
    return this.#serialize(context, () =>
      this.#broker.subscribe(context, topic, { ...options, rights }),
    );
  };

  readonly changeSubscription: TopicApi["changeSubscription"] = (context, topic, options) => {
    const rights = this.#rightsFor(context, "changeSubscription", topic);
    return this.#serialize(context, () =>
      this.#broker.changeSubscription(context, topic, { ...options, rights }),
    );
  };

  /** Runs the changes of a key with a quota one at a time on this node, so that each counts the earlier ones. */
  #serialize<T>(context: CallContext, change: () => Promise<T>): Promise<T> {
    const quota = this.#authorizer.queueQuotaOf(context);
    return quota === undefined ? change() : this.#serializer.run(quota.id, change);
  }

  /**
   * Refuses a native subscription that newly names a queue which would accept none of its copies. SNS clients set the
   * queue's policy after they subscribe, so their subscriptions are checked only at delivery.
   */
  async #checkTargets(
    context: CallContext,
    topic: string,
    options: SubscribeOptions,
  ): Promise<void> {
    for (const role of ["queue", "deadLetterQueue"] as const) {
      const queue = options[role] ?? "";
      const rejection =
        queue === "" ? undefined : authorizeTarget(this.#authorizer, context, queue);
      if (rejection === undefined || this.#authorizer.policyAllowsCopies(queue, topic)) continue;
      const existing = await this.#find(context, topic, { queue: options.queue });
      if (existing?.[role] !== queue) throw rejection;
    }
  }

  /**
   * Returns the rights that the broker checks against the subscription. A caller that may not see the topic must manage
   * the subscribed queue, and otherwise does not learn whether the topic exists.
   */
  async admitRemoval(
    context: CallContext,
    call: SubscriptionCall,
    topic: string,
    selector: SubscriptionSelector,
  ): Promise<SubscriberRights> {
    const rejection = this.#authorizer.authorize(context, call, topic);
    if (rejection !== undefined && !this.#sees(context, topic)) {
      const found = "id" in selector ? await this.#find(context, topic, selector) : selector;
      if (found === undefined || !this.#authorizer.hasRight(context, "manage", found.queue))
        throw rejection;
    }
    return this.#rightsFor(context, call, topic);
  }

  #rightsFor(context: CallContext, call: SubscriptionCall, topic: string): SubscriberRights {
    return subscriberRights(this.#authorizer, context, call, topic);
  }

  #sees(context: CallContext, topic: string): boolean {
    return this.#authorizer.topicFilter(context)(topic);
  }

  #find(
    context: CallContext,
    topic: string,
    selector: SubscriptionSelector,
  ): Promise<SubscriptionDescription | undefined> {
    return this.#broker.describeSubscription(context, topic, selector).catch(ignoreMissing);
  }
}

function ignoreMissing(error: unknown): undefined {
  const { code } = KQueueyError.from(error);
  if (code === "TOPIC_NOT_FOUND" || code === "SUBSCRIPTION_NOT_FOUND") return undefined;
  throw error;
}

function auditedNameOf(selector: SubscriptionSelector): string {
  return "id" in selector ? subscriptionUuid(selector.id) : selector.queue;
}
