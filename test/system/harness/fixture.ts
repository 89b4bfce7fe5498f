/** Clusters for tests: whoever started one ends it, and a test that failed shows the logs. */
import { afterAll, onTestFailed, onTestFinished } from "vitest";
import { type Cluster, type ClusterOptions, layOut } from "./cluster.ts";

/** Starts a cluster and waits for its leader. */
export async function startCluster(options: ClusterOptions = {}): Promise<Cluster> {
  const cluster = await layCluster(options);
  cluster.startAll();
  await cluster.leader();
  return cluster;
}

/** A cluster with nothing running yet. */
export async function layCluster(options: ClusterOptions = {}): Promise<Cluster> {
  const cluster = await layOut(options);
  onTestFailed(() => console.log(cluster.logs()));
  onTestFinished(() => cluster.stop());
  return cluster;
}

/**
 * Called beside the tests of a file: one running cluster for all that ask for it, since starting one costs more than
 * most tests do. Each has queues of its own. Nodes that a test before it ended are started again.
 */
export function shareCluster(options: ClusterOptions = {}): () => Promise<Cluster> {
  let laid: Cluster | undefined;
  afterAll(() => laid?.stop());
  return async () => {
    laid ??= await layOut(options);
    const cluster = laid;
    onTestFailed(() => console.log(cluster.logs()));
    const missing = cluster.places.filter(({ id }) => !cluster.running.includes(id));
    for (const { id } of missing) cluster.start(id);
    await cluster.leader();
    return cluster;
  };
}
