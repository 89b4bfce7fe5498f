/**
 * Applies the administrative commands in group 0 for remote queues, whose messages are in a data group. Each change
 * raises the queue's version, and the data group applies it later (see sync-queue.ts). A name becomes active, or free
 * again, only when the data group has confirmed the creation or deletion.
 */

import { must } from "@kqueuey/base";
import type { RemoteQueue } from "../../format/catalogue/remote-queue.ts";
import { PAUSE_FLAG } from "../../format/commands/command.ts";
import type { QueueId } from "../../format/ids.ts";
import {
  changeGroups,
  changesLimits,
  readChangeGroups,
} from "../../format/limits/change-groups-command.ts";
import { changeAttributes, type QueueAttributes } from "../../format/queues/attributes.ts";
import { isTopicName } from "../../format/queues/topic-names.ts";
import type { CatalogueRecord } from "../../state/catalogue/catalogue.ts";
import type { Core } from "../../state/core.ts";
import { type Call, finish, hashQueueCommand, reject } from "../call.ts";
import { recordResumes } from "../limits/resumes.ts";
import { readCreation, readUpdate } from "../queues/queues.ts";
import { confirmPartition } from "./generations.ts";
import { addsConflictingLimit } from "./limit-conflicts.ts";
import { deleteManagedQueue } from "./managed-queues.ts";

/** Applies an administrative command if it addresses a remote queue. Returns false, having read nothing, otherwise. */
export function applyToRemoteQueue(core: Core, call: Call): boolean {
  const record = core.catalogue.byId(call.queueId as QueueId);
  if (record === undefined || record.group === core.group || !core.rules.hasDataGroups)
    return false;
  const { kind } = call;
  const { remote, state } = record;
  if (kind === "createQueue") create(core, call, record);
  // Purging or deleting a topic like a queue would lose its copies without counting them.
  else if (kind !== "setQueue" && isTopicName(record.name)) reject(core, call, "wrong-kind");
  else if (kind === "markDeleting" || kind === "deleteQueue") markDeleting(core, call, record);
  else if (kind === "confirmQueue" && state === "active") finish(call, false);
  else if (kind === "confirmQueue" || kind === "forgetQueue") reject(core, call, "wrong-state");
  else if (remote === undefined || state === "deleting") reject(core, call, "queue-not-found");
  else if (kind === "setQueue") update(core, call, record, remote);
  else if (kind === "changeGroups") updateGroups(core, call, record, remote);
  else purge(core, call, record, remote);
  return true;
}

/** Applies `confirmSync`, which names a queue or a partition. It is idempotent. */
export function applyConfirmSync(core: Core, call: Call): void {
  const confirmed = call.u48();
  const id = call.queueId as QueueId;
  const { record, partition } = core.catalogue.holder(id) ?? {};
  const remote = record?.remote;
  if (
    record === undefined ||
    remote === undefined ||
    confirmed <= (partition ?? remote).confirmed
  ) {
    finish(call, false);
    return;
  }
  if (confirmed > remote.version) {
    reject(core, call, "wrong-state");
    return;
  }
  if (partition !== undefined) {
    if (confirmPartition(core, record, { remote, id, version: confirmed })) forget(core, record);
    core.queueChanges += 1;
    hashQueueCommand(core, call, id);
    finish(call, true);
    return;
  }
  if (record.state === "reserved") core.catalogue.setState(record, "active");
  store(core, call, record, { ...remote, confirmed });
  if (record.state === "deleting" && confirmed === remote.version) forget(core, record);
}

function create(core: Core, call: Call, record: CatalogueRecord): void {
  if (record.state === "deleting") {
    reject(core, call, "queue-deleted");
    return;
  }
  if (record.remote !== undefined) {
    finish(call, false);
    return;
  }
  // The placement is already in the catalogue record.
  call.u32();
  const { creation } = readCreation(call);
  const times = { createdAtMs: core.wall, modifiedAtMs: core.wall, pausedAtMs: undefined };
  const definition = { purges: 0, ...creation, ...times };
  store(core, call, record, { definition, version: 1, confirmed: 0, purgedAtMs: undefined });
}

function update(core: Core, call: Call, record: CatalogueRecord, remote: RemoteQueue): void {
  const { definition: before } = remote;
  const changes = readUpdate(core, call, record.name, before);
  if (changes === undefined) return;
  const isPaused = call.hasMore ? call.u8() === PAUSE_FLAG.pause : undefined;
  if (isPaused === (before.pausedAtMs !== undefined)) {
    reject(core, call, "not-as-expected");
    return;
  }
  const { extra, tags } = changes;
  const attributes = withoutDeletedTarget(
    core,
    changeAttributes(before.attributes, changes.attributes),
  );
  const time =
    isPaused === undefined
      ? { modifiedAtMs: core.wall }
      : { pausedAtMs: isPaused ? core.wall : undefined };
  const definition = { ...before, attributes, extra, tags, ...time };
  redefine(core, call, record, { ...remote, definition, version: remote.version + 1 });
}

/** A command that changes nothing raises the version too, so that its reply waits for every partition. */
function updateGroups(core: Core, call: Call, record: CatalogueRecord, remote: RemoteQueue): void {
  const changes = readChangeGroups(call.reader());
  const merged = changeGroups(remote.definition.attributes, changes);
  const attributes = merged && recordResumes(merged, changes, remote);
  if (attributes === undefined) {
    reject(core, call, "limit-reached");
    return;
  }
  const time = changesLimits(changes) && { modifiedAtMs: core.wall };
  const definition = { ...remote.definition, attributes, ...time };
  redefine(core, call, record, { ...remote, definition, version: remote.version + 1 });
}

/** Stores a changed definition, unless it has a limit that conflicts with the queue's partitions. */
function redefine(core: Core, call: Call, record: CatalogueRecord, next: RemoteQueue): void {
  const before = must(record.remote, "a remote queue").definition.attributes;
  const change = { before, after: next.definition.attributes };
  if (addsConflictingLimit(core, record.partitions ?? [], change))
    reject(core, call, "not-as-expected");
  else store(core, call, record, next);
}

/** Removes a dead-letter policy whose queue has been deleted. */
function withoutDeletedTarget(core: Core, attributes: QueueAttributes): QueueAttributes {
  const target = attributes.deadLetter?.queueId;
  if (!core.rules.dropsDeletedDeadLetterTarget || target === undefined) return attributes;
  return core.catalogue.isDeleted(target) ? { ...attributes, deadLetter: undefined } : attributes;
}

function purge(core: Core, call: Call, record: CatalogueRecord, remote: RemoteQueue): void {
  const intervalMs = call.hasMore ? call.u32() : undefined;
  const sinceMs = core.now - (remote.purgedAtMs ?? Number.NEGATIVE_INFINITY);
  if (intervalMs !== undefined && sinceMs < intervalMs) {
    reject(core, call, "purged-recently");
    return;
  }
  const purgedAtMs = intervalMs === undefined ? remote.purgedAtMs : core.now;
  const definition = { ...remote.definition, purges: remote.definition.purges + 1 };
  store(core, call, record, { ...remote, definition, purgedAtMs, version: remote.version + 1 });
}

function markDeleting(core: Core, call: Call, record: CatalogueRecord): void {
  const { remote } = record;
  deleteManagedQueue(core, record);
  if (record.state === "deleting") {
    finish(call, false);
  } else if (remote === undefined) {
    // The name was only reserved, so the data group has never heard of the queue.
    forget(core, record);
    hashQueueCommand(core, call, record.queueId);
    finish(call, true);
  } else {
    core.catalogue.setState(record, "deleting");
    store(core, call, record, { ...remote, version: remote.version + 1 });
  }
}

function store(core: Core, call: Call, record: CatalogueRecord, remote: RemoteQueue): void {
  core.catalogue.setRemote(record, remote);
  core.queueChanges += 1;
  hashQueueCommand(core, call, record.queueId);
  finish(call, true);
}

function forget(core: Core, record: CatalogueRecord): void {
  core.catalogue.remove(record);
  core.rememberDeleted(record.queueId);
  core.queueChanges += 1;
}
