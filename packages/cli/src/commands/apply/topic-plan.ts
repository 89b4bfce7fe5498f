/** Compares a declared topic and its subscriptions with a cluster, without changing it. */
import type {
  ClusterClient,
  SubscriptionDescription,
  TopicAttributes,
  TopicDescription,
} from "@kqueuey/client";
import { isFifoQueueName, KQueueyError } from "@kqueuey/contract";
import type { DeclaredTopic } from "@kqueuey/server";
import { ignoreMissingTopic, isDropping } from "../../cluster/topic-lists.ts";
import { STILL_DROPS, subscriptionPairs, topicAttributePairs } from "../../render/topics.ts";
import { type Change, compare, type Outcome, type Plan, type Step, subjectOf } from "./step.ts";
import { undeclaredSubscriptions } from "./warnings.ts";

const FIFO_DEFAULTS: TopicAttributes = {
  deduplicationScope: "topic",
  contentBasedDeduplication: false,
};

const RENEWAL: Change = { setting: "undeliverable copies", from: "dropped", to: "kept" };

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
  const ofSubscriptions = declared.subscriptions.map((each) =>
    planSubscription(client, { topic, ...each }, existing.get(each.queue), signal),
  );
  return { steps: [own, ...ofSubscriptions], problems: conflictsOf(declared, current) };
}

/** A declared subscription keeps its copies, so one that drops them is renewed even if its settings are equal. */
function planSubscription(
  client: ClusterClient,
  { topic, queue, line, settings }: DeclaredTopic["subscriptions"][number] & { topic: string },
  stored: SubscriptionDescription | undefined,
  signal: AbortSignal,
): Step {
  const subject = { topic, subscription: queue };
  const before = stored === undefined ? [] : subscriptionPairs(stored);
  const plan = compare(stored !== undefined, before, subscriptionPairs(settings));
  const subscribe = async (): Promise<Outcome> =>
    (await client.topic(topic).subscribe(queue, { signal, ...settings })).outcome;
  if (stored?.keepsCopies !== false) return { ...subject, line, ...plan, run: subscribe };
  return {
    ...subject,
    line,
    outcome: "updated",
    changes: [...plan.changes, RENEWAL],
    run: async (warn) => {
      const outcome = await subscribe().catch((error: unknown) => {
        // A key without the right to subscribe may still apply a file whose subscriptions are unchanged.
        const isDenied = KQueueyError.is(error) && error.code === "ACCESS_DENIED";
        if (isDenied && plan.outcome === "unchanged") return plan.outcome;
        throw error;
      });
      if (await isDropping(client, topic, queue, signal))
        warn(`the ${subjectOf(subject)} ${STILL_DROPS}`);
      return outcome;
    },
  };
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
