/**
 * Finds the queue on which a redrive runs while nodes of release 2.0.0 cannot resolve a name. Only the configuration
 * decides here, and a name that could have two meanings is refused. The file goes when those nodes are unsupported.
 */
import {
  errorWithReason,
  managedQueueNameOf,
  ownerOfManagedQueue,
  RELAXED_LIMITS,
} from "@kqueuey/contract";
import type { DeadLetterFilter } from "../api/dead-letter-types.ts";
import { type ClusterReader, ignoring, readSubscriptions } from "./cluster-reader.ts";

/** The arguments of a move task that has no selection. */
export interface TaskLocation {
  readonly store: string;
  readonly source?: string | undefined;
}

/** Returns where the task for a target runs, or undefined for a `source` that has no dead-letter queue. */
export async function locateOnOlderNodes(
  reader: ClusterReader,
  target: string | DeadLetterFilter,
): Promise<TaskLocation | undefined> {
  if (typeof target !== "string") {
    const { source } = target;
    const store = target.store ?? (await findStore(reader, source ?? ""));
    return store === undefined ? undefined : { store, source };
  }
  if (ownerOfManagedQueue(target) !== undefined) return { store: target };
  const store = await findStore(reader, target);
  if (store === undefined) return { store: target };
  // The lists cover the whole cluster, so an outage of other queues or a missing right must not prevent a redrive of
  // the queue's own dead letters.
  const unknown = ignoring(reader, "ACCESS_DENIED", "UNAVAILABLE");
  if (!(await isNamedByOthers(reader, target).catch(unknown))) return { store, source: target };
  const text = `the name ${target} is ambiguous on nodes of release 2.0.0, because the queue has attempts and is a dead-letter queue too: select its own dead letters with the source ${target} (--source ${target}), or those that it holds with the store ${target} (--store ${target})`;
  throw errorWithReason("ambiguous-name", text);
}

/** The dead letters stay in the managed queue after `attempts` is turned off. */
async function findStore(reader: ClusterReader, queue: string): Promise<string | undefined> {
  const { attributes } = await reader.describeQueue({ queue, omitCounts: true });
  if (attributes?.deadLetter !== undefined) return attributes.deadLetter.queue;
  if (ownerOfManagedQueue(queue) !== undefined) return undefined;
  const managed = managedQueueNameOf(queue);
  const { queues } = await reader.listQueues({ prefix: managed, limit: 1 });
  return queues.find((name) => name === managed);
}

async function isNamedByOthers(reader: ClusterReader, store: string): Promise<boolean> {
  const isOther = (user: { queue: string; deadLetterQueue?: string | undefined }): boolean =>
    user.deadLetterQueue === store && user.queue !== store;
  const limit = RELAXED_LIMITS.listLimit.max;
  for (let offset = 0; ; offset += limit) {
    const { queues } = await reader.listQueueStats({ offset, limit });
    if (queues.some(isOther)) return true;
    if (queues.length < limit) break;
  }
  for await (const subscription of readSubscriptions(reader))
    if (isOther(subscription)) return true;
  return false;
}
