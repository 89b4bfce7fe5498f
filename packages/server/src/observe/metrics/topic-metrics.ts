/**
 * Collects the metrics about topics. As for queues, only the leader of a topic's group reports it, and each partition
 * has series of its own. A cluster that has never had a topic exports none of these metrics.
 */
import { setImmediate as yieldToEventLoop } from "node:timers/promises";
import { PartialSort } from "@kqueuey/base";
import { partitionName } from "@kqueuey/contract";
import { type CopyCounts, type TopicEntry, topicNameOf } from "@kqueuey/queue";
import { METADATA_GROUP, type Replica } from "@kqueuey/replica";
import { forEachInBatches, ITEMS_PER_BATCH } from "../../broker/batches.ts";
import { nodeHost } from "../../host/node-host.ts";
import { UNDELIVERABLE_REASONS } from "../undeliverable-log.ts";
import type { Exposition } from "./exposition.ts";
import type { QueueMetricSources, QueueSelection } from "./queue-metrics.ts";

/** The number of backlogs and of last drops that are reported for the alerts, even if the scrape asks for fewer. */
const ALERTED_MIN = 10;

type Labels = Readonly<Record<string, string>>;

/** A topic, or one of its partitions, in a group that this node leads. */
interface LedTopic {
  readonly topic: TopicEntry;
  readonly labels: Labels & { readonly topic: string };
  readonly counts: CopyCounts;
}

/** A subscription of such a topic. */
interface LedSubscription {
  readonly labels: Labels & { readonly topic: string; readonly queue: string };
  readonly isDraining: boolean;
  readonly counts: CopyCounts["subscriptions"][number];
}

/** The waiting copies of all subscriptions with the same names, including removed ones and those of deleted topics. */
type Backlog = CopyCounts["backlog"] & Pick<LedSubscription, "labels">;

/** The waiting and the dropped copies that a node knows of, including those of deleted topics. */
export interface CopyFacts {
  /** The oldest backlogs in the groups that the node leads, the oldest first. */
  readonly backlogs: readonly Pick<Backlog, "labels" | "oldestAgeMs">[];
  /** The topics that have dropped a copy most recently, with the wall-clock time of that drop. */
  readonly lastDrops: readonly (readonly [topic: string, atMs: number])[];
}

/** Reads the same backlogs and drops for the node's findings that every scrape reports for the alerts. */
export async function readCopyFacts(sources: QueueMetricSources): Promise<CopyFacts> {
  const catalogue = sources.engine.replica(METADATA_GROUP);
  if (catalogue === undefined) return { backlogs: [], lastDrops: [] };
  const backlogs = new Map<string, Backlog>();
  const lastDrops = new Map<string, number>();
  await forEachLedTopic(sources, catalogue, (led) => {
    recordDrop(lastDrops, led.topic.name, led.counts.lastDropAtMs);
    for (const subscription of subscriptionsOf(led, catalogue))
      recordBacklog(backlogs, subscription);
  });
  const oldest = new PartialSort<Backlog>(ALERTED_MIN, (a, b) => b.oldestAgeMs - a.oldestAgeMs);
  await forEachInBatches(nodeHost, backlogs.values(), (backlog) => oldest.add(backlog));
  const replicas = [...sources.engine.replicas()];
  return {
    backlogs: oldest.sorted(),
    lastDrops: await findLastDrops(replicas, lastDrops, ALERTED_MIN),
  };
}

/** Adds the metrics of topics. The scrape's limit on queues also applies to topics, and to subscriptions. */
export async function addTopicMetrics(
  exposition: Exposition,
  sources: QueueMetricSources,
  selection: QueueSelection,
): Promise<void> {
  const catalogue = sources.engine.replica(METADATA_GROUP);
  if (catalogue === undefined) return;
  const { topicCount } = catalogue.machine.subscriptions;
  if (catalogue.isLeader && topicCount > 0) exposition.add("kqueuey_topics", topicCount);
  const { queuesMax, names } = selection;
  const busiest = new PartialSort<LedTopic>(
    queuesMax,
    (a, b) => b.counts.published - a.counts.published,
  );
  const subscriptions = new PartialSort<LedSubscription>(
    queuesMax,
    ({ counts: a }, { counts: b }) => b.lastDropAtMs - a.lastDropAtMs || b.delivered - a.delivered,
  );
  const named: LedSubscription[] = [];
  const backlogs = new Map<string, Backlog>();
  const lastDrops = new Map<string, number>();
  await forEachLedTopic(sources, catalogue, (led) => {
    if (!led.topic.isDeleted) busiest.add(led);
    recordDrop(lastDrops, led.topic.name, led.counts.lastDropAtMs);
    for (const subscription of subscriptionsOf(led, catalogue)) {
      recordBacklog(backlogs, subscription);
      if (subscription.isDraining) continue;
      subscriptions.add(subscription);
      if (names.has(subscription.labels.queue)) named.push(subscription);
    }
  });
  const replicas = [...sources.engine.replicas()];
  addDropCounters(exposition, replicas, topicCount > 0);
  const recent = await findLastDrops(replicas, lastDrops, Math.max(queuesMax, ALERTED_MIN));
  await forEachInBatches(nodeHost, recent, ([topic, atMs]) =>
    exposition.add("kqueuey_topic_last_drop_timestamp_seconds", atMs / 1_000, { topic }),
  );
  await forEachSeries(busiest.sorted(), ({ labels, counts }) =>
    exposition.add("kqueuey_topic_published_total", counts.published, labels),
  );
  await forEachSeries(subscriptions.sorted().concat(named), (each) =>
    addCopyCounters(exposition, each),
  );
  await addBacklogs(exposition, backlogs.values(), selection);
}

async function forEachLedTopic(
  sources: QueueMetricSources,
  catalogue: Replica,
  visit: (led: LedTopic) => void,
): Promise<void> {
  let rows = 0;
  for (const replica of [...sources.engine.replicas()].filter(({ isLeader }) => isLeader)) {
    const nowMs = replica.clusterNow(sources.monotonicMs());
    for (const id of replica.machine.topics.ids()) {
      const topic = catalogue.machine.subscriptions.topicById(id);
      const counts = replica.machine.topics.counts(id, nowMs);
      if (topic === undefined || counts === undefined) continue;
      visit({ topic, counts, labels: labelsOf(topic, id) });
      rows += 1 + counts.subscriptions.length;
      if (rows < ITEMS_PER_BATCH) continue;
      rows = 0;
      await yieldToEventLoop();
    }
  }
}

/** The partition that has the id of its topic continues the series that the topic had before it was partitioned. */
function labelsOf({ name, entry }: TopicEntry, id: number): LedTopic["labels"] {
  const partition = entry.partitions?.find(({ queueId }) => queueId === id);
  if (partition === undefined || id === entry.queueId) return { topic: name };
  return { topic: name, partition: partitionName(partition) };
}

function subscriptionsOf(led: LedTopic, { machine }: Replica): readonly LedSubscription[] {
  const { topic, partition } = led.labels;
  return led.counts.subscriptions.flatMap((counts) => {
    const lane = machine.subscriptions.lane(counts.id);
    if (lane === undefined) return [];
    const { queue, isDraining } = lane.subscription;
    return {
      labels: partition === undefined ? { topic, queue } : { topic, partition, queue },
      isDraining,
      counts,
    };
  });
}

/** Visits each set of labels once. Prometheus rejects duplicates, such as a topic that is recreated during a scrape. */
function forEachSeries<T extends { readonly labels: Labels }>(
  all: readonly T[],
  visit: (series: T) => void,
): Promise<void> {
  const seen = new Set<string>();
  return forEachInBatches(nodeHost, all, (series) => {
    const key = JSON.stringify(series.labels);
    if (!seen.has(key)) visit(series);
    seen.add(key);
  });
}

/** The series begin at 0 with the first topic, because `increase` does not show the first value of a series. */
function addDropCounters(
  exposition: Exposition,
  replicas: readonly Replica[],
  hasTopics: boolean,
): void {
  for (const { group, machine } of replicas) {
    const dropped: ReadonlyMap<string, number> = machine.topics.undeliverable.dropped;
    if (group === METADATA_GROUP || !(hasTopics || dropped.size > 0)) continue;
    for (const [cause, { reason }] of Object.entries(UNDELIVERABLE_REASONS)) {
      const labels = { group: String(group), reason };
      exposition.add("kqueuey_copies_dropped_total", dropped.get(cause) ?? 0, labels);
    }
  }
}

/** A topic's own counters survive a restart, and the replica's tally survives the deletion of the topic. */
async function findLastDrops(
  replicas: readonly Replica[],
  lastDrops: Map<string, number>,
  topicsMax: number,
): Promise<CopyFacts["lastDrops"]> {
  for (const { machine } of replicas)
    for (const [name, atMs] of machine.topics.undeliverable.lastDrops)
      recordDrop(lastDrops, topicNameOf(name), atMs);
  const recent = new PartialSort<[string, number]>(topicsMax, (a, b) => b[1] - a[1]);
  await forEachInBatches(nodeHost, lastDrops, (drop) => recent.add(drop));
  return recent.sorted();
}

function recordDrop(lastDrops: Map<string, number>, topic: string, atMs: number): void {
  if (atMs > (lastDrops.get(topic) ?? 0)) lastDrops.set(topic, atMs);
}

function addCopyCounters(exposition: Exposition, { labels, counts }: LedSubscription): void {
  const add = (outcome: string, count: number): void =>
    exposition.add("kqueuey_subscription_copies_total", count, { ...labels, outcome });
  add("delivered", counts.delivered);
  add("filtered", counts.filtered);
  add("dead_lettered", counts.deadLettered);
  add("dropped", counts.dropped);
}

function recordBacklog(backlogs: Map<string, Backlog>, { labels, counts }: LedSubscription): void {
  const { count, bytes, oldestAgeMs } = counts.backlog;
  if (count === 0) return;
  const key = JSON.stringify(labels);
  const known = backlogs.get(key) ?? { count: 0, bytes: 0, oldestAgeMs: 0 };
  backlogs.set(key, {
    labels,
    count: count + known.count,
    bytes: bytes + known.bytes,
    oldestAgeMs: Math.max(oldestAgeMs, known.oldestAgeMs),
  });
}

async function addBacklogs(
  exposition: Exposition,
  backlogs: Iterable<Backlog>,
  { queuesMax, names }: QueueSelection,
): Promise<void> {
  const oldest = new PartialSort<Backlog>(
    Math.max(queuesMax, ALERTED_MIN),
    (a, b) => b.oldestAgeMs - a.oldestAgeMs,
  );
  const named: Backlog[] = [];
  await forEachInBatches(nodeHost, backlogs, (backlog) => {
    oldest.add(backlog);
    if (names.has(backlog.labels.queue)) named.push(backlog);
  });
  await forEachSeries(oldest.sorted().concat(named), ({ labels, count, bytes, oldestAgeMs }) => {
    exposition.add("kqueuey_subscription_backlog_copies", count, labels);
    exposition.add("kqueuey_subscription_backlog_bytes", bytes, labels);
    exposition.add("kqueuey_subscription_oldest_seconds", oldestAgeMs / 1_000, labels);
  });
}
