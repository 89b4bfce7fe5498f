/** Describes and lists topics and subscriptions. Only statistics need the data groups. */
import type { QueueMachine, Subscription, TopicEntry } from "@kqueuey/queue";
import type { CopyPermission, TopicRow } from "@kqueuey/replica";
import { METADATA_GROUP } from "@kqueuey/replica";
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
import { addRows, copyStatsOf, EMPTY_ROW, readTopicRows, topicStatsOf } from "./topic-stats.ts";

/** How long a description of topics waits for their statistics. It outlasts an election. */
const TOPIC_WAIT_MS = 3_000;
/** How long the description of a queue waits for the topics to which it is subscribed. */
const QUEUE_WAIT_MS = 1_000;

/** The collaborators of the operations on topics. */
export interface TopicDeps {
  /** Runs a function after a delay. It defaults to a real timer. */
  readonly after?: ((delayMs: number, run: () => void) => void) | undefined;
  /** The engine's port of this name. Without it, every queue accepts copies. */
  readonly acceptsCopies?: CopyPermission | undefined;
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
    const { subscriptions } = await this.#catalogue.current(context);
    const page: WantedRows[] = [];
    for (const topic of subscriptions.topics(prefix, after)) {
      if (page.length >= limit) break;
      if (topic.name !== after && isVisible?.(topic.name) !== false)
        page.push({ topic, subscriptions: [] });
    }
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
    const { queue, after } = options;
    if (queue === undefined)
      return pageOf(machine.subscriptions.topics("", after?.topic ?? ""), options);
    const topics = topicsOfQueue(machine, queue).map(({ topic, subscriptions }) => ({
      name: topic.name,
      subscriptions: subscriptions.filter(({ isDraining }) => !isDraining),
    }));
    topics.sort((one, other) => compare(one.name, other.name));
    return pageOf(topics, options);
  }

  /**
   * Returns a queue's number of subscriptions and the copies that wait for it, or undefined if it has neither. The
   * queue must stay describable while a topic is unavailable, so the copies of such a topic are left out.
   */
  async subscribedTopics(queue: string): Promise<SubscribedTopics | undefined> {
    const machine = this.#catalogue.engine.replica(METADATA_GROUP)?.machine;
    const all = machine === undefined ? [] : topicsOfQueue(machine, queue);
    if (all.length === 0) return undefined;
    const wanted = all.filter(({ topic }) => this.#hasLeaders(topic.entry));
    const rows = await this.#read(wanted, QUEUE_WAIT_MS);
    const { waiting: count, oldestAgeMs } = wanted
      .flatMap(({ subscriptions }, at) =>
        subscriptions.flatMap(({ id }) => rows[at]?.get(id) ?? []),
      )
      .reduce(addRows, EMPTY_ROW);
    const live = all.flatMap((each) => each.subscriptions).filter(({ isDraining }) => !isDraining);
    if (live.length + count === 0) return undefined;
    return { subscriptions: live.length, waiting: { count, oldestAgeMs } };
  }

  #read(wanted: readonly WantedRows[], waitMs = TOPIC_WAIT_MS): Promise<readonly TopicRows[]> {
    const { after = (ms, run) => void setTimeout(run, ms).unref() } = this.#deps;
    return readTopicRows(this.#catalogue.engine, wanted, (end) => after(waitMs, end));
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
    if (this.#deps.acceptsCopies?.(copy, local) === false) return "forbidden";
    return this.#hasLeaders(entry) ? undefined : "unavailable";
  }

  #hasLeaders(location: QueueLocation): boolean {
    return holdersOf(location).every(({ group }) => this.#catalogue.engine.leaderOf(group) !== 0);
  }
}

/** Groups a queue's subscriptions, including the draining ones, by their topics. */
function topicsOfQueue(
  { subscriptions: view }: QueueMachine,
  queue: string,
): readonly WantedRows[] {
  const byTopic = new Map<TopicEntry, Subscription[]>();
  for (const subscription of view.ofQueue(queue)) {
    const topic = view.topicById(subscription.topicId);
    if (topic !== undefined) byTopic.set(topic, [...(byTopic.get(topic) ?? []), subscription]);
  }
  return Array.from(byTopic, ([topic, subscriptions]) => ({ topic, subscriptions }));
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
