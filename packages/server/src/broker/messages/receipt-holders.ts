/** Decides which partition of a queue a verified receipt belongs to. */
import { PARTITIONED, type QueueId } from "@kqueuey/queue";
import { type Holder, holdersOf } from "../partitions.ts";
import type { QueueDirectory, QueueLocation } from "../queue-directory.ts";

/**
 * Returns the queue or partition that has this id. Returns "gone" if the id may be that of a partition that has
 * drained, and undefined if it is not one of this queue. Neither is certain before the location has been confirmed.
 */
export function holderOf(
  directory: Pick<QueueDirectory, "nameOf">,
  location: QueueLocation,
  id: QueueId,
): Holder | "gone" | undefined {
  if (location.group !== PARTITIONED) return id === location.queueId ? location : undefined;
  const holder = holdersOf(location).find(({ queueId }) => queueId === id);
  if (holder !== undefined) return holder;
  const isOwn =
    id === location.queueId || location.partitions?.some(({ queueId }) => queueId === id);
  // Partitions get their ids after their queue, and nothing records whose a deleted one was.
  const mayBeOwn = id > location.queueId && directory.nameOf(id) === undefined;
  return isOwn === true || mayBeOwn ? "gone" : undefined;
}

/** Returns true if a partition is deleted once it has drained, so that its absence means that its messages are gone. */
export function isDraining({ partitions }: QueueLocation, { queueId }: Holder): boolean {
  return partitions?.some((each) => each.queueId === queueId && each.stage !== "open") === true;
}
