/**
 * Collects the metrics about topics. As for queues, only the leader of a topic's group reports it, and each partition
 * has series of its own. A cluster that has never had a topic exports none of these metrics.
 */
import { setImmediate as yieldToEventLoop } from "node:timers/promises";
import { partitionName } from "@kqueuey/contract";
import { type CopyCounts, type TopicEntry, topicNameOf } from "@kqueuey/queue";
import { METADATA_GROUP, type Replica } from "@kqueuey/replica";
import { UNDELIVERABLE_REASONS } from "../undeliverable-log.ts";
import type { Exposition } from "./exposition.ts";
import type { QueueMetricSources, QueueSelection } from "./queue-metrics.ts";

/** The number of backlogs and of last drops that are reported for the alerts, even if the scrape asks for fewer. */
const ALERTED_MIN = 10;
/** The number of topics and subscriptions that are read per event-loop iteration. */
const ROWS_PER_BATCH = 1_000;

type Labels = Readonly<Record<string, string>>;

/** A topic, or one of its partitions, in a group that this node leads. */
interface LedTopic {
  readonly topic: TopicEntry;
  readonly labels: Labels;
  readonly counts: CopyCounts;
}

/** A subscription of such a topic. */
interface LedSubscription {
  readonly labels: Labels & { readonly queue: string };
  readonly isDraining: boolean;
  readonly counts: CopyCounts["subscriptions"][number];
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
  const { topics, subscriptions } = await readLedTopics(sources, catalogue);
  const replicas = [...sources.engine.replicas()];
  addDropCounters(exposition, replicas, topicCount > 0);
  addLastDrops(exposition, replicas, topics, Math.max(selection.queuesMax, ALERTED_MIN));
  const live = topics.filter(({ topic }) => !topic.isDeleted);
  live.sort((one, other) => other.counts.published - one.counts.published);
  for (const { labels, counts } of withDistinctLabels(live.slice(0, selection.queuesMax)))
    exposition.add("kqueuey_topic_published_total", counts.published, labels);
  subscriptions.sort(
    ({ counts: one }, { counts: other }) =>
      other.lastDropAtMs - one.lastDropAtMs || other.delivered - one.delivered,
  );
  addCopyCounters(exposition, subscriptions, selection);
  addBacklogs(exposition, subscriptions, selection);
}

async function readLedTopics(
  sources: QueueMetricSources,
  catalogue: Replica,
): Promise<{ readonly topics: LedTopic[]; readonly subscriptions: LedSubscription[] }> {
  const topics: LedTopic[] = [];
  const subscriptions: LedSubscription[] = [];
  let yieldAt = ROWS_PER_BATCH;
  for (const replica of [...sources.engine.replicas()].filter(({ isLeader }) => isLeader)) {
    const nowMs = replica.clusterNow(sources.monotonicMs());
    for (const id of replica.machine.topics.ids()) {
      const topic = catalogue.machine.subscriptions.topicById(id);
      const counts = replica.machine.topics.counts(id, nowMs);
      if (topic === undefined || counts === undefined) continue;
      const led = { topic, counts, labels: labelsOf(topic, id) };
      topics.push(led);
      subscriptions.push(...subscriptionsOf(led, catalogue));
      if (topics.length + subscriptions.length < yieldAt) continue;
      yieldAt = topics.length + subscriptions.length + ROWS_PER_BATCH;
      await yieldToEventLoop();
    }
  }
  return { topics, subscriptions };
}

/** The partition that has the id of its topic continues the series that the topic had before it was partitioned. */
function labelsOf({ name, entry }: TopicEntry, id: number): Labels {
  const partition = entry.partitions?.find(({ queueId }) => queueId === id);
  if (partition === undefined || id === entry.queueId) return { topic: name };
  return { topic: name, partition: partitionName(partition) };
}

function subscriptionsOf(led: LedTopic, { machine }: Replica): readonly LedSubscription[] {
  return led.counts.subscriptions.flatMap((counts) => {
    const lane = machine.subscriptions.lane(counts.id);
    if (lane === undefined) return [];
    const { queue, isDraining } = lane.subscription;
    return { labels: { ...led.labels, queue }, isDraining, counts };
  });
}

/** A topic that is recreated during a scrape can be read twice, and Prometheus rejects duplicate series. */
function withDistinctLabels<T extends { readonly labels: Labels }>(all: readonly T[]): Iterable<T> {
  return new Map(all.map((each) => [JSON.stringify(each.labels), each])).values();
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
function addLastDrops(
  exposition: Exposition,
  replicas: readonly Replica[],
  led: readonly LedTopic[],
  topicsMax: number,
): void {
  const last = new Map<string, number>();
  const note = (topic: string, atMs: number): void => {
    if (atMs > (last.get(topic) ?? 0)) last.set(topic, atMs);
  };
  for (const { topic, counts } of led) note(topic.name, counts.lastDropAtMs);
  for (const { machine } of replicas)
    for (const [name, atMs] of machine.topics.undeliverable.lastDrops)
      note(topicNameOf(name), atMs);
  const recent = [...last].sort(([, one], [, other]) => other - one).slice(0, topicsMax);
  for (const [topic, atMs] of recent)
    exposition.add("kqueuey_topic_last_drop_timestamp_seconds", atMs / 1_000, { topic });
}

function addCopyCounters(
  exposition: Exposition,
  subscriptions: readonly LedSubscription[],
  { queuesMax, names }: QueueSelection,
): void {
  const reported = subscriptions
    .filter(({ isDraining }) => !isDraining)
    .filter(({ labels }, at) => at < queuesMax || names.has(labels.queue));
  for (const { labels, counts } of withDistinctLabels(reported)) {
    const add = (outcome: string, count: number): void =>
      exposition.add("kqueuey_subscription_copies_total", count, { ...labels, outcome });
    add("delivered", counts.delivered);
    add("filtered", counts.filtered);
    add("dead_lettered", counts.deadLettered);
    add("dropped", counts.dropped);
  }
}

/** One series covers all subscriptions with the same names, including removed ones and those of deleted topics. */
function addBacklogs(
  exposition: Exposition,
  subscriptions: readonly LedSubscription[],
  { queuesMax, names }: QueueSelection,
): void {
  const sums = new Map<string, CopyCounts["backlog"] & Pick<LedSubscription, "labels">>();
  for (const { labels, counts } of subscriptions) {
    const { count, bytes, oldestAgeMs } = counts.backlog;
    if (count === 0) continue;
    const key = JSON.stringify(labels);
    const known = sums.get(key) ?? { count: 0, bytes: 0, oldestAgeMs: 0 };
    const oldest = Math.max(oldestAgeMs, known.oldestAgeMs);
    sums.set(key, {
      labels,
      count: count + known.count,
      bytes: bytes + known.bytes,
      oldestAgeMs: oldest,
    });
  }
  const all = [...sums.values()].sort((one, other) => other.oldestAgeMs - one.oldestAgeMs);
  for (const [at, { labels, count, bytes, oldestAgeMs }] of all.entries()) {
    if (at >= Math.max(queuesMax, ALERTED_MIN) && !names.has(labels.queue)) continue;
    exposition.add("kqueuey_subscription_backlog_copies", count, labels);
    exposition.add("kqueuey_subscription_backlog_bytes", bytes, labels);
    exposition.add("kqueuey_subscription_oldest_seconds", oldestAgeMs / 1_000, labels);
  }
}
