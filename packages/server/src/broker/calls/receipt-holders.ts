/** Decides which partition of a queue a verified receipt belongs to. */
import { PARTITIONED, type QueueId } from "@kqueuey/queue";
import type { CallSignal } from "../call-signal.ts";
import { type Holder, holdersOf } from "./holders.ts";
import type { QueueDirectory, QueueLocation } from "./queue-directory.ts";

/** Returns the queue or partition that has this id, or undefined if the location lists none that can have messages. */
export function holderOf(location: QueueLocation, id: QueueId): Holder | undefined {
  if (location.group !== PARTITIONED) return id === location.queueId ? location : undefined;
  return holdersOf(location).find(({ queueId }) => queueId === id);
}

/**
 * Returns true if an id without a holder may be that of a drained partition, and false if it belongs to another queue.
 * The location must have been confirmed with the leader.
 */
export async function hasDrained(
  directory: Pick<QueueDirectory, "locate">,
  location: QueueLocation,
  { id, signal }: { readonly id: QueueId; readonly signal: CallSignal },
): Promise<boolean> {
  if (location.partitions === undefined || id < location.queueId) return false;
  if (id === location.queueId || location.partitions.some(({ queueId }) => queueId === id))
    return true;
  // Partitions get their ids after their queue, and nothing records whose a deleted one was. The leader is asked,
  // because a follower may not know the other queue yet, and an edge knows only the queues that it has used.
  return (await directory.locate(id, signal)) === undefined;
}

/**
 * Returns true if a partition that its group does not have was removed after draining, so that its messages are gone.
 * The location may be stale, so the leader is asked whether the whole queue was deleted instead.
 */
export async function wasRemovedAfterDraining(
  directory: Pick<QueueDirectory, "locate">,
  { queueId, partitions = [] }: QueueLocation,
  { id, signal }: { readonly id: QueueId; readonly signal: CallSignal },
): Promise<boolean> {
  const isDraining = partitions.some((each) => each.queueId === id && each.stage !== "open");
  return isDraining && (await directory.locate(queueId, signal)) !== undefined;
}
