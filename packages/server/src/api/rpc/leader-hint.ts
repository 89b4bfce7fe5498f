/** Finds the node that a response names as the leader, so that the client's next call needs no forwarding. */
import { type GroupId, groupId, type NodeId } from "@kqueuey/base";
import { type PartitionKey, routeOfRequestId } from "@kqueuey/contract";
import type { CatalogueEntry, Partition } from "@kqueuey/queue";
import type { NodeEngine } from "@kqueuey/replica";
import { METADATA_GROUP } from "@kqueuey/replica";
import type { CallEngine } from "../../broker/calls/call-engine.ts";

type Placement = Pick<CatalogueEntry, "group" | "partitions">;

/** Returns the leader of the group that `groupOfCall` selects, or 0 if it is unknown. */
export function leaderOfQueue(
  engine: Pick<NodeEngine, "layout" | "replica" | "leaderOf">,
  queue: string | undefined,
  key?: PartitionKey,
): NodeId | 0 {
  if (queue === undefined) return engine.leaderOf(METADATA_GROUP);
  const group = groupOfCall(engine.replica(METADATA_GROUP)?.machine.findQueue(queue), key);
  return group === undefined ? 0 : engine.leaderOf(group);
}

/**
 * Returns the queue's group, or group 0 if there is no such queue. For a partitioned queue, it returns the group of the
 * partition that `key` selects, if there is one.
 */
export function groupOfCall(
  entry: Placement | undefined,
  key: PartitionKey | undefined,
): GroupId | undefined {
  if (entry?.partitions === undefined) return entry?.group ?? METADATA_GROUP;
  if (key === undefined || key === "") return undefined;
  if (typeof key === "number") return groupId(key);
  const route = routeOfRequestId(key);
  return entry.partitions.find((each) => isOpen(each) && route % each.count === each.index)?.group;
}

/** Returns the number of partitions that take a queue's new messages, or 0 if the queue is not partitioned. */
export function openPartitionsOf(engine: Pick<CallEngine, "replica">, queue: string): number {
  return (
    engine.replica(METADATA_GROUP)?.machine.findQueue(queue)?.partitions?.find(isOpen)?.count ?? 0
  );
}

function isOpen({ stage }: Partition): boolean {
  return stage === "open";
}
