/** What the broker's calls need to know about the partitions of a queue. */
import type { GroupId } from "@kqueuey/base";
import { routeOfRequestId } from "@kqueuey/contract";
import { partitionsOnRoute, type QueueId, usablePartitions } from "@kqueuey/queue";
import type { CallContext } from "../call-context.ts";
import type { QueueLocation } from "./queue-directory.ts";

/** A queue or partition that stores messages, and its Raft group. */
export interface Holder {
  readonly queueId: QueueId;
  readonly group: GroupId;
}

/** Returns the partitions that may have messages, oldest generation first, or else the queue itself. */
export function holdersOf(location: QueueLocation): readonly Holder[] {
  return location.partitions === undefined ? [location] : usablePartitions(location.partitions);
}

/** Like `holdersOf`, but with only the partition of each generation that a route selects. */
export function holdersOnRoute(location: QueueLocation, route: number): readonly Holder[] {
  const { partitions } = location;
  return partitions === undefined ? [location] : partitionsOnRoute(partitions, route);
}

/** Returns the number of partitions to which the queue was last set. */
export function partitionCountOf({ partitions }: Pick<QueueLocation, "partitions">): number {
  return partitions?.at(-1)?.count ?? 1;
}

/** Returns the hash that selects a call's partition. It is equal for all attempts, and absent without a request id. */
export function routeOf({ requestId }: CallContext): number | undefined {
  return requestId === undefined ? undefined : routeOfRequestId(requestId);
}
