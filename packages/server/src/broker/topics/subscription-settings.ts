/** Validates the settings of subscriptions, applies changes to them, and compares and describes them. */
import { isDeepStrictEqual } from "node:util";
import {
  compileFilter,
  FilterError,
  isFifoQueueName,
  KQueueyError,
  parseQueueName,
} from "@kqueuey/contract";
import type { Subscription, SubscriptionLimit, SubscriptionSettings } from "@kqueuey/queue";
import { SUBSCRIPTION_LIMITS } from "@kqueuey/queue";
import type {
  SubscribeOptions,
  SubscriberRights,
  SubscriptionChanges,
  SubscriptionDescription,
  SubscriptionSelector,
} from "../topic-api.ts";
import { changedExtra, textChangesBetween } from "./topic-settings.ts";

const COMPARED = ["filter", "filterScope", "isRaw", "deadLetterQueue"] as const;

const LIMIT_TEXTS: Readonly<Record<SubscriptionLimit, string>> = {
  perTopic: `a topic can have ${SUBSCRIPTION_LIMITS.perTopic} subscriptions: remove one first`,
  recordsPerTopic: `a topic can have ${SUBSCRIPTION_LIMITS.recordsPerTopic} subscriptions, including removed ones that still have a backlog: discard those backlogs, or try again later`,
  filtersPerTopic: `a topic can have ${SUBSCRIPTION_LIMITS.filtersPerTopic} filters: remove one first`,
  filters: `a cluster can have ${SUBSCRIPTION_LIMITS.filters} filters: remove one first`,
  bytes: `all subscriptions together can have ${SUBSCRIPTION_LIMITS.bytes / 2 ** 20} MiB: remove some, or shorten their filters`,
};

/** Returns the settings of a new subscription before the caller's own are applied. */
export function defaultSettings(
  { queue, ifDifferent }: Pick<SubscribeOptions, "queue" | "ifDifferent">,
  createdBy: string,
): SubscriptionSettings {
  return {
    queue,
    filter: "",
    filterScope: "attributes",
    isRaw: ifDifferent === "update",
    deadLetterQueue: "",
    isQueueTrusted: false,
    isDeadLetterTrusted: false,
    createdBy,
    extra: new Map(),
  };
}

/** Returns the settings after a change, or throws if they are invalid. */
export function changedSettings(
  topic: string,
  before: SubscriptionSettings,
  changes: SubscriptionChanges,
  rights: SubscriberRights | undefined,
): SubscriptionSettings {
  const deadLetterQueue = changes.deadLetterQueue ?? before.deadLetterQueue;
  checkQueues(topic, before.queue, deadLetterQueue);
  const keepsTrust = deadLetterQueue === before.deadLetterQueue && before.isDeadLetterTrusted;
  const isNamed = (changes.deadLetterQueue ?? "") !== "";
  const after = {
    ...before,
    filter: changes.filter ?? before.filter,
    filterScope: changes.filterScope ?? before.filterScope,
    isRaw: changes.isRaw ?? before.isRaw,
    deadLetterQueue,
    isDeadLetterTrusted: keepsTrust || (isNamed && (rights?.maySendTo(deadLetterQueue) ?? true)),
    extra: changedExtra(before.extra, changes.extra),
  };
  if (after.filter !== before.filter || after.filterScope !== before.filterScope)
    checkFilter(after);
  return after;
}

function checkQueues(topic: string, queue: string, deadLetterQueue: string): void {
  checkQueueName("queue", queue);
  const isFifo = isFifoQueueName(queue);
  if (isFifo && !isFifoQueueName(topic)) {
    const text = `the FIFO queue ${queue} cannot subscribe to the standard topic ${topic}: use a topic whose name ends with .fifo`;
    throw invalid("queue", text);
  }
  if (deadLetterQueue === "") return;
  checkQueueName("deadLetterQueue", deadLetterQueue);
  if (isFifoQueueName(deadLetterQueue) === isFifo) return;
  const text = `the dead-letter queue ${deadLetterQueue} must be a ${isFifo ? "FIFO" : "standard"} queue, like the subscribed queue ${queue}`;
  throw invalid("deadLetterQueue", text);
}

function checkQueueName(attribute: string, name: string): void {
  const parsed = parseQueueName(name);
  if (!parsed.ok)
    throw new KQueueyError("INVALID_QUEUE_NAME", parsed.reason, { details: { attribute } });
}

function checkFilter({ filter, filterScope }: SubscriptionSettings): void {
  try {
    if (filter !== "") compileFilter(filter, filterScope);
  } catch (error) {
    throw error instanceof FilterError ? invalid("filter", `filter: ${error.message}`) : error;
  }
}

function invalid(attribute: string, text: string): KQueueyError {
  return new KQueueyError("INVALID_ARGUMENT", text, { details: { attribute } });
}

/** Whether two valid filters differ at most in their spacing and in the order of their keys. */
export function isSameFilter(one: string, other: string): boolean {
  if (one === other || one === "" || other === "") return one === other;
  return isDeepStrictEqual(JSON.parse(one), JSON.parse(other));
}

/** Returns the name of a setting that differs. It compares neither the stored rights nor the copy policy. */
export function differingSetting(
  one: SubscriptionSettings,
  other: SubscriptionSettings,
): string | undefined {
  const [extra] = textChangesBetween(one.extra, other.extra).keys();
  return COMPARED.find((name) => one[name] !== other[name]) ?? extra;
}

/** Returns the test for the subscriptions that a selector selects. */
export function selectedBy(selector: SubscriptionSelector): (each: Subscription) => boolean {
  return ({ id, queue }) => ("id" in selector ? id === selector.id : queue === selector.queue);
}

/** Describes a subscription without its statistics. */
export function describeSubscription(topic: string, stored: Subscription): SubscriptionDescription {
  const { id, queue, filter, filterScope, isRaw, deadLetterQueue } = stored;
  return {
    id,
    topic,
    queue,
    filter: filter === "" ? undefined : filter,
    filterScope,
    isRaw,
    deadLetterQueue: deadLetterQueue === "" ? undefined : deadLetterQueue,
    keepsCopies: stored.copyPolicy === "keep",
    extra: Object.fromEntries(stored.extra),
    createdBy: stored.createdBy,
    createdAtMs: stored.createdAtMs,
    isDraining: stored.isDraining,
  };
}

/** Creates the SUBSCRIPTION_NOT_FOUND error. */
export function subscriptionNotFound(topic: string, selector: SubscriptionSelector): KQueueyError {
  const text =
    "id" in selector
      ? `topic ${topic} has no such subscription: list its subscriptions`
      : `queue ${selector.queue} is not subscribed to topic ${topic}: subscribe it first`;
  return new KQueueyError("SUBSCRIPTION_NOT_FOUND", text);
}

/** Creates the LIMIT_REACHED error for a subscription. */
export function subscriptionLimitError(topic: string, exceeded: SubscriptionLimit): KQueueyError {
  const limit = exceeded.startsWith("filters") ? "filters" : "subscriptions";
  const text = `the subscription to topic ${topic} exceeds a limit, because ${LIMIT_TEXTS[exceeded]}`;
  return new KQueueyError("LIMIT_REACHED", text, { details: { limit } });
}

/** Creates the LIMIT_REACHED error for an access key that has used its share of a limit of the cluster. */
export function subscriptionShareError(topic: string, exceeded: "filters" | "bytes"): KQueueyError {
  const limit = exceeded === "filters" ? "filters" : "subscriptions";
  const text = `the subscription to topic ${topic} exceeds the share of its access key. A key with a queue quota may use as much as it leaves free, and ${LIMIT_TEXTS[exceeded]}`;
  return new KQueueyError("LIMIT_REACHED", text, { details: { limit } });
}
