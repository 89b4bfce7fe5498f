/** Compares a declared topic and its subscriptions with a cluster, without changing it. */
import type { ClusterClient, TopicAttributes, TopicDescription } from "@kqueuey/client";
import { isFifoQueueName } from "@kqueuey/contract";
import type { DeclaredTopic } from "@kqueuey/server";
import { ignoreMissingTopic } from "../../cluster/topic-lists.ts";
import { subscriptionPairs, topicAttributePairs } from "../../render/topics.ts";
import { compare, type Plan, type Step } from "./step.ts";
import { undeclaredSubscriptions } from "./warnings.ts";

const FIFO_DEFAULTS: TopicAttributes = {
  deduplicationScope: "topic",
  contentBasedDeduplication: false,
};

/** Returns the steps for one topic, and the reasons why the existing topic cannot take the declared settings. */
export async function planTopic(
  client: ClusterClient,
  declared: DeclaredTopic,
  signal: AbortSignal,
): Promise<Plan> {
  const { name: topic, line, attributes } = declared;
  const current = await client.describeTopic(topic, { signal }).catch(ignoreMissingTopic);
  const live = current?.subscriptions.filter(({ isDraining }) => !isDraining) ?? [];
  const existing = new Map(live.map((each) => [each.queue, each]));
  const before: TopicAttributes =
    current?.attributes ?? (isFifoQueueName(topic) ? FIFO_DEFAULTS : {});
  const after = {
    ...before,
    ...attributes,
    partitions: attributes.partitions ?? before.partitions,
  };
  const own: Step = {
    topic,
    line,
    warnings: undeclaredSubscriptions(declared, [...existing.keys()]),
    ...compare(current !== undefined, topicAttributePairs(before), topicAttributePairs(after)),
    run: async () => {
      const options = { attributes, signal };
      if (current === undefined)
        return (await client.createTopic(topic, options)).created ? "created" : "unchanged";
      await client.updateTopic(topic, options);
      return "updated";
    },
  };
  const ofSubscriptions = declared.subscriptions.map(({ queue, line: at, settings }): Step => {
    const stored = existing.get(queue);
    return {
      topic,
      subscription: queue,
      line: at,
      ...compare(
        stored !== undefined,
        stored === undefined ? [] : subscriptionPairs(stored),
        subscriptionPairs(settings),
      ),
      run: async () =>
        (await client.topic(topic).subscribe(queue, { signal, ...settings })).outcome,
    };
  });
  return { steps: [own, ...ofSubscriptions], problems: conflictsOf(declared, current) };
}

function conflictsOf(
  { name, line, attributes }: DeclaredTopic,
  current: TopicDescription | undefined,
): Plan["problems"] {
  if (
    attributes.deduplicationScope !== "topic" ||
    current?.attributes.deduplicationScope !== "messageGroup"
  )
    return [];
  const text = `topics.${name} exists with the deduplication scope messageGroup, which cannot be changed: write deduplicationScope: messageGroup under fifo`;
  return [{ line, text }];
}
