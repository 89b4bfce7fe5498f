/**
 * Applies `syncQueue` in a data group. A former leader of group 0 may deliver a command at any later time, so a version
 * that the group has already passed must change nothing.
 */

import { ByteReader } from "@kqueuey/base";
import { decodeSyncQueue, type SyncQueueCommand } from "../../format/catalogue/sync-commands.ts";
import type { QueueId } from "../../format/ids.ts";
import { changeAttributes, withJobs } from "../../format/queues/attributes.ts";
import type { Core } from "../../state/core.ts";
import type { QueueState } from "../../state/queue.ts";
import { type Call, finish, hashQueueCommand, reject } from "../call.ts";
import { raiseLevelFor } from "../levels/raise-level.ts";
import { applyNewResumes } from "../limits/resumes.ts";
import { addNewQueue, deleteQueue, discardQueue, purgeMessages, setAttributes } from "./queues.ts";

type Wanted = NonNullable<SyncQueueCommand["queue"]>;

/** Applies `syncQueue`. The outcome `done` means that the group has this version or a later one. */
export function applySyncQueue(core: Core, call: Call): void {
  const id = call.queueId as QueueId;
  const command = decodeSyncQueue(new ByteReader(call.data, call.at));
  const { version, queue: wanted, isRetirement } = command;
  const queue = core.queues.get(id);
  // Group 0 holds a remote queue's messages only if the queue was there before it was partitioned.
  if (core.group === 0 && (queue === undefined ? !core.rules.hasPartitions : !queue.synced)) {
    reject(core, call, "wrong-group");
    return;
  }
  if (isRetirement === true || wanted?.partition !== undefined)
    raiseLevelFor(core, "hasPartitions");
  if (isRetirement === true) {
    retire(core, call, command.createdBelow);
    return;
  }
  if (queue === undefined && wasDeleted(core, id)) {
    if (wanted === undefined) finish(call, false);
    else reject(core, call, "queue-deleted");
    return;
  }
  if (version <= (queue?.synced?.version ?? 0)) {
    finish(call, false);
    return;
  }
  core.createdBelow = Math.max(core.createdBelow, command.createdBelow);
  if (wanted !== undefined) update(core, queue ?? create(core, id, wanted), version, wanted);
  else if (queue !== undefined) deleteQueue(core, queue);
  // The deletion has overtaken the creation, which may still arrive.
  else core.rememberDeleted(id);
  hashQueueCommand(core, call, id);
  core.chain.number(version);
  finish(call, true);
}

/**
 * Deletes a drained partition. It may have the id of its queue, so it is not listed as deleted: dead letters for that
 * id must go on to the newer partitions. `createdBelow` protects it from a late creation instead.
 */
function retire(core: Core, call: Call, createdBelow: number): void {
  const queue = core.queues.get(call.queueId);
  core.createdBelow = Math.max(core.createdBelow, createdBelow);
  if (queue !== undefined) discardQueue(core, queue);
  hashQueueCommand(core, call, call.queueId);
  finish(call, queue !== undefined);
}

/** The list of deleted queues is bounded, and `createdBelow` covers the ids that have left it. */
function wasDeleted(core: Core, id: QueueId): boolean {
  if (core.remnants.has(id)) return true;
  return core.group === 0 || id < core.createdBelow || core.deletedQueues.includes(id);
}

function create(core: Core, id: QueueId, wanted: Wanted): QueueState {
  const { name, placement, definition, partition } = wanted;
  const queue = addNewQueue(core, id, { name, placement, creation: definition });
  queue.nextSequence = partition?.role.firstNumber ?? 1;
  queue.nextToken = queue.nextSequence;
  return queue;
}

function update(core: Core, queue: QueueState, version: number, wanted: Wanted): void {
  const { definition, partition } = wanted;
  const { purges, pausedAtMs } = definition;
  core.touch(queue);
  if (purges > (queue.synced?.purges ?? purges)) purgeMessages(core, queue);
  // The definition is complete, so a job attribute that it lacks has been turned off.
  const resumesBefore = queue.attributes.jobs?.resumes;
  const before = withJobs(queue.attributes, undefined);
  setAttributes(core, queue, changeAttributes(before, definition.attributes), definition.extra);
  applyNewResumes(core, queue, resumesBefore);
  queue.tags = definition.tags;
  queue.createdAtMs = definition.createdAtMs;
  queue.modifiedAtMs = definition.modifiedAtMs;
  const isPaused = pausedAtMs !== undefined;
  if (queue.synced?.isPaused === true && !isPaused) core.wake(queue);
  queue.synced = { version, purges, isPaused };
  queue.topic?.sync(version, wanted.subscriptions, wanted.draining);
  queue.partition = partition?.role;
  if (partition?.isSealed !== true || queue.sealedAtMs !== undefined) return;
  queue.sealedAtMs = core.now;
  queue.keepsGroups = partition.keepsGroups === true;
  // The long polls that wait here must go on to the newer partitions.
  core.wake(queue);
}
