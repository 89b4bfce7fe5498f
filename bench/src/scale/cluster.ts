/** Starts the clusters of the scaling benchmark, and waits until their placement is even and stable. */
import { type ClusterClient, createClient } from "@kqueuey/client";
import { type Cluster, createCluster } from "../../../test/system/harness/cluster.ts";
import { Program } from "../../../test/system/harness/node-process.ts";
import { until } from "../../../test/system/harness/until.ts";
import { buildProgram, findCommit } from "../../../test/system/versions/earlier-program.ts";
import { type Configuration, queueNames } from "./method.ts";

const REPLICAS = 3;
/** Version 0.2.0, the last one without data groups. */
const COMMIT_WITHOUT_GROUPS = "ac25d5c";

/** Allocates a cluster. Its timeouts are long, because a throttled node pauses for most of each period. */
export function clusterFor({ nodes }: Configuration): Promise<Cluster> {
  return createCluster({
    nodes,
    flags: ["--election-timeout-ms", "3s", "--request-timeout-ms", "60s"],
  });
}

/**
 * Creates the queues with a version that has no data groups, and stops the cluster again. The migration leaves them in
 * group 0, so the data groups of the current version stay idle.
 */
export async function createQueuesInOneGroup(cluster: Cluster): Promise<void> {
  const commit = findCommit(COMMIT_WITHOUT_GROUPS);
  if (commit === undefined) {
    throw new Error(`the git history lacks ${COMMIT_WITHOUT_GROUPS}: run "git fetch --unshallow"`);
  }
  const program = await buildProgram(commit);
  for (const { id } of cluster.nodes) cluster.install(id, program);
  cluster.startAll();
  const leader = await cluster.leader();
  const client = createClient({ endpoints: [cluster.url(leader)] });
  try {
    for (const name of [...queueNames("backlog"), ...queueNames("busy")])
      await client.createQueue(name);
  } finally {
    await client.close();
  }
  for (const { id } of cluster.nodes) {
    await cluster.kill(id);
    cluster.install(id, undefined);
  }
}

/** Sets the replication factor, and waits until every node leads one data group and has an equal share of replicas. */
export async function balanceGroups(cluster: Cluster, client: ClusterClient): Promise<void> {
  // A cluster that five or more nodes found starts with five replicas per group.
  const args = ["cluster", "plan", "--replicas", String(REPLICAS), "--endpoint", cluster.url(1)];
  await until(async () => (await new Program(args).ended()).code === 0, {
    what: `"kqueuey ${args.join(" ")}" to succeed`,
  });
  let state = "";
  await until(
    async () => {
      const { groups = [] } = await client.clusterStatus();
      const data = groups.filter(({ id }) => id !== 0);
      state = data.map(({ id, leader, ready }) => `${id}: ${leader} of ${ready.join()}`).join("; ");
      const isStable = data.every(
        ({ isFounding, joining, leaving, ready }) =>
          !isFounding && joining.length + leaving.length === 0 && ready.length === REPLICAS,
      );
      const isEven = cluster.nodes.every(
        ({ id }) =>
          data.filter(({ leader }) => leader === id).length === 1 &&
          data.filter(({ ready }) => ready.includes(id)).length === REPLICAS,
      );
      return isStable && isEven;
    },
    { what: () => `an even placement of the data groups (${state})` },
  );
}

/** Returns the leaders of all groups, as a text that changes if any of them does. */
export async function leadersOf(client: ClusterClient): Promise<string> {
  const { term, groups = [] } = await client.clusterStatus();
  return [term, ...groups.map(({ leader }) => leader)].join();
}
