/** Finds the node that a response names as the leader, so that the client's next call needs no forwarding. */
import { groupId, type NodeId } from "@kqueuey/base";
import { type PartitionKey, routeOfRequestId } from "@kqueuey/contract";
import type { Partition } from "@kqueuey/queue";
import type { NodeEngine } from "@kqueuey/replica";
import { CATALOGUE } from "../../broker/queue-directory.ts";

/**
 * Returns the leader of the queue's group, or of group 0 if there is no such queue. For a partitioned queue, it returns
 * the leader of the partition that `key` selects. The result is 0 if the leader is unknown.
 */
export function leaderOfQueue(
  engine: Pick<NodeEngine, "layout" | "replica" | "leaderOf">,
  queue: string | undefined,
  key?: PartitionKey,
): NodeId | 0 {
  if (queue === undefined || engine.layout === undefined) return engine.leaderOf(CATALOGUE);
  const entry = engine.replica(CATALOGUE)?.machine.findQueue(queue);
  if (entry?.partitions === undefined) return engine.leaderOf(entry?.group ?? CATALOGUE);
  if (key === undefined || key === "") return 0;
  if (typeof key === "number") return engine.leaderOf(groupId(key));
  const route = routeOfRequestId(key);
  const chosen = entry.partitions.find((each) => isOpen(each) && route % each.count === each.index);
  return chosen === undefined ? 0 : engine.leaderOf(chosen.group);
}

/** Returns the number of partitions that take a queue's new messages, or 0 if the queue is not partitioned. */
export function openPartitionsOf(engine: Pick<NodeEngine, "replica">, queue: string): number {
  return engine.replica(CATALOGUE)?.machine.findQueue(queue)?.partitions?.find(isOpen)?.count ?? 0;
}

function isOpen({ stage }: Partition): boolean {
  return stage === "open";
}
