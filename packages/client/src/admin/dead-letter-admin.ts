/** Redrives and purges the dead letters of one queue, given that queue's own name. */
import { KQueueyError, managedQueueNameOf, RELAXED_LIMITS } from "@kqueuey/contract";
import type { MoveTask, RedriveOptions } from "../api/move-task-types.ts";
import type { CallOptions } from "../api/types.ts";
import type { RequestIds } from "../rpc/request-ids.ts";
import type { Admin } from "./admin.ts";
import { adminReader } from "./admin-reader.ts";
import { sizeOf } from "./cluster-reader.ts";
import { findOwnStore, locateDeadLetters, sourceOf } from "./dead-letter-location.ts";

const LISTED_REDRIVES_MAX = 10;

/** Implements `ClusterClient.redrive`. */
export async function redrive(
  admin: Admin,
  name: string,
  options: RedriveOptions,
): Promise<{ readonly taskId: string }> {
  // A task without a destination moves only dead letters, so it is safe on any queue. With a destination, it would also
  // move live messages.
  const store =
    options.destination === undefined
      ? ((await locateDeadLetters(adminReader(admin, options), name))?.store ?? name)
      : await deadLetterQueueOf(admin, name, options);
  const isWhole = store === name && options.destination === undefined;
  return admin.startMoveTask(store, options, isWhole ? undefined : name);
}

/** Implements `ClusterClient.listRedrives`. A queue with a managed queue may also have been redriven itself. */
export async function listRedrives(
  admin: Admin,
  name: string,
  options: CallOptions,
): Promise<readonly MoveTask[]> {
  const queue = (await findOwnStore(adminReader(admin, options), name)) ?? name;
  if (queue === name) return admin.listMoveTasks(name, options);
  const tasks = await admin.listMoveTasks(queue, options, name);
  if (queue !== managedQueueNameOf(name)) return tasks;
  const own = await admin.listMoveTasks(name, options);
  return [...tasks, ...own.filter(({ destination }) => destination === undefined)]
    .sort((one, other) => other.startedAtMs - one.startedAtMs)
    .slice(0, LISTED_REDRIVES_MAX);
}

/** Implements `ClusterClient.cancelRedrive`. */
export async function cancelRedrive(
  admin: Admin,
  name: string,
  taskId: string,
  options: CallOptions,
): Promise<{ readonly moved: number }> {
  const queue = (await findOwnStore(adminReader(admin, options), name)) ?? name;
  const own = queue === managedQueueNameOf(name) ? await admin.listMoveTasks(name, options) : [];
  return queue === name || own.some((task) => task.taskId === taskId)
    ? admin.cancelMoveTask(name, taskId, options)
    : admin.cancelMoveTask(queue, taskId, options, name);
}

/** Implements `ClusterClient.purgeDeadLetters`. */
export async function purgeDeadLetters(
  admin: Admin,
  ids: RequestIds,
  source: string,
  options: CallOptions,
): Promise<{ readonly deleted: number }> {
  const queue = await deadLetterQueueOf(admin, source, options);
  if (queue === source) {
    const text = `queue ${source} is its own dead-letter queue, so its dead letters are live messages: cancel them by id`;
    throw new KQueueyError("INVALID_ARGUMENT", text);
  }
  const count = sizeOf(await admin.describeQueue(queue, options));
  if (queue === managedQueueNameOf(source)) {
    await admin.purgeQueue(queue, options);
    return { deleted: count };
  }
  // Any other queue may also hold live messages and the dead letters of other queues.
  const query = { queue, state: "all", limit: RELAXED_LIMITS.peekMessages.max, bodyBytes: 0 };
  let deleted = 0;
  let after = 0n;
  // The initial count ends the loop even if dead letters keep arriving.
  while (deleted < count) {
    const page = await admin.exchange("peekMessages", { after, ...query }, options);
    const cancellations = page.messages
      .filter((message) => sourceOf(message) === source)
      .map(({ messageId, sequence }) => {
        // A cancellation on the source queue would also delete a message that has just been redriven.
        const target = { case: "messageId", value: messageId } as const;
        const request = { queue, target, sequence, requestId: ids.next() };
        return admin.exchange("cancelMessage", request, options);
      });
    const responses = await Promise.all(cancellations);
    deleted += responses.filter(({ outcome }) => outcome === "cancelled").length;
    if (page.nextAfter === undefined) break;
    after = page.nextAfter;
  }
  return { deleted };
}

async function deadLetterQueueOf(
  admin: Admin,
  source: string,
  options: CallOptions,
): Promise<string> {
  const queue = await findOwnStore(adminReader(admin, options), source);
  if (queue !== undefined) return queue;
  const text = `queue ${source} has no dead letters of its own, because it has neither attempts nor a dead-letter queue`;
  throw new KQueueyError("INVALID_ARGUMENT", text);
}
