/** Estimates the heap that queues, topics and subscriptions use in 64-bit V8 while they hold no messages. */

import { ByteReader } from "@kqueuey/base";
import { type CommandKind, fieldsOffset } from "../../format/commands/command.ts";
import type { QueueId } from "../../format/ids.ts";
import {
  changeGroups,
  changesLimits,
  readChangeGroups,
} from "../../format/limits/change-groups-command.ts";
import { readPartitionQueue } from "../../format/partitions/partition-commands.ts";
import {
  changeAttributes,
  changeTexts,
  decodeAttributes,
  decodeTexts,
  type Texts,
} from "../../format/queues/attributes.ts";
import { SETTING_PREFIX } from "../../format/queues/setting-prefix.ts";
import type { SubscriptionSettings } from "../../format/topics/subscription.ts";
import { readPutSubscription } from "../../format/topics/subscription-commands.ts";
import type { Creation } from "../../state/catalogue/catalogue.ts";
import type { Core } from "../../state/core.ts";
import type { QueueState } from "../../state/queue.ts";

/** The sizes include what the node keeps outside the state machine, such as statistics. */
const BYTES = {
  catalogueRecord: 1_500,
  partition: 300,
  subscription: 900,
  queue: 3_000,
  jobs: 4_000,
  groups: 3_000,
  history: 1_000,
  topic: 1_500,
  text: 100,
  groupOverride: 500,
  pausedGroup: 450,
  resume: 250,
} as const;
/** Settings may always grow to this size, so that an operator can add a policy or a filter on a full node. */
const SMALL_SETTINGS_BYTES = 3_072;

/** Returns the size of a queue or partition in the Raft group that stores it. */
export function queueDefinitionBytes(queue: QueueState): number {
  return (
    BYTES.queue +
    settingsBytes(queue) +
    (queue.jobs === undefined ? 0 : BYTES.jobs) +
    (queue.groups === undefined ? 0 : BYTES.groups) +
    (queue.history === undefined ? 0 : BYTES.history) +
    (queue.topic === undefined ? 0 : BYTES.topic)
  );
}

/** Returns the size of a queue or topic in the catalogue, with its subscriptions. */
export function catalogueBytes({ catalogue }: Core, id: QueueId): number {
  const record = catalogue.byId(id);
  if (record === undefined) return 0;
  let bytes = BYTES.catalogueRecord + (record.partitions?.length ?? 0) * BYTES.partition;
  for (const each of catalogue.subscriptions.ofTopic(id)) bytes += subscriptionBytes(each);
  const settings = record.remote?.definition ?? record.creation;
  return bytes + (settings === undefined ? 0 : settingsBytes(settings));
}

/** Whether a validated command would add a definition or enlarge one. Cluster settings, such as keys, are exempt. */
export function growsDefinitions(
  core: Core,
  kind: CommandKind,
  id: QueueId | 0,
  command: Uint8Array,
): boolean {
  const { catalogue } = core;
  const reader = new ByteReader(command, fieldsOffset(command));
  if (kind === "reserveQueue") {
    // The Raft group precedes the name.
    reader.skip(2);
    const name = reader.text();
    return !name.startsWith(SETTING_PREFIX) && catalogue.byName(name) === undefined;
  }
  const record = id === 0 ? undefined : catalogue.byId(id);
  if (record === undefined || record.name.startsWith(SETTING_PREFIX)) return false;
  if (kind === "partitionQueue")
    return readPartitionQueue(reader).count > (record.partitions?.length ?? 1);
  if (kind === "putSubscription") {
    const { settings } = readPutSubscription(reader);
    const known = settings && catalogue.subscriptions.find(id, settings.queue);
    if (settings === undefined || known === undefined) return true;
    return subscriptionBytes(settings) > Math.max(subscriptionBytes(known), SMALL_SETTINGS_BYTES);
  }
  const known = record.remote?.definition ?? core.queues.get(id);
  const changed = known && changedSettings(known, kind, reader);
  if (known === undefined || changed === undefined) return false;
  return settingsBytes(changed) > Math.max(settingsBytes(known), SMALL_SETTINGS_BYTES);
}

/** Returns the settings after a command that may be refused for their size. */
function changedSettings(
  known: Creation,
  kind: CommandKind,
  reader: ByteReader,
): Creation | undefined {
  if (kind === "changeGroups") {
    const changes = readChangeGroups(reader);
    // An operator must be able to pause a tenant on a full node, and the list of pauses is bounded.
    const attributes = changesLimits(changes) ? changeGroups(known.attributes, changes) : undefined;
    return attributes && { attributes, extra: known.extra, tags: known.tags };
  }
  if (kind !== "setQueue") return undefined;
  const attributes = changeAttributes(known.attributes, decodeAttributes(reader));
  const extra = changeTexts(known.extra, decodeTexts(reader)) ?? known.extra;
  const tags = changeTexts(known.tags, decodeTexts(reader)) ?? known.tags;
  return { attributes, extra, tags };
}

function settingsBytes({ attributes, extra, tags }: Creation): number {
  const overrides = attributes.jobs?.groupOverrides?.length ?? 0;
  const pauses = attributes.jobs?.pausedGroups?.length ?? 0;
  const groupBytes = overrides * BYTES.groupOverride + pauses * BYTES.pausedGroup;
  const resumeBytes = (attributes.jobs?.resumes?.recent.length ?? 0) * BYTES.resume;
  return groupBytes + resumeBytes + textsBytes(extra) + textsBytes(tags);
}

function subscriptionBytes({ filter, extra }: SubscriptionSettings): number {
  return BYTES.subscription + 2 * filter.length + textsBytes(extra);
}

function textsBytes(texts: Texts): number {
  let bytes = 0;
  for (const [name, value] of texts) bytes += BYTES.text + 2 * (name.length + value.length);
  return bytes;
}
