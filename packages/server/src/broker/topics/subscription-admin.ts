/**
 * Creates, changes and removes subscriptions. Whether a change is valid and permitted depends on the stored settings,
 * so the broker computes the new settings, and group 0 stores them only if the subscription has not changed since.
 */
import { KQueueyError } from "@kqueuey/contract";
import type { RequestId, Subscription, SubscriptionSettings, TopicEntry } from "@kqueuey/queue";
import { encodePutSubscription, encodeRemoveSubscription } from "@kqueuey/queue";
import type { CallContext } from "../call-context.ts";
import { contentOfValues } from "../calls/request-ids.ts";
import type {
  SubscribeOptions,
  SubscriberRights,
  SubscriptionTarget,
  TopicApi,
} from "../topic-api.ts";
import { checkDeletedTopicsHaveDrained } from "./subscription-backlog.ts";
import {
  changedSettings,
  defaultSettings,
  describeSubscription,
  differingSetting,
  isSameFilter,
  selectedBy,
  subscriptionLimitError,
  subscriptionNotFound,
  subscriptionShareError,
} from "./subscription-settings.ts";
import { type TopicCatalogue, topicRejection } from "./topic-catalogue.ts";

/** How often a call computes its change. Each repeat means that a concurrent change has succeeded. */
const ATTEMPTS_MAX = 16;

/** Computes the settings to store from the selected subscription, if there is one. It throws to refuse the call. */
type Plan = (before: Subscription | undefined) => SubscriptionSettings;

interface Stored {
  readonly subscription: Subscription | undefined;
  readonly created: boolean;
  readonly changed: boolean;
}

/** Implements the broker's operations that change a subscription. */
export class SubscriptionAdmin {
  readonly #catalogue: TopicCatalogue;

  constructor(catalogue: TopicCatalogue) {
    this.#catalogue = catalogue;
  }

  async subscribe(
    context: CallContext,
    topic: string,
    options: SubscribeOptions,
  ): ReturnType<TopicApi["subscribe"]> {
    const { subscription, ...effect } = await this.#store(context, topic, options, (before) =>
      planSubscribe(
        topic,
        context.principal,
        { ...options, copyPolicy: this.#copyPolicy(options, before) },
        before,
      ),
    );
    // Another call has removed the subscription since it was stored.
    if (subscription === undefined) throw subscriptionNotFound(topic, options);
    return { subscription: describeSubscription(topic, subscription), ...effect };
  }

  /** SNS leaves the policy of an existing subscription unchanged. A native call renews it. */
  #copyPolicy(
    { dropsCopies }: Pick<SubscribeOptions, "dropsCopies">,
    before: Subscription | undefined,
  ): Subscription["copyPolicy"] {
    if (dropsCopies === true) return before === undefined ? "drop" : before.copyPolicy;
    return "keep";
  }

  async changeSubscription(
    context: CallContext,
    topic: string,
    options: Parameters<TopicApi["changeSubscription"]>[2],
  ): Promise<void> {
    await this.#store(context, topic, options, (before) => {
      if (before === undefined) throw subscriptionNotFound(topic, options);
      const { rights } = options;
      const isRenewed = options.renews === true && before.copyPolicy === undefined;
      const copyPolicy = isRenewed ? this.#copyPolicy({}, before) : before.copyPolicy;
      const after = { ...changedSettings(topic, before, options, rights), copyPolicy };
      if (differingSetting(before, after) === undefined) return after;
      rights?.checkChange(before, after);
      const { principal } = context;
      return takesOver(principal, rights, before) ? { ...after, createdBy: principal } : after;
    });
  }

  async unsubscribe(
    context: CallContext,
    name: string,
    target: SubscriptionTarget,
  ): Promise<boolean> {
    const catalogue = this.#catalogue;
    const topic = await catalogue.find(context, name);
    const requestId = this.#requestId(context, "unsubscribe", name, target);
    const isRetry = catalogue.ids.isRetry(requestId);
    const found = topic.subscriptions.find(selectedBy(target));
    if (found === undefined || isRetry) {
      await catalogue.confirm(context, topic, lastOf(topic, target)?.version ?? 0);
      return isRetry;
    }
    target.rights?.checkChange(found);
    const command = { requestId, queueId: found.topicId, subscription: found.id };
    const outcome = await catalogue.propose(context, (to) => encodeRemoveSubscription(to, command));
    return outcome.kind !== "done" || outcome.changed;
  }

  /** A creation and an update have different request ids, from which a retry learns what its first attempt did. */
  async #store(
    context: CallContext,
    name: string,
    target: SubscriptionTarget,
    plan: Plan,
  ): Promise<Stored> {
    const catalogue = this.#catalogue;
    let topic = await catalogue.find(context, name);
    const creating = this.#requestId(context, "subscribe", name, target);
    const updating = this.#requestId(context, "changeSubscription", name, target);
    for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
      const created = catalogue.ids.isRetry(creating);
      const changed = created || catalogue.ids.isRetry(updating);
      const change = changed ? undefined : this.#planChange(topic, target, plan);
      if (change === undefined) {
        const subscription = lastOf(topic, target);
        await catalogue.confirm(context, topic, subscription?.version ?? 0);
        return { subscription, created, changed };
      }
      const isNew = change.expectedVersion === 0;
      if (isNew)
        await checkDeletedTopicsHaveDrained(catalogue, context, name, change.settings.queue);
      const requestId = isNew ? creating : updating;
      const command = { requestId, queueId: topic.entry.queueId, ...change };
      // The next pass sees from the request id whether group 0 has accepted the command.
      await catalogue.propose(context, (writer) => encodePutSubscription(writer, command));
      topic = await catalogue.find(context, name);
    }
    throw topicRejection("not-as-expected", name);
  }

  /** Returns the fields of the command, or undefined if the subscription already is as the caller wants it. */
  #planChange(
    { name, entry, subscriptions }: TopicEntry,
    target: SubscriptionTarget,
    plan: Plan,
  ): { readonly settings: SubscriptionSettings; readonly expectedVersion: number } | undefined {
    const before = subscriptions.find(selectedBy(target));
    const settings = plan(before);
    if (
      before !== undefined &&
      differingSetting(before, settings) === undefined &&
      before.copyPolicy === settings.copyPolicy &&
      before.isQueueTrusted === settings.isQueueTrusted &&
      before.isDeadLetterTrusted === settings.isDeadLetterTrusted
    )
      return undefined;
    const all = this.#catalogue.local.subscriptions;
    const exceeded = all.exceededLimit(entry.queueId, settings);
    if (exceeded !== undefined) throw subscriptionLimitError(name, exceeded);
    const share = target.rights?.hasQuota ? all.exceededShare(entry.queueId, settings) : undefined;
    if (share !== undefined) throw subscriptionShareError(name, share);
    return { settings, expectedVersion: before?.version ?? 0 };
  }

  #requestId(
    context: CallContext,
    action: string,
    topic: string,
    {
      rights: _,
      dropsCopies: __,
      ...content
    }: SubscriptionTarget & Pick<SubscribeOptions, "dropsCopies">,
  ): RequestId {
    return this.#catalogue.ids.make(context, action, topic, (crc) => contentOfValues(content, crc));
  }
}

/**
 * Computes the settings that `subscribe` stores. Any subscriber can name any queue, so a caller with rights on the
 * queue never inherits the settings of a key without them. It replaces such a subscription if the queue refuses its
 * copies. If the queue's policy accepts them, the filter may be intended, and a difference is treated like any other.
 */
function planSubscribe(
  topic: string,
  principal: string,
  options: SubscribeOptions & { readonly copyPolicy: Subscription["copyPolicy"] },
  before: Subscription | undefined,
): SubscriptionSettings {
  const { queue, rights, copyPolicy } = options;
  const isTakeover = before !== undefined && takesOver(principal, rights, before);
  const base = before === undefined || isTakeover ? defaultSettings(options, principal) : before;
  const given = {
    ...changedSettings(topic, base, options, rights),
    isQueueTrusted: base.isQueueTrusted || (rights?.maySendTo(queue) ?? true),
    copyPolicy,
  };
  if (before === undefined) return given;
  if (isTakeover && rights?.policyAllowsCopies?.(queue) === false) {
    // The caller counts as the creator, so only a Deny in the topic's policy refuses the replacement.
    if (differingSetting(before, given) !== undefined || before.copyPolicy !== copyPolicy)
      rights.checkChange({ ...before, createdBy: principal }, given);
    return given;
  }
  const after = {
    ...given,
    createdBy: before.createdBy,
    extra: before.extra,
    filter: isSameFilter(before.filter, given.filter) ? before.filter : given.filter,
    isDeadLetterTrusted:
      given.isDeadLetterTrusted ||
      (before.isDeadLetterTrusted && before.deadLetterQueue === given.deadLetterQueue),
  };
  const attribute = differingSetting(before, after);
  if (attribute === undefined && before.copyPolicy === copyPolicy) return after;
  if (attribute !== undefined && options.ifDifferent === "fail") {
    const text = `the subscription of queue ${queue} to topic ${topic} already exists with a different value of ${attribute}: change the subscription instead`;
    throw new KQueueyError("SUBSCRIPTION_EXISTS", text, { details: { attribute } });
  }
  try {
    rights?.checkChange(before, after);
    return after;
  } catch (error) {
    // Services repeat their subscriptions at every start. That needs no right to change them, so it renews nothing.
    if (attribute !== undefined || !KQueueyError.is(error)) throw error;
    return { ...after, copyPolicy: before.copyPolicy };
  }
}

/** Whether the caller has rights on a queue that another key has subscribed without such rights. */
function takesOver(
  principal: string,
  rights: SubscriberRights | undefined,
  { queue, createdBy, isQueueTrusted }: Subscription,
): boolean {
  return !isQueueTrusted && createdBy !== principal && rights?.maySendTo(queue) === true;
}

/** Returns the selected subscription, or else the one that was removed last. */
function lastOf(topic: TopicEntry, target: SubscriptionTarget): Subscription | undefined {
  return [...topic.draining, ...topic.subscriptions].findLast(selectedBy(target));
}
