/** Reads the lists of topics and subscriptions page by page. */
import type { ClusterClient, Subscription, TopicSummary } from "@kqueuey/client";
import { KQueueyError } from "@kqueuey/contract";
import { ignoreUnlessCancelled } from "./queue-stats.ts";

/** Yields the topics whose names start with the prefix. */
export async function* topicsOf(
  client: ClusterClient,
  options: {
    readonly prefix?: string | undefined;
    readonly manageable?: boolean;
    readonly signal: AbortSignal;
  },
): AsyncGenerator<TopicSummary> {
  let after: string | undefined;
  do {
    const page = await client.listTopics({ after, ...options });
    yield* page.topics;
    after = page.nextAfter;
  } while (after !== undefined);
}

/** Returns the subscriptions of a topic or a queue. It reads no counts, so the topic may be unavailable. */
export async function subscriptionsOf(
  client: ClusterClient,
  options: { readonly topic?: string; readonly queue?: string; readonly signal: AbortSignal },
): Promise<readonly Subscription[]> {
  const subscriptions: Subscription[] = [];
  let after: string | undefined;
  do {
    const page = await client.listSubscriptions({ after, ...options });
    subscriptions.push(...page.subscriptions);
    after = page.nextAfter;
  } while (after !== undefined);
  return subscriptions;
}

/** Repeating a subscription makes it keep its copies, but only at feature level 10 and with the right to change it. */
export async function isDropping(
  client: ClusterClient,
  topic: string,
  queue: string,
  signal: AbortSignal,
): Promise<boolean> {
  const description = await client.describeTopic(topic, { signal }).catch(ignoreUnlessCancelled);
  const found = description?.subscriptions.find((each) => each.queue === queue && !each.isDraining);
  return found?.keepsCopies === false;
}

/** A rejection handler that returns undefined for a topic that does not exist. */
export function ignoreMissingTopic(error: unknown): undefined {
  if (KQueueyError.is(error) && error.code === "TOPIC_NOT_FOUND") return undefined;
  throw error;
}
