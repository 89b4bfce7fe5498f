/** Counts the messages that a deletion would destroy. A count that cannot be read is an error, and never 0. */
import type { QueueDescription, Subscription, SubscriptionDescription } from "@kqueuey/client";
import { mayDropBacklog } from "@kqueuey/client/shared";
import { KQueueyError, managedQueueNameOf, ownerOfManagedQueue } from "@kqueuey/contract";
import { ignoreMissingTopic } from "../../cluster/topic-lists.ts";
import { formatCount, formatMessages } from "../../render/table.ts";
import { type ClusterDeps, readEach, unlessMissing } from "./inventory.ts";

/** Numbers of messages, by the words that describe their state. */
export type HeldMessages = Readonly<Record<string, number>>;

const WAITING = "waiting in a topic";

/** Counts the messages of a queue, its dead letters, and the copies that wait for it in these topics. */
export async function heldByQueue(
  deps: ClusterDeps,
  name: string,
  topics: readonly string[],
): Promise<HeldMessages> {
  const describe = (queue: string): Promise<QueueDescription | undefined> =>
    deps.client.describeQueue(queue, { signal: deps.signal }).catch(unlessMissing);
  const countDead = async (): Promise<number> =>
    totalOf(statesOf(await describe(managedQueueNameOf(name))));
  // A message that moves meanwhile is counted only if its source is read before its target. Dead letters move in both
  // directions, so they are read twice.
  const backlogs = await readEach(topics, (topic) =>
    backlogOf(deps, topic, (each) => targetsOf(each).includes(name)),
  );
  const deadBefore = await countDead();
  const own = await describe(name);
  const dead = Math.max(deadBefore, await countDead());
  // The queue's own count includes deleted topics, but leaves out those that are unavailable.
  return {
    ...statesOf(own),
    dead,
    [WAITING]: Math.max(sum(backlogs), own?.topics?.waiting.count ?? 0),
  };
}

/** Counts the copies that may be dropped if one or all subscriptions of their topic end. */
export async function heldByTopic(
  deps: ClusterDeps,
  topic: string,
  queue?: string,
): Promise<HeldMessages> {
  const isDropped = (each: SubscriptionDescription): boolean =>
    mayDropBacklog(each) && (queue === undefined || each.queue === queue);
  return { [WAITING]: await backlogOf(deps, topic, isDropped) };
}

/** Returns the queues that a subscription's copies can reach. A managed dead-letter queue counts as its owner. */
export function targetsOf({ queue, deadLetterQueue = queue }: Subscription): readonly string[] {
  return [queue, deadLetterQueue].map((name) => ownerOfManagedQueue(name) ?? name);
}

/** Returns the number of messages in all states. */
export function totalOf(held: HeldMessages): number {
  return sum(Object.values(held));
}

/** Returns a text such as "3 messages (1 delayed, 2 dead)". */
export function describeHeld(held: HeldMessages): string {
  const states = Object.entries(held)
    .filter(([, count]) => count > 0)
    .map(([state, count]) => `${formatCount(count)} ${state}`);
  return `${formatMessages(totalOf(held))} (${states.join(", ")})`;
}

function statesOf(queue: QueueDescription | undefined): HeldMessages {
  if (queue === undefined) return {};
  const { available, inFlight, delayed, inTransit } = queue;
  return { available, "in flight": inFlight, delayed, "in transit": inTransit?.count ?? 0 };
}

async function backlogOf(
  { client, signal }: ClusterDeps,
  topic: string,
  isSelected: (subscription: SubscriptionDescription) => boolean,
): Promise<number> {
  const description = await client.describeTopic(topic, { signal }).catch(ignoreMissingTopic);
  if (description === undefined) return 0;
  if (description.counts === undefined) {
    const text = `topic ${topic} is unavailable, so its waiting copies cannot be counted: try again later`;
    throw new KQueueyError("UNAVAILABLE", text);
  }
  return sum(
    description.subscriptions.filter(isSelected).map(({ counts }) => counts?.backlog ?? 0),
  );
}

function sum(counts: readonly number[]): number {
  return counts.reduce((total, count) => total + count, 0);
}
