/** Narrows an inventory to what the caller's access key manages, so that `--prune` deletes nothing of another team. */
import type { Subscription } from "@kqueuey/client";
import { ignoreMissingTopic, topicsOf } from "../../cluster/topic-lists.ts";
import {
  type ClusterDeps,
  type Inventory,
  indexSubscriptions,
  queueNamesOf,
  readEach,
} from "./inventory.ts";

/** The part of an inventory that the key manages. */
export interface ManagedInventory extends Inventory {
  /** The subscriptions of other queues to the key's topics, by topic. */
  readonly foreign: ReadonlyMap<string, readonly Subscription[]>;
}

/** A subscription belongs to the manager of its queue. Once the queue is deleted, it belongs to that of its topic. */
export async function narrowToManaged(
  deps: ClusterDeps,
  inventory: Inventory,
): Promise<ManagedInventory> {
  const { client, signal } = deps;
  const queues = new Set(await queueNamesOf(deps, { manageable: true }));
  const topics = new Set<string>();
  for await (const { name } of topicsOf(client, { manageable: true, signal })) topics.add(name);
  const others = indexSubscriptions(inventory.subscriptions, ({ topic, queue }) =>
    topics.has(topic) && !queues.has(queue) ? [topic] : [],
  );
  const subscriptions = inventory.subscriptions.filter(({ queue }) => queues.has(queue));
  const described = await readEach([...others.keys()], (topic) =>
    client.describeTopic(topic, { signal }).catch(ignoreMissingTopic),
  );
  const missing = new Set(
    described
      .flatMap((topic) => topic?.subscriptions ?? [])
      .filter(({ state }) => state === "missing")
      .map(({ queue }) => queue),
  );
  const rest = [...others.values()].flat();
  return {
    queues: inventory.queues.filter(({ name }) => queues.has(name)),
    topics: inventory.topics.filter(({ name }) => topics.has(name)),
    subscriptions: [...subscriptions, ...rest.filter(({ queue }) => missing.has(queue))],
    foreign: indexSubscriptions(rest, ({ topic, queue }) => (missing.has(queue) ? [] : [topic])),
  };
}
