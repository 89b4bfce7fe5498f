/** Renders the settings of topics and subscriptions, for the topic commands, `queue show` and `apply`. */
import type { Subscription, TopicAttributes } from "@kqueuey/client";
import type { Pair } from "./jobs.ts";

type Settings = Omit<Subscription, "topic" | "queue">;

/** Returns the attributes of a topic as text. */
export function topicAttributePairs(attributes: TopicAttributes): readonly Pair[] {
  const { partitions = 1, deduplicationScope, contentBasedDeduplication } = attributes;
  const pairs: Pair[] = [["partitions", String(partitions)]];
  if (deduplicationScope === undefined) return pairs;
  return [
    ...pairs,
    ["deduplication scope", deduplicationScope],
    ["content-based deduplication", contentBasedDeduplication === true ? "yes" : "no"],
  ];
}

/** Returns the settings of a subscription that differ from the defaults. A filter loses its whitespace. */
export function subscriptionPairs({
  filter,
  filterScope,
  deadLetterQueue,
  envelope,
}: Settings): readonly Pair[] {
  const pairs: Pair[] = [];
  const compact = JSON.stringify(JSON.parse(filter?.trim() ?? "{}"));
  if (compact !== "{}") pairs.push([`filter on the ${filterScope}`, compact]);
  if (deadLetterQueue !== undefined) pairs.push(["dead-letter queue", deadLetterQueue]);
  if (envelope) pairs.push(["envelope", "SNS"]);
  return pairs;
}

/** Returns the settings of a subscription on one line. */
export function describeSubscription(settings: Settings): string {
  const parts = subscriptionPairs(settings).map(([name, value]) => `${name}: ${value}`);
  return parts.length === 0 ? "all messages" : parts.join("; ");
}

/** Converts a subscription to its `--json` form, in which an absent setting is null. */
export function subscriptionToJson(subscription: Subscription): Record<string, unknown> {
  const { filter = null, deadLetterQueue = null } = subscription;
  return { ...subscription, filter, deadLetterQueue };
}
