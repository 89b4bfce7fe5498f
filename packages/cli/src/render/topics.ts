/** Renders the settings of topics and subscriptions, for the topic commands, `queue show` and `apply`. */
import type { Subscription, TopicAttributes } from "@kqueuey/client";
import type { Pair } from "./jobs.ts";
import { shellWord } from "./shell-word.ts";

type Settings = Omit<Subscription, "topic" | "queue">;

/** Follows the name of a subscription that a command could not make keep its copies. */
export const STILL_DROPS: string =
  "still drops the copies that no queue can take: to keep them, repeat this command after " +
  "`kqueuey cluster upgrade`, with a key that may change the subscription";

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

/** Returns the command that repeats a subscription with all its settings, which makes it keep its copies. */
export function renewalCommand(subscription: Subscription): string {
  const { topic, queue, filter, filterScope, deadLetterQueue, envelope } = subscription;
  // JSON has these characters only between its tokens. Parsing the filter could round its numbers.
  const oneLine = filter?.replaceAll(/[\t\n\r]+/g, " ");
  const words = [
    ...(oneLine === undefined ? [] : ["--filter", oneLine]),
    ...(filterScope === "body" ? [] : ["--filter-scope", filterScope]),
    ...(deadLetterQueue === undefined ? [] : ["--dead-letter-queue", deadLetterQueue]),
    ...(envelope ? ["--envelope"] : []),
  ];
  return ["kqueuey", "topic", "subscribe", topic, queue, ...words].map(shellWord).join(" ");
}

/** Converts a subscription to its `--json` form, in which an absent setting is null. */
export function subscriptionToJson(subscription: Subscription): Record<string, unknown> {
  const { filter = null, deadLetterQueue = null } = subscription;
  return { ...subscription, filter, deadLetterQueue };
}
