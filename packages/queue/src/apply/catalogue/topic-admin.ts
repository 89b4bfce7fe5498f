/**
 * Applies the commands in group 0 that change subscriptions and delete topics. Each change raises the topic's version.
 * Once the topic's groups have confirmed that version, they reject every publish that was filtered before the change.
 */

import { must } from "@kqueuey/base";
import type { RemoteQueue } from "../../format/catalogue/remote-queue.ts";
import { type QueueId, queueId } from "../../format/ids.ts";
import {
  deletedTopicName,
  isDeletedTopicName,
  isTopicName,
} from "../../format/queues/topic-names.ts";
import {
  addCounterRows,
  COUNTER_ROWS,
  type CounterRow,
  EMPTY_ARCHIVE,
  TOPIC_ROW,
} from "../../format/topics/count-archive.ts";
import {
  readForgetSubscriptions,
  readPutSubscription,
} from "../../format/topics/subscription-commands.ts";
import type { CatalogueRecord } from "../../state/catalogue/catalogue.ts";
import type { Core } from "../../state/core.ts";
import { type Call, finish, hashQueueCommand, reject } from "../call.ts";

interface Topic {
  readonly record: CatalogueRecord;
  readonly remote: RemoteQueue;
  readonly isDeleted: boolean;
}

/** Applies `putSubscription`. */
export function applyPutSubscription(core: Core, call: Call): void {
  const topic = findTopic(core, call);
  if (topic === undefined || topic.isDeleted) {
    reject(core, call, "queue-not-found");
    return;
  }
  const command = readPutSubscription(call.reader());
  const settings = must(command.settings, "the settings of a validated command");
  const { subscriptions } = core.catalogue;
  const topicId = topic.record.queueId;
  const before = subscriptions.find(topicId, settings.queue);
  if ((before?.version ?? 0) !== command.expectedVersion) {
    reject(core, call, "not-as-expected");
    return;
  }
  if (subscriptions.exceededLimit(topicId, settings) !== undefined) {
    reject(core, call, "limit-reached");
    return;
  }
  const id = before?.id ?? takeLaneIds(core);
  const createdAtMs = before?.createdAtMs ?? core.wall;
  const version = topic.remote.version + 1;
  subscriptions.put({ id, topicId, createdAtMs, version, isDraining: false, ...settings });
  core.chain.number(id);
  finishWithVersion(core, call, topic, version);
}

/** Applies `removeSubscription`. The subscription stays as a draining one until `forgetSubscriptions`. */
export function applyRemoveSubscription(core: Core, call: Call): void {
  const topic = findTopic(core, call);
  const subscription = core.catalogue.subscriptions.get(call.u48());
  if (topic === undefined || subscription?.topicId !== call.queueId || subscription.isDraining) {
    finish(call, false);
    return;
  }
  const version = topic.remote.version + 1;
  core.catalogue.subscriptions.startDraining(subscription.id, version);
  core.chain.number(subscription.id);
  finishWithVersion(core, call, topic, version);
}

/** Applies `deleteTopic`. The topic gives up its name, and stays until its subscriptions have drained. */
export function applyDeleteTopic(core: Core, call: Call): void {
  const topic = findTopic(core, call);
  if (topic === undefined || topic.isDeleted) {
    finish(call, false);
    return;
  }
  const { catalogue } = core;
  const { record, remote } = topic;
  const version = remote.version + 1;
  for (const { id, isDraining } of catalogue.subscriptions.ofTopic(record.queueId)) {
    if (!isDraining) catalogue.subscriptions.startDraining(id, version);
  }
  catalogue.rename(record, deletedTopicName(record.name, record.queueId));
  finishWithVersion(core, call, topic, version);
}

/** Applies `forgetSubscriptions`. A deleted topic that has no subscriptions left is then removed like a queue. */
export function applyForgetSubscriptions(core: Core, call: Call): void {
  const topic = findTopic(core, call);
  if (topic === undefined) {
    finish(call, false);
    return;
  }
  const { subscriptions } = core.catalogue;
  const { record, remote, isDeleted } = topic;
  let isChanged = false;
  for (const id of readForgetSubscriptions(call.reader())) {
    const found = subscriptions.get(id);
    if (found?.topicId !== record.queueId || !found.isDraining) continue;
    // Until the removal is confirmed, a stale node can still add copies to the lanes.
    if (found.version > remote.confirmed) continue;
    subscriptions.remove(found.id);
    core.chain.number(id);
    isChanged = true;
  }
  const isFinished =
    isDeleted &&
    remote.confirmed === remote.version &&
    !subscriptions.drainingTopics.has(record.queueId);
  if (isFinished) core.catalogue.setState(record, "deleting");
  // An unconfirmed version of a deleted topic would delay the creation of a new topic with its name.
  const version = remote.version + (isDeleted && !isFinished ? 0 : 1);
  if (isChanged || isFinished) finishWithVersion(core, call, topic, version);
  else finish(call, false);
}

/** Applies `archiveCounts`. It also drops the archived rows of the subscriptions that no longer exist. */
export function applyArchiveCounts(core: Core, call: Call): void {
  const { remotes, subscriptions } = core.catalogue;
  const partition = call.queueId === 0 ? undefined : remotes.draining.get(call.queueId)?.queueId;
  const topic = partition && findTopic(core, { queueId: remotes.parents.get(partition) ?? 0 });
  const before = topic?.remote.archive ?? EMPTY_ARCHIVE;
  if (topic === undefined || before.partitions.includes(call.queueId)) {
    finish(call, false);
    return;
  }
  const { record, remote } = topic;
  const rows = new Map<number, CounterRow>();
  for (const row of before.rows.concat(COUNTER_ROWS.read(call.reader()) ?? [])) {
    const known = rows.get(row.id);
    if (row.id === TOPIC_ROW || subscriptions.get(row.id)?.topicId === record.queueId)
      rows.set(row.id, known === undefined ? row : addCounterRows(known, row));
  }
  const existing = (record.partitions ?? []).map((each) => each.queueId);
  const partitions = existing.filter((id) => id === partition || before.partitions.includes(id));
  const archive = { partitions, rows: [...rows.values()] };
  finishWithVersion(core, call, { ...topic, remote: { ...remote, archive } }, remote.version);
}

function findTopic(core: Core, call: Pick<Call, "queueId">): Topic | undefined {
  const record = call.queueId === 0 ? undefined : core.catalogue.byId(call.queueId);
  if (record?.state !== "active" || record.remote === undefined || !isTopicName(record.name))
    return undefined;
  return { record, remote: record.remote, isDeleted: isDeletedTopicName(record.name) };
}

/** Takes two ids from the queue counter, one for each lane of a subscription, and returns the first. */
function takeLaneIds({ catalogue }: Core): QueueId {
  catalogue.nextQueueId += 2;
  return queueId(catalogue.nextQueueId - 2);
}

function finishWithVersion(core: Core, call: Call, topic: Topic, version: number): void {
  core.catalogue.setRemote(topic.record, { ...topic.remote, version });
  core.queueChanges += 1;
  hashQueueCommand(core, call, call.queueId);
  finish(call, true);
}
