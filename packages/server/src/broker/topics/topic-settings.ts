/** Validates the settings of topics, compares them, and converts them to and from the definitions in group 0. */
import { errorWithReason, isFifoQueueName, KQueueyError, parseTopicName } from "@kqueuey/contract";
import type { Creation, TextChanges, Texts, TopicEntry } from "@kqueuey/queue";
import { changeTexts, DEFAULT_ATTRIBUTES } from "@kqueuey/queue";
import { partitionCountOf } from "../calls/holders.ts";
import { checkPartitionCount } from "../partitions/queue-partitions.ts";
import type { TopicAttributes, TopicChanges, TopicSummary } from "../topic-api.ts";

const TAGS_MAX = 50;
const FIFO_SETTINGS = ["deduplicationScope", "contentBasedDeduplication"] as const;

/** Throws if the name is invalid, or if a setting does not suit the type of the topic. */
export function checkTopicChanges(topic: string, changes: TopicChanges): void {
  const name = parseTopicName(topic);
  if (!name.ok) throw new KQueueyError("INVALID_ARGUMENT", name.reason);
  checkPartitionCount(changes.partitions ?? 1);
  const attribute = FIFO_SETTINGS.find((each) => (changes[each] ?? false) !== false);
  if (attribute === undefined || isFifoQueueName(topic)) return;
  const text = `${attribute} applies only to FIFO topics, whose names end with .fifo`;
  throw new KQueueyError("INVALID_ATTRIBUTE", text, { details: { attribute } });
}

/** Returns the settings of the hidden queue of a new topic. */
export function creationOf(topic: string, changes: TopicChanges): Creation {
  const empty = { extra: new Map(), tags: new Map() };
  const texts = changedTexts(topic, empty, changes);
  if (!isFifoQueueName(topic)) return { attributes: DEFAULT_ATTRIBUTES, ...texts };
  checkScope(topic, "topic", changes);
  const fifo = {
    deduplicationScope: changes.deduplicationScope === "messageGroup" ? "messageGroup" : "queue",
    contentBasedDeduplication: changes.contentBasedDeduplication ?? false,
  } as const;
  return { attributes: { ...DEFAULT_ATTRIBUTES, fifo }, ...texts };
}

/** Throws unless a FIFO topic with the scope `before` can have the scope and the partitions of `changes`. */
export function checkScope(
  topic: string,
  before: "topic" | "messageGroup",
  { deduplicationScope = before, partitions = 1 }: TopicChanges,
): void {
  if (deduplicationScope === "messageGroup") return;
  if (before === "messageGroup") {
    const text = `topic ${topic} deduplicates per message group, which cannot be changed back: create a new topic instead`;
    const details = { attribute: "deduplicationScope" };
    throw new KQueueyError("INVALID_ATTRIBUTE", text, { details });
  }
  if (partitions === 1) return;
  const text = `topic ${topic} deduplicates across all its message groups, which partitions cannot do: set its deduplication scope to messageGroup in the same call`;
  throw errorWithReason("deduplication-scope", text, { attribute: "partitions" });
}

/** Returns the stored attributes and tags after a change, or throws LIMIT_REACHED. */
export function changedTexts(
  topic: string,
  before: Pick<Creation, "extra" | "tags">,
  changes: TopicChanges,
): Pick<Creation, "extra" | "tags"> {
  const tags = changeTexts(before.tags, new Map(Object.entries(changes.tags ?? {})));
  if (tags === undefined || tags.size > Math.max(TAGS_MAX, before.tags.size)) {
    const text = `topic ${topic} can have at most ${TAGS_MAX} tags, of 24 KiB in total: remove some first`;
    throw new KQueueyError("LIMIT_REACHED", text, { details: { limit: "tags" } });
  }
  return { extra: changedExtra(before.extra, changes.extra), tags };
}

/** Returns the stored attributes of a topic or a subscription after a change, or throws if they are too large. */
export function changedExtra(before: Texts, changes: TopicChanges["extra"] = {}): Texts {
  const given = Object.entries(changes);
  const extra = changeTexts(
    before,
    new Map(given.map(([name, text]) => [name, text === "" ? undefined : text])),
  );
  if (extra !== undefined) return extra;
  const attribute = given[0]?.[0] ?? "";
  const text = "the policies and other stored attributes exceed 24 KiB in total: shorten them";
  throw new KQueueyError("INVALID_ATTRIBUTE", text, { details: { attribute } });
}

/** Returns the changes that turn one text map into another. */
export function textChangesBetween(before: Texts, after: Texts): TextChanges {
  const names = [...before.keys(), ...after.keys()];
  const changed = names.filter((name) => before.get(name) !== after.get(name));
  return new Map(changed.map((name) => [name, after.get(name)]));
}

/** Throws TOPIC_EXISTS unless the topic has every given setting. */
export function checkEqualTopic(topic: TopicEntry, given: TopicChanges): void {
  const attribute = differingSetting(topic, given);
  if (attribute === undefined) return;
  const text = `topic ${topic.name} already exists with a different value of ${attribute}: set the topic's attributes to change it`;
  throw new KQueueyError("TOPIC_EXISTS", text, { details: { attribute } });
}

function differingSetting(topic: TopicEntry, given: TopicChanges): string | undefined {
  const { fifo, partitions } = attributesOf(topic);
  const { extra, tags } = topic.definition;
  if ((given.partitions ?? partitions) !== partitions) return "partitions";
  if (Object.entries(given.tags ?? {}).some(([key, value]) => tags.get(key) !== value))
    return "tags";
  return (
    (fifo && FIFO_SETTINGS.find((name) => (given[name] ?? fifo[name]) !== fifo[name])) ??
    Object.entries(given.extra ?? {}).find(([name, text]) => (extra.get(name) ?? "") !== text)?.[0]
  );
}

/** Returns the attributes of a topic as the broker describes them. */
export function attributesOf({ definition, entry }: TopicEntry): TopicAttributes {
  const { fifo } = definition.attributes;
  const deduplicationScope = fifo?.deduplicationScope === "messageGroup" ? "messageGroup" : "topic";
  return { fifo: fifo && { ...fifo, deduplicationScope }, partitions: partitionCountOf(entry) };
}

/** Describes a topic without its statistics. */
export function summaryOf(topic: TopicEntry): TopicSummary {
  const { name, definition, entry, subscriptions } = topic;
  return {
    name,
    attributes: attributesOf(topic),
    extra: Object.fromEntries(definition.extra),
    tags: Object.fromEntries(definition.tags),
    createdAtMs: definition.createdAtMs,
    modifiedAtMs: definition.modifiedAtMs,
    subscriptionCount: subscriptions.length,
    isRepartitioning: entry.partitions?.some(({ stage }) => stage !== "open") === true,
  };
}
