/** Tests membership changes under load, through the commands that an operator uses. */
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import type { Cluster } from "../harness/cluster.ts";
import { startCluster } from "../harness/fixture.ts";
import { Program } from "../harness/node-process.ts";
import { untilReady } from "../harness/pacing.ts";
import { freePorts } from "../harness/ports.ts";
import { listAt, numberAt, textAt } from "../harness/rpc.ts";
import { until } from "../harness/until.ts";
import { expectCleanDrain, startLoad } from "../load/fixture.ts";
import { MIXED_CALLERS } from "../load/load.ts";

async function kqueuey(cluster: Cluster, ...words: readonly string[]): Promise<unknown> {
  const endpoint = cluster.running.map((id) => cluster.url(id)).join(",");
  const program = new Program([...words, "--endpoint", endpoint, "--json"]);
  const { code } = await program.ended();
  if (code !== 0) throw new Error(program.output);
  return JSON.parse(program.stdout);
}

async function waitForVoter(cluster: Cluster, id: number): Promise<void> {
  await untilReady(
    async () => {
      const nodes = listAt(await kqueuey(cluster, "cluster", "nodes"), "nodes");
      const role = textAt(
        nodes.find((node) => numberAt(node, "id") === id),
        "role",
      );
      return role === "voter" || role === "leader";
    },
    { what: `node ${id} to become a voter`, intervalMsMin: 1_000 },
  );
}

/** Starts a node outside the cluster's layout. It is killed when the test ends. */
function serve(flags: readonly string[]): Program {
  const program = new Program(["serve", "--wal-segment-bytes", "16MiB", ...flags]);
  onTestFinished(() => program.kill());
  return program;
}

test("replacing a dead node and removing the leader under load loses no message", async () => {
  const cluster = await startCluster({ flags: ["--zone", "rack-a"] });
  const load = await startLoad({ endpoints: cluster.endpoints }, [
    { ...MIXED_CALLERS, sendPauseMs: 150 },
  ]);
  await load.waitForSends(200);

  const leader = await cluster.leader();
  // The queue's leader is either the node that dies or the one that is removed.
  const queueLeader = await cluster.leader({ queue: "work" });
  const dead = queueLeader === leader ? cluster.otherThan(leader) : queueLeader;
  await cluster.kill(dead);
  const rejected = kqueuey(cluster, "cluster", "remove", String(cluster.otherThan(leader)));
  await expect(rejected).rejects.toThrow(/UNSAFE.*are not a quorum/s);
  const invitation = await kqueuey(cluster, "cluster", "replace", String(dead));
  expect(numberAt(invitation, "node")).toBe(4);
  const [clientPort, peerPort] = await freePorts(2);
  const nodeFlags = [
    ...["--client-listen", `127.0.0.1:${clientPort}`, "--peer-listen", `127.0.0.1:${peerPort}`],
    ...["--storage-directory", join(cluster.folder, "node-4"), "--zone", "rack-b"],
  ];
  const token = textAt(invitation, "token");
  // A new node may join through any member.
  const joinFlags = [
    "--join",
    cluster.url(cluster.otherThan(leader)),
    "--token",
    token,
    ...nodeFlags,
  ];
  const first = serve(joinFlags);
  await waitForVoter(cluster, 4);
  // An operator may stop another node now, so the new one must have its replicas.
  const { groups } = await cluster.status(await cluster.leader());
  expect(groups.filter(({ replicas }) => replicas.includes(4))).toEqual(groups);
  await load.waitForSends(200);
  const risk =
    "2 of 3 voters are in zone rack-a: if it fails, the cluster loses its quorum until the zone recovers";
  await until(async () => textAt(await kqueuey(cluster, "cluster", "nodes"), "risk") === risk, {
    what: "the zone risk to be reported",
    intervalMsMin: 1_000,
  });

  await kqueuey(cluster, "cluster", "remove", String(leader));
  expect((await cluster.program(leader).ended()).code).not.toBe(0);
  expect(cluster.program(leader).output).toContain("it was removed from the cluster");
  await load.waitForSends(200);
  // A removed node must refuse to start again.
  expect((await cluster.start(leader).ended()).code).not.toBe(0);
  expect(cluster.program(leader).output).toContain("it was removed from the cluster");

  // The data directory stores the node's identity, so a restart does not need the join flags.
  await first.kill();
  serve(nodeFlags);
  await load.waitForSends(200);
  const tokenReuser = serve([
    ...joinFlags.slice(0, 4),
    ...["--client-listen", "127.0.0.1:0", "--peer-listen", "127.0.0.1:0"],
    "--storage-directory",
    join(cluster.folder, "other"),
  ]);
  await tokenReuser.ended();
  expect(tokenReuser.output).toContain("the invitation was already used");

  await expectCleanDrain(load);
});
