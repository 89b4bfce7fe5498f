/**
 * The subscriptions in group 0, with their indexes and the totals that their limits need. Each subscription is its own
 * checkpoint unit. Its id comes from the queue counter, so it shares the unit kind of the catalogue records.
 */
import { type ByteReader, type ByteWriter, encodeWith, must } from "@kqueuey/base";
import type { QueueId } from "../../format/ids.ts";
import {
  SUBSCRIPTION,
  SUBSCRIPTION_LIMITS,
  SUBSCRIPTION_SETTINGS,
  type Subscription,
  type SubscriptionSettings,
} from "../../format/topics/subscription.ts";
import { sortedEntries } from "../units/sorted-entries.ts";
import { TrackedUnit, UNIT_KIND, type Unit, type UnitTracker, unitKey } from "../units/units.ts";

/** The first byte of a subscription's unit. The versions of catalogue records are lower. */
export const SUBSCRIPTION_UNIT_VERSION = 16;

/** The name of a limit that a change of a subscription can exceed. */
export type SubscriptionLimit =
  "perTopic" | "recordsPerTopic" | "filtersPerTopic" | "filters" | "bytes";

class SubscriptionUnit extends TrackedUnit {
  readonly key: number;
  value: Subscription;
  /** The size with which the subscription counts towards the limit. */
  bytes: number;

  constructor(value: Subscription) {
    super();
    this.key = unitKey(UNIT_KIND.catalogue, value.id);
    this.value = value;
    this.bytes = sizeOf(value);
  }

  encode(writer: ByteWriter): void {
    writer.u8(SUBSCRIPTION_UNIT_VERSION);
    SUBSCRIPTION.write(writer, this.value);
  }
}

/** The subscriptions of one topic. */
interface TopicIndex {
  readonly all: Set<Subscription>;
  /** The subscriptions that are not draining, by the name of their queue. */
  readonly live: Map<string, Subscription>;
  /** The number of live subscriptions that have a filter. */
  filters: number;
}

/** What the subscriptions of one creator count towards the limits of the cluster. */
type Usage = Record<"filters" | "bytes", number>;

/** All subscriptions, indexed by id, by topic and by queue. */
export class SubscriptionTable {
  /** The topics that have a draining subscription. The order differs between replicas. */
  readonly drainingTopics: Set<QueueId> = new Set();
  /** The number of subscriptions that name each dead-letter queue. */
  readonly deadLetterUses: Map<string, number> = new Map();
  readonly #units: UnitTracker;
  readonly #byId = new Map<number, SubscriptionUnit>();
  readonly #byTopic = new Map<number, TopicIndex>();
  readonly #byQueue = new Map<string, Set<Subscription>>();
  readonly #byCreator = new Map<string, Usage>();
  #filters = 0;
  #bytes = 0;

  constructor(units: UnitTracker) {
    this.#units = units;
  }

  get(id: number): Subscription | undefined {
    return this.#byId.get(id)?.value;
  }

  /** Returns a queue's subscription to a topic, unless it is draining. */
  find(topic: number, queue: string): Subscription | undefined {
    return this.#byTopic.get(topic)?.live.get(queue);
  }

  /** Returns a topic's subscriptions, including those that are draining, in the order of their ids. */
  ofTopic(topic: number): readonly Subscription[] {
    return sortedById(this.#byTopic.get(topic)?.all);
  }

  /** The same for the subscriptions of a queue. */
  ofQueue(queue: string): readonly Subscription[] {
    return sortedById(this.#byQueue.get(queue));
  }

  /** Returns the limit that would be exceeded if the topic's subscription of `settings.queue` had these settings. */
  exceededLimit(topic: number, settings: SubscriptionSettings): SubscriptionLimit | undefined {
    const index = this.#byTopic.get(topic) ?? emptyIndex();
    const before = index.live.get(settings.queue);
    if (before === undefined) {
      if (index.live.size >= SUBSCRIPTION_LIMITS.perTopic) return "perTopic";
      if (index.all.size >= SUBSCRIPTION_LIMITS.recordsPerTopic) return "recordsPerTopic";
    }
    if (settings.filter !== "" && (before?.filter ?? "") === "") {
      if (index.filters >= SUBSCRIPTION_LIMITS.filtersPerTopic) return "filtersPerTopic";
      if (this.#filters >= SUBSCRIPTION_LIMITS.filters) return "filters";
    }
    const growth = sizeOf(settings) - (this.#byId.get(before?.id ?? 0)?.bytes ?? 0);
    return this.#bytes + growth > SUBSCRIPTION_LIMITS.bytes ? "bytes" : undefined;
  }

  /** Returns the limit of the cluster of which these settings would give their creator more than remains free. */
  exceededShare(topic: number, settings: SubscriptionSettings): keyof Usage | undefined {
    const before = this.#byId.get(this.find(topic, settings.queue)?.id ?? 0);
    const own = this.#byCreator.get(settings.createdBy);
    const exceeds = (limit: keyof Usage, used: number, growth: number): boolean =>
      growth > 0 && (own?.[limit] ?? 0) + growth > SUBSCRIPTION_LIMITS[limit] - used - growth;
    const addsFilter = settings.filter !== "" && (before?.value.filter ?? "") === "";
    if (exceeds("filters", this.#filters, Number(addsFilter))) return "filters";
    return exceeds("bytes", this.#bytes, sizeOf(settings) - (before?.bytes ?? 0))
      ? "bytes"
      : undefined;
  }

  /** Adds a subscription, or replaces the one that has its id. */
  put(value: Subscription): void {
    const known = this.#byId.get(value.id);
    if (known !== undefined) {
      this.#replace(known, value, sizeOf(value));
      return;
    }
    const unit = new SubscriptionUnit(value);
    this.#index(unit);
    this.#units.add(unit);
  }

  /** Marks a subscription as draining from this version of its topic on. */
  startDraining(id: QueueId, version: number): void {
    const unit = must(this.#byId.get(id), "the subscription");
    this.#replace(unit, { ...unit.value, version, isDraining: true }, unit.bytes);
  }

  remove(id: QueueId): void {
    const unit = must(this.#byId.get(id), "the subscription");
    this.#unindex(unit);
    this.#units.remove(unit);
  }

  units(): readonly (Unit & { readonly value: Subscription })[] {
    return sortedEntries(this.#byId).map(([, unit]) => unit);
  }

  /** Loads a subscription from the rest of its checkpoint unit. Returns false if it is malformed or a duplicate. */
  load(id: number, reader: ByteReader): boolean {
    const value = SUBSCRIPTION.read(reader);
    if (value?.id !== id || reader.remaining > 0) return false;
    if (!value.isDraining && this.find(value.topicId, value.queue) !== undefined) return false;
    const unit = new SubscriptionUnit(value);
    unit.saved = true;
    this.#index(unit);
    return true;
  }

  #replace(unit: SubscriptionUnit, value: Subscription, bytes: number): void {
    this.#units.touch(unit);
    this.#unindex(unit);
    unit.value = value;
    unit.bytes = bytes;
    this.#index(unit);
  }

  #index(unit: SubscriptionUnit): void {
    const { value } = unit;
    const index = this.#byTopic.get(value.topicId) ?? emptyIndex();
    const ofQueue = this.#byQueue.get(value.queue) ?? new Set<Subscription>();
    this.#byId.set(value.id, unit);
    this.#byTopic.set(value.topicId, index);
    this.#byQueue.set(value.queue, ofQueue.add(value));
    index.all.add(value);
    if (value.isDraining) this.drainingTopics.add(value.topicId);
    else index.live.set(value.queue, value);
    this.#count(unit, index, 1);
  }

  #unindex(unit: SubscriptionUnit): void {
    const { value } = unit;
    const index = must(this.#byTopic.get(value.topicId), "the index of the topic");
    const ofQueue = must(this.#byQueue.get(value.queue), "the index of the queue");
    this.#byId.delete(value.id);
    ofQueue.delete(value);
    index.all.delete(value);
    if (!value.isDraining) index.live.delete(value.queue);
    if (ofQueue.size === 0) this.#byQueue.delete(value.queue);
    if (index.all.size === 0) this.#byTopic.delete(value.topicId);
    if (index.all.size === index.live.size) this.drainingTopics.delete(value.topicId);
    this.#count(unit, index, -1);
  }

  #count({ value, bytes }: SubscriptionUnit, index: TopicIndex, sign: 1 | -1): void {
    this.#bytes += sign * bytes;
    const own = this.#byCreator.get(value.createdBy) ?? { filters: 0, bytes: 0 };
    own.bytes += sign * bytes;
    if (own.bytes > 0) this.#byCreator.set(value.createdBy, own);
    else this.#byCreator.delete(value.createdBy);
    const uses = (this.deadLetterUses.get(value.deadLetterQueue) ?? 0) + sign;
    if (uses > 0 && value.deadLetterQueue !== "")
      this.deadLetterUses.set(value.deadLetterQueue, uses);
    else this.deadLetterUses.delete(value.deadLetterQueue);
    if (value.isDraining || value.filter === "") return;
    own.filters += sign;
    index.filters += sign;
    this.#filters += sign;
  }
}

function emptyIndex(): TopicIndex {
  return { all: new Set(), live: new Map(), filters: 0 };
}

function sortedById(subscriptions: Iterable<Subscription> = []): readonly Subscription[] {
  return [...subscriptions].sort((one, other) => one.id - other.id);
}

function sizeOf(settings: SubscriptionSettings): number {
  return encodeWith(SUBSCRIPTION_SETTINGS, settings).length + SUBSCRIPTION_LIMITS.overheadBytes;
}
