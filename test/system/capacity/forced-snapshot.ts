/** Makes a node miss so much of every data group's log that it has to install snapshots over its full state. */
import { readdirSync } from "node:fs";
import { join } from "node:path";
import type { ClusterClient } from "@kqueuey/client";
import type { Cluster } from "../harness/cluster.ts";
import type { LimitedCluster } from "./limited-cluster.ts";

const QUEUE = "log-filler";
const BODY_BYTES = 1_000_000;
/** This is more log than a leader writes between two checkpoints. */
const MESSAGES_PER_GROUP = 160;
const MESSAGES_PER_PURGE = 30;

/** Creates a queue with a partition in each data group. Call it before the cluster is too full for another queue. */
export async function createLogFiller(cluster: Cluster, client: ClusterClient): Promise<void> {
  await client.createQueue(QUEUE, { attributes: { partitions: cluster.nodes.length } });
}

/** Restarts one node behind the others. It rejects if that node catches up with any data group without a snapshot. */
export async function forceSnapshots(
  cluster: Cluster,
  nodes: LimitedCluster,
  client: ClusterClient,
): Promise<void> {
  const node = cluster.nodes.at(-1);
  if (node === undefined) throw new Error("the cluster has no nodes");
  await cluster.kill(node.id);
  const before = newestGenerations(node.directory);
  const body = "x".repeat(BODY_BYTES);
  for (let sent = 1; sent <= MESSAGES_PER_GROUP * cluster.nodes.length; sent++) {
    await client.queue(QUEUE).send({ body });
    if (sent % MESSAGES_PER_PURGE === 0) await client.purgeQueue(QUEUE);
  }
  await nodes.startStopped();
  const kept = newestGenerations(node.directory).filter((folder) => before.includes(folder));
  if (kept.length > 0 && cluster.running.includes(node.id))
    throw new Error(`no snapshot has replaced ${kept.join(", ")}`);
}

/** Returns the current folder of each data group. A snapshot is installed into a new one. */
function newestGenerations(directory: string): readonly string[] {
  const root = join(directory, "groups");
  return readdirSync(root)
    .filter((group) => Number(group) > 0)
    .map((group) => {
      const generations = readdirSync(join(root, group)).filter((name) => name.startsWith("gen"));
      return join(root, group, generations.sort().at(-1) ?? "");
    });
}
