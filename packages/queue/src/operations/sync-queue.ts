/**
 * Applies `syncQueue` in a data group. A former leader of group 0 may deliver a command at any later time, so a version
 * that the group has already passed must change nothing.
 */
import { ByteReader } from "@kqueuey/base";
import { changeAttributes } from "../commands/attributes.ts";
import { decodeSyncQueue, type SyncQueueCommand } from "../commands/sync-commands.ts";
import type { Core } from "../core.ts";
import type { QueueId } from "../ids.ts";
import type { QueueState } from "../queue.ts";
import { type Call, finish, reject } from "./call.ts";
import {
  addNewQueue,
  deleteQueue,
  hashQueueCommand,
  removeAllMessages,
  setAttributes,
} from "./queues.ts";

type Wanted = NonNullable<SyncQueueCommand["queue"]>;

/** Applies `syncQueue`. The outcome `done` means that the group has this version or a later one. */
export function applySyncQueue(core: Core, call: Call): void {
  if (core.group === 0) {
    reject(core, call, "wrong-group");
    return;
  }
  const id = call.queueId as QueueId;
  const command = decodeSyncQueue(new ByteReader(call.data, call.at));
  const { version, queue: wanted } = command;
  const queue = core.queues.get(id);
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

/** The list of deleted queues is bounded, and `createdBelow` covers the ids that have left it. */
function wasDeleted(core: Core, id: QueueId): boolean {
  return id < core.createdBelow || core.deletedQueues.includes(id);
}

function create(core: Core, id: QueueId, { name, placement, definition }: Wanted): QueueState {
  return addNewQueue(core, id, { name, placement, creation: definition });
}

function update(core: Core, queue: QueueState, version: number, { definition }: Wanted): void {
  const { purges, pausedAtMs } = definition;
  core.touch(queue);
  if (purges > (queue.synced?.purges ?? purges)) removeAllMessages(core, queue);
  setAttributes(core, queue, changeAttributes(queue.attributes, definition.attributes));
  queue.extra = definition.extra;
  queue.tags = definition.tags;
  queue.createdAtMs = definition.createdAtMs;
  queue.modifiedAtMs = definition.modifiedAtMs;
  const isPaused = pausedAtMs !== undefined;
  if (queue.synced?.isPaused === true && !isPaused) core.wake(queue);
  queue.synced = { version, purges, isPaused };
}
