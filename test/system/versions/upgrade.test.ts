/**
 * A cluster of each earlier release becomes one of today's node by node, goes back, and comes again, while clients send
 * and work. Once its level is raised there is no way back, and who tries is told so.
 */
import { expect, test } from "vitest";
import type { Cluster } from "../harness/cluster.ts";
import { prepareCluster } from "../harness/fixture.ts";
import { Program } from "../harness/node-process.ts";
import { numberAt } from "../harness/rpc.ts";
import { until } from "../harness/until.ts";
import { Workload } from "../harness/workload.ts";
import { buildProgram, findCommit } from "./earlier-program.ts";

/** The first release, and every one from then on. */
const RELEASES = ["ec621ad"];

/** One node after another, the leader last, each as soon as the one before it is ready. */
async function rollTo(cluster: Cluster, program: string | undefined): Promise<void> {
  const leader = await cluster.leader();
  const ids = cluster.nodes.map(({ id }) => id).filter((id) => id !== leader);
  for (const id of [...ids, leader]) {
    cluster.program(id).signal("SIGTERM");
    await cluster.program(id).ended();
    cluster.install(id, program);
    cluster.start(id);
    await cluster.leader();
  }
}

async function cluster(endpoint: string, command: string): Promise<unknown> {
  const asked = new Program(["cluster", command, "--endpoint", endpoint, "--json"]);
  const { code } = await asked.ended();
  if (code !== 0) throw new Error(asked.output);
  return JSON.parse(asked.stdout);
}

test.for(RELEASES)("from %s to today's, back, and forth again", async (release, { skip }) => {
  const commit = findCommit(release);
  if (commit === undefined) return skip(`the history here does not reach back to ${release}`);
  const earlier = await buildProgram(commit);
  const nodes = await prepareCluster();
  for (const { id } of nodes.nodes) nodes.install(id, earlier);
  nodes.startAll();
  await nodes.leader();
  const workload = new Workload({ endpoints: nodes.endpoints, queue: "work" });
  await workload.createQueue({ visibilityTimeoutMs: 3_000 });
  workload.startSenders(1);
  workload.startWorkers(1);
  const more = async (): Promise<void> => {
    const goal = workload.history.acknowledgedCount + 200;
    await until(() => workload.history.acknowledgedCount >= goal, { what: "200 more sends" });
  };
  await more();
  await rollTo(nodes, undefined);
  await more();
  await rollTo(nodes, earlier);
  await more();
  await rollTo(nodes, undefined);
  await more();
  const url = nodes.url(1);
  expect(await cluster(url, "nodes")).toMatchObject({ level: 1, nextLevel: 2 });
  expect(numberAt(await cluster(url, "upgrade"), "level")).toBe(2);
  await more();

  const follower = nodes.otherThan(await nodes.leader());
  nodes.program(follower).signal("SIGTERM");
  await nodes.program(follower).ended();
  nodes.install(follower, earlier);
  expect((await nodes.start(follower).ended()).code).not.toBe(0);
  expect(nodes.program(follower).output).toMatch(/format 2/);
  nodes.install(follower, undefined);
  nodes.start(follower);
  await nodes.leader();
  await workload.drain();
  expect(workload.history.violations()).toEqual([]);
});
