/** Finds messages for simulated operators. A message may have changed by the time that their command arrives. */
import type { MessageView, QueueMachine } from "@kqueuey/queue";
import type { SimCluster } from "../../cluster/cluster.ts";
import { type KnownQueue, partitionOf } from "../commands.ts";

/** A message, and the queue or partition that holds it. */
export interface PeekedMessage extends MessageView {
  readonly partition: KnownQueue;
}

/** Returns the first `limit` messages of each partition of a queue, as the leaders of their groups have them. */
export function peekAtLeaders(
  cluster: SimCluster,
  queue: KnownQueue,
  limit: number,
): PeekedMessage[] {
  return partitionsAtLeaders(cluster, queue).flatMap(({ partition, machine }) =>
    (machine.peek(partition.id, { order: "all", after: 0, limit })?.messages ?? []).map(
      (message) => ({ partition, ...message }),
    ),
  );
}

/** Returns each partition of a queue whose group has a leader, with the state of that leader. */
export function partitionsAtLeaders(
  cluster: SimCluster,
  queue: KnownQueue,
): { readonly partition: KnownQueue; readonly machine: QueueMachine }[] {
  return cluster.activeGroups.flatMap((group) => {
    const machine = cluster.leadingReplica(group)?.machine;
    if (machine === undefined) return [];
    const ids = machine
      .queueIds()
      .filter((id) => (machine.partitions.parentOf(id) ?? id) === queue.id);
    return ids.map((queueId) => ({ partition: partitionOf(queue, { queueId, group }), machine }));
  });
}
