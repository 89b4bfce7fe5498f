/** Redrives and purges the dead letters of one queue, given that queue's own name. */
import {
  defaultAttempts,
  KQueueyError,
  managedQueueNameOf,
  ownerOfManagedQueue,
  RELAXED_LIMITS,
} from "@kqueuey/contract";
import type { MoveTask, RedriveOptions } from "../api/move-task-types.ts";
import type { CallOptions } from "../api/types.ts";
import type { RequestIds } from "../rpc/request-ids.ts";
import type { Admin } from "./admin.ts";

const LISTED_REDRIVES_MAX = 10;

/** Implements `ClusterClient.redrive`. */
export async function redrive(
  admin: Admin,
  name: string,
  options: RedriveOptions,
): Promise<{ readonly taskId: string }> {
  // A task without a destination moves only dead letters, so it is safe on any queue. With a destination, it would also
  // move live messages.
  if (options.destination === undefined && (await isRedrivenItself(admin, name, options)))
    return admin.startMoveTask(name, options);
  return admin.startMoveTask(await deadLetterQueueOf(admin, name, options), options, name);
}

/** Implements `ClusterClient.listRedrives`. A queue with a managed queue may also have been redriven itself. */
export async function listRedrives(
  admin: Admin,
  name: string,
  options: CallOptions,
): Promise<readonly MoveTask[]> {
  const queue = (await findDeadLetterQueue(admin, name, options)) ?? name;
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
  const queue = (await findDeadLetterQueue(admin, name, options)) ?? name;
  const own = queue === managedQueueNameOf(name) ? await admin.listMoveTasks(name, options) : [];
  return queue === name || own.some((task) => task.taskId === taskId)
    ? admin.cancelMoveTask(name, taskId, options)
    : admin.cancelMoveTask(queue, taskId, options, name);
}

/**
 * Whether a redrive takes the messages of the queue itself, because it has no dead letters of its own. A user creates a
 * dead-letter queue without options, so it has the default attempts and a managed queue although no job runs in it.
 */
async function isRedrivenItself(
  admin: Admin,
  name: string,
  options: CallOptions,
): Promise<boolean> {
  const queue = (await findDeadLetterQueue(admin, name, options)) ?? name;
  if (queue !== managedQueueNameOf(name)) return queue === name;
  const { attributes } = await admin.describeAttributes(name, options);
  if (attributes.attempts !== defaultAttempts(false)) return false;
  const { available, inFlight, delayed } = await admin.describeQueue(queue, options);
  if (available + inFlight + delayed > 0) return false;
  const query = { queue: name, state: "all", limit: 1, bodyBytes: 0 };
  try {
    const { messages } = await admin.exchange("peekMessages", query, options);
    return messages[0]?.deadLetterSource !== undefined;
  } catch (error) {
    // The managed queue is empty, so only a task on the queue itself can have an effect.
    if (KQueueyError.is(error) && error.code === "ACCESS_DENIED") return true;
    throw error;
  }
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
  const { available, inFlight, delayed } = await admin.describeQueue(queue, options);
  const count = available + inFlight + delayed;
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
      .filter(({ deadLetterSource }) => deadLetterSource === source)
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
  const queue = await findDeadLetterQueue(admin, source, options);
  if (queue !== undefined) return queue;
  const text = `queue ${source} has no dead letters of its own, because it has neither attempts nor a dead-letter queue`;
  throw new KQueueyError("INVALID_ARGUMENT", text);
}

async function findDeadLetterQueue(
  admin: Admin,
  source: string,
  options: CallOptions,
): Promise<string | undefined> {
  const { deadLetter } = (await admin.describeAttributes(source, options)).attributes;
  if (deadLetter !== undefined) return deadLetter.queue;
  if (ownerOfManagedQueue(source) !== undefined) return undefined;
  // The dead letters stay in the managed queue after `attempts` is turned off.
  const managed = managedQueueNameOf(source);
  const { queues } = await admin.listQueues({ ...options, prefix: managed, limit: 1 });
  return queues.find((name) => name === managed);
}
