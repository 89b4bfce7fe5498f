/** Vitest fixtures for clusters. They stop the cluster afterwards and print the nodes' output when a test fails. */
import { afterAll, onTestFailed, onTestFinished } from "vitest";
import { type Cluster, type ClusterOptions, createCluster } from "./cluster.ts";

/** Starts a cluster and waits for its leader. */
export async function startCluster(options: ClusterOptions = {}): Promise<Cluster> {
  const cluster = await prepareCluster(options);
  cluster.startAll();
  await cluster.leader();
  return cluster;
}

/** Creates a cluster for the current test without starting any node. */
export async function prepareCluster(options: ClusterOptions = {}): Promise<Cluster> {
  const cluster = await createCluster(options);
  onTestFailed(() => console.log(cluster.logs()));
  onTestFinished(() => cluster.stop());
  return cluster;
}

/**
 * Shares one cluster among the tests of a file, because starting a cluster takes longer than most tests. Call it at the
 * top level. Each test must use its own queues. Nodes that an earlier test stopped are restarted.
 */
export function shareCluster(options: ClusterOptions = {}): () => Promise<Cluster> {
  let shared: Cluster | undefined;
  afterAll(() => shared?.stop());
  return async () => {
    shared ??= await createCluster(options);
    const cluster = shared;
    onTestFailed(() => console.log(cluster.logs()));
    const missing = cluster.nodes.filter(({ id }) => !cluster.running.includes(id));
    for (const { id } of missing) cluster.start(id);
    await cluster.leader();
    return cluster;
  };
}
