/** Test support for calls through a node that must forward them, because it holds none of the queues. */
import { LEAVING } from "@kqueuey/replica";
import type { MemoryCluster } from "../src/testing/memory-cluster.ts";
import type { MemoryNode } from "../src/testing/memory-node.ts";

/** Adds a node that is a learner in group 0 and never gets a replica of a data group. */
export async function addNodeWithoutReplicas(cluster: MemoryCluster): Promise<MemoryNode> {
  // The planner assigns nothing to a leaving node, and nothing in an in-memory cluster completes the removal.
  await cluster.leader.settings.put(LEAVING + (cluster.nodes.length + 1), "yes");
  const node = cluster.addNode();
  cluster.advanceUntil(
    "the new node knows the leaders of the data groups",
    () => node.engine.layout !== undefined && cluster.isServing,
  );
  return node;
}
