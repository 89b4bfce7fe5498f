/** The read-only view of the topics and subscriptions in group 0. Everything that it returns is immutable. */

import { managedNameOf } from "../../apply/catalogue/managed-queues.ts";
import type { QueueDefinition, RemoteQueue } from "../../format/catalogue/remote-queue.ts";
import type { QueueId } from "../../format/ids.ts";
import {
  deletedTopicPrefix,
  isDeletedTopicName,
  isTopicName,
  storedTopicName,
  topicNameOf,
} from "../../format/queues/topic-names.ts";
import { type CountArchive, EMPTY_ARCHIVE } from "../../format/topics/count-archive.ts";
import {
  type Subscription,
  type SubscriptionSettings,
  usesManagedQueue,
} from "../../format/topics/subscription.ts";
import type {
  Catalogue,
  CatalogueEntry,
  CatalogueRecord,
} from "../../state/catalogue/catalogue.ts";
import type { SubscriptionLimit } from "../../state/catalogue/subscription-table.ts";

/** A topic at one moment. The view returns the same object until the topic changes. */
export interface TopicEntry {
  /** The name by which users know the topic. */
  readonly name: string;
  /** The hidden queue that holds the topic's copies. */
  readonly entry: CatalogueEntry;
  readonly version: number;
  /** The highest version that all groups of the topic are known to have. */
  readonly confirmed: number;
  readonly definition: QueueDefinition;
  /** True if the topic has been deleted, and only delivers its remaining copies. */
  readonly isDeleted: boolean;
  /** The subscriptions that get new copies, in the order of their ids. */
  readonly subscriptions: readonly Subscription[];
  /** The subscriptions that have been removed and may still have copies. */
  readonly draining: readonly Subscription[];
  readonly archive: CountArchive;
}

/** The destination of one of the two lanes of a subscription. */
export interface SubscriptionLane {
  readonly subscription: Subscription;
  readonly topic: TopicEntry;
  readonly isDeadLetter: boolean;
  /** The name of the lane's queue, or "" for a dead-letter lane that leads nowhere. The queue need not exist. */
  readonly queue: string;
  /** Whether that is the managed dead-letter queue of the subscribed queue, because the subscription names none. */
  readonly isManaged: boolean;
  readonly isTrusted: boolean;
}

/** Looks up topics and subscriptions. */
export class SubscriptionsView {
  readonly #catalogue: Catalogue;
  /** Every change of a topic or its subscriptions replaces the topic's `RemoteQueue` or its catalogue entry. */
  readonly #entries = new WeakMap<RemoteQueue, TopicEntry>();

  constructor(catalogue: Catalogue) {
    this.#catalogue = catalogue;
  }

  /** The number of topics, including those that are being created. */
  get topicCount(): number {
    const { topics, deletedTopics } = this.#catalogue.remotes;
    return topics.size - deletedTopics.size;
  }

  /** Returns the topic with this name, unless it is still being created or has been deleted. */
  topic(name: string): TopicEntry | undefined {
    const topic = this.#entryOf(this.#catalogue.byName(storedTopicName(name)));
    return topic?.isDeleted === false ? topic : undefined;
  }

  /** Returns a topic by its id or that of one of its partitions, even if it has been deleted and is draining. */
  topicById(id: QueueId): TopicEntry | undefined {
    return this.#entryOf(this.#catalogue.byId(this.#catalogue.remotes.parents.get(id) ?? id));
  }

  /** Yields the topics whose names start with `prefix` and do not sort before `from`, in the order of their names. */
  *topics(prefix: string, from: string): Iterable<TopicEntry> {
    const records = this.#catalogue.activeFrom(storedTopicName(prefix), storedTopicName(from));
    for (const record of records) {
      const topic = this.#entryOf(record);
      if (topic?.isDeleted === false) yield topic;
    }
  }

  /** Returns the deleted topics that had this name and are still draining. */
  deletedTopics(name: string): readonly TopicEntry[] {
    const records = this.#catalogue.activeFrom(deletedTopicPrefix(storedTopicName(name)));
    return [...records].flatMap((record) => this.#entryOf(record) ?? []);
  }

  /** Returns the topics that have been deleted or have a draining subscription. */
  drainingTopics(): readonly TopicEntry[] {
    const { subscriptions, remotes } = this.#catalogue;
    if (subscriptions.drainingTopics.size + remotes.deletedTopics.size === 0) return [];
    const ids = new Set([...subscriptions.drainingTopics, ...remotes.deletedTopics]);
    return [...ids].flatMap((id) => this.topicById(id) ?? []);
  }

  /** Returns a queue's subscriptions, including those that are draining. */
  ofQueue(queue: string): readonly Subscription[] {
    return this.#catalogue.subscriptions.ofQueue(queue);
  }

  /** Returns the subscriptions that have this dead-letter queue and have not been removed. */
  ofDeadLetterQueue(queue: string): readonly Subscription[] {
    const { subscriptions } = this.#catalogue;
    if (!subscriptions.deadLetterUses.has(queue)) return [];
    const all = subscriptions.units().map(({ value }) => value);
    return all.filter(
      ({ deadLetterQueue, isDraining }) => deadLetterQueue === queue && !isDraining,
    );
  }

  /** Returns the ids of the existing queues that are the dead-letter queue of a subscription. */
  deadLetterQueues(): readonly QueueId[] {
    const names = [...this.#catalogue.subscriptions.deadLetterUses.keys()];
    return names.flatMap((name) => this.#catalogue.byName(name)?.queueId ?? []);
  }

  /** Resolves the id of a lane. Returns undefined if this replica does not have its subscription. */
  lane(laneId: number): SubscriptionLane | undefined {
    const { subscriptions } = this.#catalogue;
    const subscription = subscriptions.get(laneId) ?? subscriptions.get(laneId - 1);
    const topic = subscription && this.topicById(subscription.topicId);
    if (subscription === undefined || topic === undefined) return undefined;
    const isDeadLetter = subscription.id !== laneId;
    const isManaged = isDeadLetter && usesManagedQueue(subscription);
    const isNamed = isDeadLetter && !isManaged;
    const own = isManaged ? managedNameOf(subscription.queue) : subscription.queue;
    const queue = isNamed ? subscription.deadLetterQueue : own;
    const isTrusted = isNamed ? subscription.isDeadLetterTrusted : subscription.isQueueTrusted;
    return { subscription, topic, isDeadLetter, queue, isManaged, isTrusted };
  }

  /** Returns the limit for which a `putSubscription` with these settings would be rejected, if any. */
  exceededLimit(topic: QueueId, settings: SubscriptionSettings): SubscriptionLimit | undefined {
    return this.#catalogue.subscriptions.exceededLimit(topic, settings);
  }

  /** Returns the limit of the cluster of which these settings would give their creator more than remains free. */
  exceededShare(topic: QueueId, settings: SubscriptionSettings): "filters" | "bytes" | undefined {
    return this.#catalogue.subscriptions.exceededShare(topic, settings);
  }

  #entryOf(record: CatalogueRecord | undefined): TopicEntry | undefined {
    if (record?.state !== "active" || record.remote === undefined) return undefined;
    const { name, entry, remote } = record;
    const known = this.#entries.get(remote);
    if (known?.entry === entry) return known;
    if (!isTopicName(name)) return undefined;
    const all = this.#catalogue.subscriptions.ofTopic(record.queueId);
    const draining = all.filter(({ isDraining }) => isDraining);
    const topic = {
      name: topicNameOf(name),
      entry,
      version: remote.version,
      confirmed: remote.confirmed,
      definition: remote.definition,
      archive: remote.archive ?? EMPTY_ARCHIVE,
      isDeleted: isDeletedTopicName(name),
      subscriptions: draining.length === 0 ? all : all.filter(({ isDraining }) => !isDraining),
      draining,
    };
    this.#entries.set(remote, topic);
    return topic;
  }
}
