/** Describes and lists topics and subscriptions. Only statistics need the data groups. */
import { PartialSort } from "@kqueuey/base";
import type { QueueMachine, Subscription, TopicEntry } from "@kqueuey/queue";
import type { CopyPermission, TopicRow } from "@kqueuey/replica";
import { METADATA_GROUP } from "@kqueuey/replica";
import { type Host, yieldToEventLoop } from "../../host/host-port.ts";
import { forEachInBatches, ITEMS_PER_BATCH } from "../batches.ts";
import type { CallContext } from "../call-context.ts";
import { holdersOf } from "../calls/holders.ts";
import type { QueueLocation } from "../calls/queue-directory.ts";
import type {
  SubscribedTopics,
  SubscriptionDescription,
  SubscriptionPage,
  SubscriptionSelector,
  SubscriptionStats,
  TopicApi,
  TopicDescription,
  TopicSummary,
} from "../topic-api.ts";
import { describeSubscription, selectedBy, subscriptionNotFound } from "./subscription-settings.ts";
import type { TopicCatalogue } from "./topic-catalogue.ts";
import { summaryOf } from "./topic-settings.ts";
import type { TopicRows, WantedRows } from "./topic-stats.ts";
import { copyStatsOf, EMPTY_ROW, readTopicRows, topicStatsOf } from "./topic-stats.ts";

/** How long a description of topics waits for their statistics. It outlasts an election. */
const TOPIC_WAIT_MS = 3_000;
/** How long the description of a queue waits for the topics to which it is subscribed. */
const QUEUE_WAIT_MS = 1_000;

/** The collaborators of the operations on topics. */
export interface TopicDeps {
  readonly host: Host;
  /** The engine's port of this name. */
  readonly acceptsCopies: CopyPermission;
}

/** Implements the broker's operations that read topics. */
export class TopicReader {
  readonly #catalogue: TopicCatalogue;
  readonly #deps: TopicDeps;

  constructor(catalogue: TopicCatalogue, deps: TopicDeps) {
    this.#catalogue = catalogue;
    this.#deps = deps;
  }

  async describeTopic(
    context: CallContext,
    name: string,
    { withStats }: { readonly withStats: boolean },
  ): Promise<TopicDescription> {
    const topic = await this.#catalogue.find(context, name);
    const all = sortedByQueue([...topic.subscriptions, ...topic.draining]);
    const [rows] = await this.#read(withStats ? [{ topic, subscriptions: all }] : []);
    const subscriptions = all.flatMap((each) => {
      const row = rows?.get(each.id) ?? EMPTY_ROW;
      // Without a backlog, a removed subscription is only waiting for the leader to notice that.
      if (each.isDraining && row.waiting === 0) return [];
      const stats = rows && { stats: this.#statsOf(name, each, row) };
      return { ...describeSubscription(name, each), ...stats };
    });
    return { subscriptions, ...summaryOf(topic), ...topicStatsOf(rows) };
  }

  async listTopics(
    context: CallContext,
    { prefix, after, limit, withStats, isVisible }: Parameters<TopicApi["listTopics"]>[1],
  ): Promise<readonly TopicSummary[]> {
    const machine = await this.#catalogue.current(context);
    const page: WantedRows[] = [];
    await scanTopics(this.#deps.host, machine, { prefix, from: after }, (topic) => {
      if (page.length < limit && topic.name !== after && isVisible?.(topic.name) !== false)
        page.push({ topic, subscriptions: [] });
      return page.length < limit;
    });
    const rows = await this.#read(withStats ? page : []);
    return page.map(({ topic }, at) => ({ ...summaryOf(topic), ...topicStatsOf(rows[at]) }));
  }

  async describeSubscription(
    context: CallContext,
    name: string,
    selector: SubscriptionSelector,
  ): Promise<SubscriptionDescription> {
    const { subscriptions } = await this.#catalogue.find(context, name);
    const found = subscriptions.find(selectedBy(selector));
    if (found === undefined) throw subscriptionNotFound(name, selector);
    return describeSubscription(name, found);
  }

  async listTopicSubscriptions(
    context: CallContext,
    name: string,
    page: SubscriptionPage,
  ): Promise<readonly SubscriptionDescription[]> {
    return pageOf([await this.#catalogue.find(context, name)], page);
  }

  async listSubscriptions(
    context: CallContext,
    options: Parameters<TopicApi["listSubscriptions"]>[1],
  ): Promise<readonly SubscriptionDescription[]> {
    const machine = await this.#catalogue.current(context);
    const { queue, after, limit, isVisible } = options;
    const from = after?.topic ?? "";
    if (queue === undefined) {
      const page: SubscriptionDescription[] = [];
      await scanTopics(this.#deps.host, machine, { prefix: "", from }, (topic) => {
        page.push(...pageOf([topic], { ...options, limit: limit - page.length }));
        return page.length < limit;
      });
      return page;
    }
    // The first of these topics may have been the last one of the previous page.
    const first = new PartialSort<Pick<TopicEntry, "name" | "subscriptions">>(limit + 1, (a, b) =>
      compare(a.name, b.name),
    );
    await forEachInBatches(
      this.#deps.host,
      machine.subscriptions.ofQueue(queue),
      (subscription) => {
        const name = machine.subscriptions.topicById(subscription.topicId)?.name;
        if (name === undefined || name < from || subscription.isDraining) return;
        if (isVisible?.(name) !== false) first.add({ name, subscriptions: [subscription] });
      },
    );
    return pageOf(first.sorted(), options);
  }

  /**
   * Returns a queue's number of subscriptions and the copies that wait for it, or undefined if it has neither. The
   * queue must stay describable while a topic is unavailable, so the copies of such a topic are left out.
   */
  async subscribedTopics(queue: string): Promise<SubscribedTopics | undefined> {
    const machine = this.#catalogue.engine.replica(METADATA_GROUP)?.machine;
    const all = machine === undefined ? [] : await topicsOfQueue(this.#deps.host, machine, queue);
    const wanted: WantedRows[] = [];
    let live = 0;
    await forEachInBatches(this.#deps.host, all, (each) => {
      live += each.subscriptions.filter(({ isDraining }) => !isDraining).length;
      if (this.#hasLeaders(each.topic.entry)) wanted.push(each);
    });
    const rows = await this.#read(wanted, QUEUE_WAIT_MS);
    const waiting = { count: 0, oldestAgeMs: 0 };
    await forEachInBatches(this.#deps.host, wanted.entries(), ([at, { subscriptions }]) => {
      for (const { id } of subscriptions) {
        const row = rows[at]?.get(id) ?? EMPTY_ROW;
        waiting.count += row.waiting;
        waiting.oldestAgeMs = Math.max(waiting.oldestAgeMs, row.oldestAgeMs);
      }
    });
    return live + waiting.count === 0 ? undefined : { subscriptions: live, waiting };
  }

  #read(wanted: readonly WantedRows[], waitMs = TOPIC_WAIT_MS): Promise<readonly TopicRows[]> {
    return readTopicRows(this.#deps.host, this.#catalogue.engine, wanted, waitMs);
  }

  #statsOf(topic: string, subscription: Subscription, row: TopicRow): SubscriptionStats {
    const target = this.#obstacle(topic, subscription) ?? (row.isFull ? "full" : "ok");
    return { filtered: row.filtered, target, ...copyStatsOf(row) };
  }

  #obstacle(
    topic: string,
    { queue, isQueueTrusted: isTrusted }: Subscription,
  ): SubscriptionStats["target"] | undefined {
    const { local } = this.#catalogue;
    const entry = local.findQueue(queue);
    if (entry?.state !== "active") return "missing";
    const copy = { topic, queue, queueId: entry.queueId, isTrusted };
    if (!this.#deps.acceptsCopies(copy, local)) return "forbidden";
    return this.#hasLeaders(entry) ? undefined : "unavailable";
  }

  #hasLeaders(location: QueueLocation): boolean {
    return holdersOf(location).every(({ group }) => this.#catalogue.engine.leaderOf(group) !== 0);
  }
}

/** Groups a queue's subscriptions, including the draining ones, by their topics. */
async function topicsOfQueue(
  host: Host,
  { subscriptions: view }: QueueMachine,
  queue: string,
): Promise<Iterable<WantedRows>> {
  const byTopic = new Map<number, WantedRows>();
  await forEachInBatches(host, view.ofQueue(queue), (subscription) => {
    const { topicId } = subscription;
    const topic = view.topicById(topicId);
    const subscriptions = byTopic.get(topicId)?.subscriptions.concat(subscription) ?? [
      subscription,
    ];
    if (topic !== undefined) byTopic.set(topicId, { topic, subscriptions });
  });
  return byTopic.values();
}

/** Visits topics in the order of their names until `visit` returns false. A caller may see few of very many topics. */
async function scanTopics(
  host: Host,
  machine: QueueMachine,
  { prefix, from }: { readonly prefix: string; readonly from: string },
  visit: (topic: TopicEntry) => boolean,
): Promise<void> {
  let count = 0;
  for (const topic of machine.subscriptions.topics(prefix, from)) {
    if (count === ITEMS_PER_BATCH) {
      // The catalogue may change meanwhile, so the scan continues by name.
      await yieldToEventLoop(host);
      return scanTopics(host, machine, { prefix, from: topic.name }, visit);
    }
    if (!visit(topic)) return;
    count += 1;
  }
}

/** `topics` are sorted by name. */
function pageOf(
  topics: Iterable<Pick<TopicEntry, "name" | "subscriptions">>,
  {
    after = { topic: "", queue: "" },
    limit,
    isVisible,
  }: Parameters<TopicApi["listSubscriptions"]>[1],
): readonly SubscriptionDescription[] {
  const page: SubscriptionDescription[] = [];
  for (const { name, subscriptions } of topics) {
    if (page.length >= limit) break;
    if (name < after.topic || isVisible?.(name) === false) continue;
    const later = subscriptions.filter(({ queue }) => name > after.topic || queue > after.queue);
    for (const each of sortedByQueue(later).slice(0, limit - page.length))
      page.push(describeSubscription(name, each));
  }
  return page;
}

function sortedByQueue(subscriptions: readonly Subscription[]): readonly Subscription[] {
  return subscriptions.toSorted((one, other) => compare(one.queue, other.queue));
}

function compare(one: string, other: string): number {
  return Number(one > other) - Number(one < other);
}
