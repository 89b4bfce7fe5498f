/**
 * Tests a rolling upgrade from each earlier release to the current version, a rollback and a second upgrade, all under
 * load. After the feature level is raised, a release that does not support it must refuse to start and say why.
 */
import { expect, test } from "vitest";
import type { Cluster } from "../harness/cluster.ts";
import { prepareCluster } from "../harness/fixture.ts";
import { Program } from "../harness/node-process.ts";
import { numberAt } from "../harness/rpc.ts";
import { until } from "../harness/until.ts";
import { Workload } from "../harness/workload.ts";
import { buildProgram, findCommit, RELEASES } from "./earlier-program.ts";

/** The highest feature level of the current version. */
const CURRENT_LEVEL = 2;

/** Restarts node `id` with `program`, or with the current version if it is undefined. Returns the new process. */
async function restartWith(
  cluster: Cluster,
  id: number,
  program: string | undefined,
): Promise<Program> {
  cluster.program(id).signal("SIGTERM");
  await cluster.program(id).ended();
  cluster.install(id, program);
  return cluster.start(id);
}

/** Restarts the nodes with `program` one at a time, the leader last, and waits for each to be ready. */
async function rollTo(cluster: Cluster, program: string | undefined): Promise<void> {
  const leader = await cluster.leader();
  const followers = cluster.nodes.map(({ id }) => id).filter((id) => id !== leader);
  for (const id of [...followers, leader]) {
    await restartWith(cluster, id, program);
    await cluster.leader();
  }
}

/** Waits until node `id` has applied what the leader has applied by now, such as a change of the feature level. */
async function waitUntilCaughtUp(cluster: Cluster, id: number): Promise<void> {
  const appliedAt = async (node: number): Promise<number | undefined> =>
    (await cluster.status(node)).nodes.find((each) => each.id === node)?.appliedIndex;
  const goal = await until(async () => appliedAt(await cluster.leader()), {
    what: "the leader's status",
  });
  await until(async () => ((await appliedAt(id)) ?? 0) >= goal, { what: `node ${id} to catch up` });
}

/** Runs a `kqueuey cluster` subcommand and returns its JSON output. */
async function clusterCommand(endpoint: string, command: string): Promise<unknown> {
  const program = new Program(["cluster", command, "--endpoint", endpoint, "--json"]);
  const { code } = await program.ended();
  if (code !== 0) throw new Error(program.output);
  return JSON.parse(program.stdout);
}

test.for(RELEASES)(
  "a cluster of release $version loses no message in an upgrade, a rollback and a second upgrade",
  async (release, { skip }) => {
    const commit = findCommit(release.commit);
    if (commit === undefined)
      return skip(`commit ${release.commit} is not in this clone's history`);
    const earlier = await buildProgram(commit);
    const cluster = await prepareCluster();
    for (const { id } of cluster.nodes) cluster.install(id, earlier);
    cluster.startAll();
    await cluster.leader();

    const workload = new Workload({ endpoints: cluster.endpoints, queue: "work" });
    await workload.createQueue({ visibilityTimeoutMs: 3_000 });
    workload.startSenders(1);
    workload.startWorkers(1);
    const waitForMoreSends = async (): Promise<void> => {
      const goal = workload.history.acknowledgedCount + 200;
      await until(() => workload.history.acknowledgedCount >= goal, { what: "200 more sends" });
    };
    await waitForMoreSends();

    for (const program of [undefined, earlier, undefined]) {
      await rollTo(cluster, program);
      await waitForMoreSends();
    }

    // Upgrading the program does not raise the feature level. Only `cluster upgrade` does.
    const url = cluster.url(1);
    const raisesLevel = release.level < CURRENT_LEVEL;
    expect(await clusterCommand(url, "nodes")).toMatchObject({
      level: release.level,
      nextLevel: raisesLevel ? CURRENT_LEVEL : null,
    });
    expect(numberAt(await clusterCommand(url, "upgrade"), "level")).toBe(CURRENT_LEVEL);
    await waitForMoreSends();

    // A rollback is still possible only if the release supports the cluster's feature level.
    const follower = cluster.otherThan(await cluster.leader());
    await waitUntilCaughtUp(cluster, follower);
    const rolledBack = await restartWith(cluster, follower, earlier);
    if (raisesLevel) {
      expect((await rolledBack.ended()).code).not.toBe(0);
      expect(rolledBack.output).toMatch(/format 2/);
    } else {
      await until(() => cluster.ready(follower), { what: "the rolled-back node to be ready" });
      await waitForMoreSends();
    }
    await restartWith(cluster, follower, undefined);
    await cluster.leader();

    await workload.drain();
    expect(workload.history.violations()).toEqual([]);
  },
);
