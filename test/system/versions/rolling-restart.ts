/** Restarts the nodes of a test cluster with another version of the program. */
import type { Cluster } from "../harness/cluster.ts";
import type { Program } from "../harness/node-process.ts";

/** Stops node `id` gracefully. */
export async function stopNode(cluster: Cluster, id: number): Promise<void> {
  cluster.program(id).signal("SIGTERM");
  await cluster.program(id).ended();
}

/** Starts node `id` with `program`, or with the current version if it is undefined. Returns the new process. */
export function startWith(cluster: Cluster, id: number, program: string | undefined): Program {
  cluster.install(id, program);
  return cluster.start(id);
}

/**
 * Restarts the nodes with `program` one at a time, the leader last. After each restart it waits until all nodes are
 * ready, and then for `afterEach`.
 */
export async function rollTo(
  cluster: Cluster,
  program: string | undefined,
  afterEach: (id: number) => Promise<void>,
): Promise<void> {
  const leader = await cluster.leader();
  const followers = cluster.nodes.map(({ id }) => id).filter((id) => id !== leader);
  for (const id of [...followers, leader]) {
    await stopNode(cluster, id);
    startWith(cluster, id, program);
    await cluster.leader();
    await afterEach(id);
  }
}
