/** Reads the definitions of all queues, schedules, topics and subscriptions that the caller's access key can see. */
import type {
  ClusterClient,
  QueueDescription,
  Schedule,
  Subscription,
  TopicSummary,
} from "@kqueuey/client";
import { KQueueyError } from "@kqueuey/contract";
import { subscriptionsOf, topicsOf } from "../../cluster/topic-lists.ts";
import { listSchedules } from "../schedule/list.ts";

/** The client of a command, and the signal that interrupts its calls. */
export interface ClusterDeps {
  readonly client: ClusterClient;
  readonly signal: AbortSignal;
}

/** A queue with its schedules. */
export interface StoredQueue extends QueueDescription {
  readonly schedules: readonly Schedule[];
}

/** The definitions in a cluster. They are not read at one instant. */
export interface Inventory {
  /** In the order of their names, and including the managed dead-letter queues. */
  readonly queues: readonly StoredQueue[];
  readonly topics: readonly TopicSummary[];
  readonly subscriptions: readonly Subscription[];
}

/** The number of queues or topics that are read at a time. */
const CONCURRENT_READS_MAX = 32;

/** Reads the inventory. It fails while a queue is unavailable, and never returns a partial one. */
export async function readInventory(deps: ClusterDeps): Promise<Inventory> {
  const { client, signal } = deps;
  const read = await readEach(await queueNamesOf(deps), (name) =>
    readQueue(deps, name).catch(unlessMissing),
  );
  const queues = read.filter((queue) => queue !== undefined);
  const topics: TopicSummary[] = [];
  for await (const topic of topicsOf(client, { signal })) topics.push(topic);
  return { queues, topics, subscriptions: await subscriptionsOf(client, { signal }) };
}

/** Returns the queue names of all pages. */
export async function queueNamesOf(
  { client, signal }: ClusterDeps,
  filter: { readonly manageable?: boolean } = {},
): Promise<readonly string[]> {
  const names: string[] = [];
  for (let after: string | undefined = ""; after !== undefined;) {
    const page = await client.listQueues({ after, signal, ...filter });
    names.push(...page.queues);
    after = page.nextAfter;
  }
  return names;
}

async function readQueue({ client, signal }: ClusterDeps, name: string): Promise<StoredQueue> {
  const description = await client.describeQueue(name, { signal });
  const listed = await listSchedules(client, name, signal);
  return { schedules: listed.map(({ schedule }) => schedule), ...description };
}

/** Calls `read` for each item with bounded concurrency, and returns the results in order. */
export async function readEach<Item, Result>(
  items: readonly Item[],
  read: (item: Item) => Promise<Result>,
): Promise<readonly Result[]> {
  const results: Result[] = [];
  for (let from = 0; from < items.length; from += CONCURRENT_READS_MAX)
    results.push(...(await Promise.all(items.slice(from, from + CONCURRENT_READS_MAX).map(read))));
  return results;
}

/** A rejection handler that returns undefined for a queue that does not exist. */
export function unlessMissing(error: unknown): undefined {
  if (KQueueyError.is(error) && error.code === "QUEUE_NOT_FOUND") return undefined;
  throw error;
}

/** Groups subscriptions under each of the names that `namesOf` returns for them. */
export function indexSubscriptions(
  subscriptions: readonly Subscription[],
  namesOf: (subscription: Subscription) => readonly string[],
): ReadonlyMap<string, readonly Subscription[]> {
  const index = new Map<string, Subscription[]>();
  for (const subscription of subscriptions) {
    for (const name of namesOf(subscription)) {
      const group = index.get(name) ?? [];
      group.push(subscription);
      index.set(name, group);
    }
  }
  return index;
}
