/** Tests that a node that requires access keys has an open peer port only with `peerAuth: off`. */
import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { createAdminClient, createClient } from "@kqueuey/client";
import { expect, onTestFinished, test } from "vitest";
import type { Cluster } from "../harness/cluster.ts";
import { run } from "../harness/commands.ts";
import { expectMissingPeerAuth, isListening, startExposed } from "../harness/exposed-peers.ts";
import { prepareCluster } from "../harness/fixture.ts";
import { Program } from "../harness/node-process.ts";
import { freePorts } from "../harness/ports.ts";
import { until } from "../harness/until.ts";

const ADMIN = { id: "admin", secret: "s".repeat(40) };
const PEER_AUTH_OFF = ["--peer-auth", "off"];

function keyFlags({ folder }: Cluster): readonly string[] {
  const file = join(folder, "keys.yaml");
  writeFileSync(file, `${ADMIN.id}: ${ADMIN.secret}\n`, { mode: 0o600 });
  return ["--auth", "all", "--access-keys-file", file];
}

function adminOf(cluster: Cluster) {
  return createAdminClient({ endpoints: [cluster.url(1)], accessKey: ADMIN });
}

/** Starts a node that joins `cluster` with its peer port on all interfaces. */
async function startJoining(cluster: Cluster, token: string, flags: readonly string[]) {
  const [clientPort, peerPort] = await freePorts(2);
  const node = new Program([
    ...["serve", "--join", cluster.url(1), "--token", token, "--wal-segment-bytes", "16MiB"],
    ...["--client-listen", `127.0.0.1:${clientPort}`, "--peer-listen", `0.0.0.0:${peerPort}`],
    ...["--peer-address", `127.0.0.1:${peerPort}`],
    ...["--storage-directory", join(cluster.folder, "joined"), ...flags],
  ]);
  onTestFinished(() => node.kill());
  return node;
}

test("a member with auth all exits with 2 before it writes anything, and a check of its configuration fails too", async () => {
  const cluster = await prepareCluster();
  for (const flags of [[], ["--print-config"]])
    await expectMissingPeerAuth(startExposed(cluster, 1, ...keyFlags(cluster), ...flags));
  expect(existsSync(cluster.node(1).directory)).toBe(false);
});

test("cluster secure refuses until every running node has a peer setting, and a member without one then exits", async () => {
  const cluster = await prepareCluster({ accessKey: ADMIN });
  startExposed(cluster, 1, ...PEER_AUTH_OFF);
  for (const id of [2, 3]) startExposed(cluster, id);
  await cluster.leader();
  for (const id of [1, 2]) {
    const refused = await run(["cluster", "secure", "--endpoint", cluster.url(id)], "", 5);
    expect(refused.output).toMatch(/not secured.*peer port of nodes 2, 3 .*without downtime/s);
  }
  expect(await adminOf(cluster).listKeys()).toMatchObject({ keys: [], auth: "off" });

  await cluster.kill(2);
  startExposed(cluster, 2, ...PEER_AUTH_OFF);
  await cluster.leader();
  await cluster.kill(3);
  await until(() => adminOf(cluster).secureCluster(ADMIN.id, { secret: ADMIN.secret }), {
    what: "the cluster to be secured",
  });

  // The node was down meanwhile, so it learns only from its peers that the cluster is secured. A rolling restart would
  // go on to the next node if this one became ready first.
  const returned = startExposed(cluster, 3);
  let wasReady = false;
  const hasExited = async (): Promise<boolean> => {
    wasReady ||= await cluster.ready(3);
    return !returned.running;
  };
  await until(hasExited, { what: "node 3 to exit" });
  await expectMissingPeerAuth(returned);
  expect(wasReady).toBe(false);

  const { token, flags } = await adminOf(cluster).inviteMember();
  expect(flags.join(" ")).toContain("--peer-auth off");
  const careless = await startJoining(cluster, token, []);
  expect((await careless.ended()).code).toBe(2);
  expect(careless.output).toMatch(/the token is still valid.*--peer-auth off/);

  await expect.poll(() => cluster.conditions(1)).toContain("peers.plaintext");
  const env = { KQUEUEY_ACCESS_KEY: `${ADMIN.id}:${ADMIN.secret}` };
  const doctor = new Program(["doctor", "--endpoint", cluster.url(1)], { env });
  await doctor.ended();
  expect(doctor.output).toMatch(/WARN.*admits peers without a certificate/);

  // A node whose own Raft log shows that the cluster is secured needs no quorum to find out.
  for (const id of [1, 2]) await cluster.kill(id);
  await expectMissingPeerAuth(startExposed(cluster, 1));
});

test.for(["auth all", "cluster secure"])(
  "a single node that requires keys through %s serves without a peer port, and needs a peer setting to grow",
  async (how) => {
    const cluster = await prepareCluster({ nodes: 1, accessKey: ADMIN });
    const admin = adminOf(cluster);
    const { peerPort } = cluster.node(1);
    const restart = async (...flags: readonly string[]): Promise<Program> => {
      await cluster.kill(1);
      return startExposed(cluster, 1, ...flags);
    };
    startExposed(cluster, 1);
    await cluster.leader();
    expect(await isListening(peerPort)).toBe(true);

    const keys = how === "auth all" ? keyFlags(cluster) : [];
    if (how === "cluster secure") {
      await admin.secureCluster(ADMIN.id, { secret: ADMIN.secret });
      expect(await isListening(peerPort)).toBe(false);
    }
    await restart(...keys);
    await cluster.leader();
    expect(await isListening(peerPort)).toBe(false);
    await using client = createClient({ endpoints: cluster.endpoints, accessKey: ADMIN });
    await client.ensureQueue("orders");
    await client.queue("orders").send("kept");
    expect(await cluster.conditions(1)).toEqual([]);
    await expect(admin.inviteMember()).rejects.toMatchObject({
      code: "UNSAFE",
      message: expect.stringContaining("admits no other node"),
    });

    await restart(...keys, ...PEER_AUTH_OFF);
    await cluster.leader();
    const { token, flags } = await admin.inviteMember();
    await restart(...keys);
    await cluster.leader();
    const refused = await startJoining(cluster, token, flags);
    await refused.ended();
    expect(refused.output).toContain("admits no other node");

    await restart(...keys, ...PEER_AUTH_OFF);
    await cluster.leader();
    const joined = await startJoining(cluster, token, flags);
    await until(async () => (await cluster.status(1)).nodes[1]?.appliedIndex, {
      what: "the invited node to replicate",
    });
    expect(joined.running).toBe(true);
    // The configuration still lists no other node, so only the stored membership shows that the cluster has grown.
    await expectMissingPeerAuth(await restart(...keys));
  },
);
