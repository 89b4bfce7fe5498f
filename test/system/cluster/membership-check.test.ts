/** Tests that a member of a cluster refuses to start without its peers, and leaves its data unchanged. */
import { rmSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import type { Cluster } from "../harness/cluster.ts";
import { startCluster } from "../harness/fixture.ts";
import { HttpQueue } from "../harness/http-queue.ts";
import { Program } from "../harness/node-process.ts";

async function startWithoutPeers(cluster: Cluster, id: number): Promise<string> {
  const flags = cluster.flagsOf(id);
  const at = flags.indexOf("--peers");
  const program = new Program(["serve", ...flags.filter((_, i) => i !== at && i !== at + 1)]);
  expect((await program.ended()).code).not.toBe(0);
  return program.output;
}

test("a cluster member started without --peers exits and prints the peers that it expects", async () => {
  const cluster = await startCluster();
  const queue = await HttpQueue.create(cluster.url(1), "work");
  await queue.send(10);
  const leader = await cluster.leader();
  cluster.program(leader).signal("SIGTERM");
  await cluster.program(leader).ended();
  const line = await startWithoutPeers(cluster, leader);
  expect(line).toContain("belongs to a cluster of nodes 1, 2, 3, but the configuration lists node");
  expect(line).toContain(`--peers 1@127.0.0.1:${cluster.node(1).peerPort},2@`);
  // Older versions wrote no `members` file. The check must work without it.
  rmSync(join(cluster.node(leader).directory, "members"));
  expect(await startWithoutPeers(cluster, leader)).toContain("cluster of nodes 1, 2, 3");
  cluster.start(leader);
  await cluster.leader();
  expect((await queue.depth()).available).toBe(10);
});
