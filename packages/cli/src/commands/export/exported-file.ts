/**
 * Builds the declared file that describes a cluster.
 *
 * Applying the file to the same cluster must change nothing. `apply` replaces a schedule or a subscription as a whole,
 * so one that the file cannot express completely is left out completely. Everything that is left out is named.
 */
import type { Schedule, Subscription, TopicSummary } from "@kqueuey/client";
import { errorMessage, FIFO_DEFAULTS, LONG_MS, ownerOfManagedQueue } from "@kqueuey/contract";
import { findZoneAmbiguity, readDeclarations } from "@kqueuey/server";
import { type Inventory, indexSubscriptions, type StoredQueue } from "../apply/inventory.ts";
import { type Subject, subjectOf } from "../apply/step.ts";
import {
  queueSettings,
  scheduleSettings,
  subscriptionSettings,
  topicSettings,
  unlessEmpty,
} from "./settings.ts";
import { formatYaml, type Mapping } from "./yaml-text.ts";

/** A schedule or a subscription that the file leaves out completely. */
interface OmittedEntry {
  readonly subject: Subject;
  readonly reason: string;
}

/** The content of a declared file. */
export interface ExportedFile {
  readonly content: Mapping;
  /** Names each thing that the cluster has and the file cannot express. */
  readonly omitted: readonly string[];
  /** The schedules and subscriptions among those things. */
  readonly omittedEntries: readonly OmittedEntry[];
}

/** The state of one export. */
interface Draft {
  /** The queues of the file, each with the dead-letter queue that it has been given so far. */
  readonly queues: Map<string, string | undefined>;
  readonly omitted: string[];
  readonly omittedEntries: OmittedEntry[];
}

/** A managed dead-letter queue inherits its owner's retention period, and at least this one. */
const MANAGED_RETENTION_MS = 14 * 86_400_000;

/** Returns the file for an inventory. */
export function exportedFileOf(inventory: Inventory): ExportedFile {
  const chosen = inventory.queues.filter(({ name }) => ownerOfManagedQueue(name) === undefined);
  const draft: Draft = {
    queues: new Map(chosen.map(({ name }) => [name, undefined])),
    omitted: [],
    omittedEntries: [],
  };
  const queues = Object.fromEntries(chosen.map((queue) => [queue.name, exportQueue(draft, queue)]));
  const owners = new Map(chosen.map((queue) => [queue.name, queue]));
  for (const queue of inventory.queues) {
    const owner = owners.get(ownerOfManagedQueue(queue.name) ?? "");
    if (owner !== undefined) omitManagedSettings(draft, queue, owner);
  }
  const byTopic = indexSubscriptions(inventory.subscriptions, ({ topic }) => [topic]);
  const topics = Object.fromEntries(
    inventory.topics.map((topic) => [
      topic.name,
      exportTopic(draft, topic, byTopic.get(topic.name) ?? []),
    ]),
  );
  const { omitted, omittedEntries } = draft;
  return { content: { queues, topics: unlessEmpty(topics) }, omitted, omittedEntries };
}

function omitEntry(draft: Draft, subject: Subject, reason: string): void {
  const article = subject.subscription === undefined ? "" : "the ";
  draft.omitted.push(`${article}${subjectOf(subject)}, because ${reason}`);
  draft.omittedEntries.push({ subject, reason });
}

function exportQueue(draft: Draft, queue: StoredQueue): Mapping {
  const { name, attributes } = queue;
  omitUndeclarable(draft, queue, `queue ${name}`);
  const problem = findDeadLetterProblem(draft, queue);
  if (problem === undefined) draft.queues.set(name, attributes.deadLetter?.queue);
  else
    draft.omitted.push(
      `the dead-letter queue and the attempts of queue ${name}, because ${problem}`,
    );
  // A node reports this value for every longer period.
  const isRetentionUnknown = attributes.retentionMs === LONG_MS;
  if (isRetentionUnknown)
    draft.omitted.push(`the retention of queue ${name}, because it is at least 49.7 days`);
  const schedules = Object.fromEntries(
    queue.schedules.map((each) => [each.name, exportSchedule(draft, queue, each)]),
  );
  return {
    ...queueSettings(name, attributes),
    ...(isRetentionUnknown && { retention: undefined }),
    ...(problem !== undefined && { deadLetter: undefined, attempts: undefined }),
    schedules: unlessEmpty(schedules),
  };
}

function omitUndeclarable(
  { omitted }: Draft,
  {
    tags,
    awsAttributes = [],
    pausedAtMs,
    pausedGroups,
  }: Pick<StoredQueue, "tags" | "awsAttributes" | "pausedAtMs" | "pausedGroups">,
  subject: string,
): void {
  if (pausedAtMs !== undefined) omitted.push(`the pause of ${subject}`);
  if (pausedGroups !== undefined)
    omitted.push(`the pauses of message groups of ${subject} (${pausedGroups})`);
  for (const [kind, names] of Object.entries({
    tags: Object.keys(tags),
    "AWS attributes": awsAttributes,
  }))
    if (names.length > 0) omitted.push(`the ${kind} of ${subject} (${names.join(", ")})`);
}

function findDeadLetterProblem(
  { queues }: Draft,
  { name, attributes }: StoredQueue,
): string | undefined {
  const target = attributes.deadLetter?.queue;
  if (target === undefined || (ownerOfManagedQueue(target) ?? target) === name) return undefined;
  if (!queues.has(target)) return `queue ${target} is not in the file`;
  const chain = new Set<string>();
  for (
    let next: string | undefined = target;
    next !== undefined && !chain.has(next);
    next = queues.get(next)
  )
    chain.add(next);
  return chain.has(name) ? `the dead letters of queue ${target} lead back to it` : undefined;
}

function exportSchedule(draft: Draft, queue: StoredQueue, schedule: Schedule): Mapping | undefined {
  const subject = { queue: queue.name, schedule: schedule.name };
  const settings = checkedSchedule(queue, schedule);
  if (typeof settings === "string") {
    omitEntry(draft, subject, settings);
    return undefined;
  }
  if (schedule.isPaused) draft.omitted.push(`the pause of ${subjectOf(subject)}`);
  return settings;
}

/**
 * Returns the keys of a schedule, or the reason why a file cannot declare it. A stored schedule may no longer be valid
 * as a new one, for example after its queue's size limit was lowered.
 */
function checkedSchedule({ name, attributes }: StoredQueue, schedule: Schedule): Mapping | string {
  const settings = scheduleSettings(schedule);
  if (typeof settings === "string") return settings;
  const queue = {
    maximumMessageSize: attributes.maximumMessageBytes,
    schedules: { [schedule.name]: settings },
  };
  try {
    readDeclarations("", () => Buffer.from(formatYaml({ queues: { [name]: queue } })));
  } catch (error) {
    // The line numbers are not those of the exported file.
    return errorMessage(error).replace(/^ *:\d+: /gm, "");
  }
  return findZoneAmbiguity(schedule.timeZone ?? "") ?? settings;
}

function omitManagedSettings(draft: Draft, queue: StoredQueue, owner: StoredQueue): void {
  const subject = `the dead letters of queue ${owner.name}`;
  omitUndeclarable(draft, queue, subject);
  // The cluster chooses the deduplication scope, which cannot be changed.
  const fifo = queue.attributes.fifo && {
    ...queue.attributes.fifo,
    deduplicationScope: FIFO_DEFAULTS.deduplicationScope,
  };
  const { retentionMs: ownerMs } = owner.attributes;
  const inheritedMs = ownerMs === 0 ? 0 : Math.max(MANAGED_RETENTION_MS, ownerMs);
  // Below feature level 11, the period can differ from the owner's although nothing records that a user has set it.
  const isInherited =
    queue.hasOwnRetention !== true && queue.attributes.retentionMs === inheritedMs;
  const changed = Object.entries({
    ...queueSettings(queue.name, { ...queue.attributes, fifo }),
    retention: isInherited ? undefined : true,
    attempts: undefined,
  })
    .filter(([, value]) => value !== undefined)
    .map(([key]) => key);
  if (changed.length > 0) draft.omitted.push(`the settings of ${subject} (${changed.join(", ")})`);
  const reason = "a file cannot declare a managed dead-letter queue";
  for (const { name } of queue.schedules)
    omitEntry(draft, { queue: queue.name, schedule: name }, reason);
}

function exportTopic(
  draft: Draft,
  topic: TopicSummary,
  subscriptions: readonly Subscription[],
): Mapping {
  omitUndeclarable(draft, topic, `topic ${topic.name}`);
  const byQueue = subscriptions
    .toSorted((one, other) => (one.queue < other.queue ? -1 : 1))
    .map((each) => [each.queue, exportSubscription(draft, each)] as const);
  return {
    ...topicSettings(topic.attributes),
    subscriptions: unlessEmpty(Object.fromEntries(byQueue)),
  };
}

function exportSubscription(draft: Draft, subscription: Subscription): Mapping | undefined {
  const { topic, queue, deadLetterQueue = queue } = subscription;
  const missing = [queue, deadLetterQueue].find((name) => !draft.queues.has(name));
  if (missing === undefined) return subscriptionSettings(subscription);
  omitEntry(draft, { topic, subscription: queue }, `queue ${missing} is not in the file`);
  return undefined;
}
