/**
 * Tests the migration of running clusters whose release is too old for a rolling upgrade. Each release's own client
 * writes its data.
 */
import { join } from "node:path";
import { createAdminClient, createClient } from "@kqueuey/client";
import { lastReleaseOf } from "@kqueuey/sim";
import { expect, onTestFailed, onTestFinished, test } from "vitest";
import { checkContents, type Notes, populate } from "../formats/contents.ts";
import type { Connection } from "../formats/features/feature.ts";
import { changeJobsInLog, populateJobs } from "../formats/job-contents.ts";
import { changePartitionsInLog, populatePartitions } from "../formats/partitioned-contents.ts";
import type { Cluster } from "../harness/cluster.ts";
import { startCluster } from "../harness/fixture.ts";
import { Program } from "../harness/node-process.ts";
import { freePorts } from "../harness/ports.ts";
import { readinessOf } from "../harness/readiness.ts";
import { CallFailure, call, callWithRetries, listAt, textAt } from "../harness/rpc.ts";
import { CLUSTER_FOLDER, SecureSite } from "../harness/secure-site.ts";
import { until } from "../harness/until.ts";
import { expectCleanDrain, startLoad } from "../load/fixture.ts";
import {
  BOTH_WAYS_FORWARD,
  expectLowestLevel,
  expectRefusal,
  waitForGroups,
} from "./cluster-checks.ts";
import { buildRelease, GROUPS_LEVEL, JOBS_LEVEL, PARTITIONS_LEVEL } from "./earlier-program.ts";
import {
  expectCurrentFeatures,
  expectMessagesKept,
  expectPartitioning,
  expectScheduleKept,
  storeMessages,
  storeSchedule,
} from "./queue-checks.ts";
import { LOWEST_LEVEL, MIGRATED_RELEASES, releaseOf } from "./releases.ts";
import { startWith, stopNode } from "./rolling-restart.ts";

const NODES = [1, 2, 3];

test.for(MIGRATED_RELEASES)(
  "a cluster of release $version refuses a rolling upgrade, and keeps all data when it is killed under load and starts with the current version",
  { timeout: 600_000 },
  async (release, { skip }) => {
    const { level } = release;
    const earlier = await buildRelease(release, skip);
    const { program } = earlier;
    const cluster = await startCluster({ program });
    const options = { endpoints: cluster.endpoints, timeoutMs: 60_000 };
    await using writer = (await earlier.loadClient()).createClient(options);
    const kept = await storeMessages(writer);
    if (level >= JOBS_LEVEL) await storeSchedule(writer);
    const { queues } = await writer.listQueues();
    const notes = await storeContents({ client: writer, url: cluster.url(1) }, level);
    await writer.createQueue("work", { attributes: { visibilityTimeoutMs: 3_000 } });
    await writer.close();

    // After SIGKILL, even opening the directory for recovery would change it.
    const follower = cluster.otherThan(await cluster.leader());
    const { directory } = cluster.node(follower);
    await cluster.kill(follower);
    await expectRefusal(
      directory,
      () => startWith(cluster, follower, undefined),
      BOTH_WAYS_FORWARD,
    );
    startWith(cluster, follower, program);
    await cluster.leader();

    const load = await startLoad(
      { endpoints: cluster.endpoints },
      [{ batchMin: 20, sendPauseMs: 150 }],
      { queues: false },
    );
    await load.waitForSends(100);
    await Promise.all(NODES.map((id) => cluster.kill(id)));
    for (const id of NODES) startWith(cluster, id, undefined);
    await using client = createClient(options);
    // This call needs the current level. It is made before any node is ready, so it must wait for the migration.
    await client.createTopic("early");
    await expectLowestLevel(cluster);
    const finished = new RegExp(
      `migration\\.finished .*from=${level} to=${LOWEST_LEVEL} .*${level <= JOBS_LEVEL ? "the right send" : `up to ${lastReleaseOf(LOWEST_LEVEL - 1)}`}`,
    );
    for (const id of NODES) await cluster.program(id).waitForOutput(finished);
    await load.waitForSends(100);
    await waitForGroups(client, 3);
    const { raftGroup = 0 } = await client.describeQueue("work");
    expect(raftGroup > 0).toBe(level >= GROUPS_LEVEL);
    await expectPartitioning(client, "work", 3);
    await load.waitForSends(100);
    await expectCleanDrain(load);

    await checkContents({ client, url: cluster.url(1) }, notes, ["work", ...queues]);
    if (level >= JOBS_LEVEL) await expectScheduleKept(client);
    await expectCurrentFeatures(client);
    // The messages and the receipt of `kept` stay in its old partition, which is in group 0 for the first releases.
    await expectPartitioning(client, "kept", level < GROUPS_LEVEL ? 1 : 2);
    const joined = await joinNode(cluster);
    await waitForGroups(client, 4);
    await expectMessagesKept(joined, kept);

    await stopNode(cluster, follower);
    await expectRefusal(
      directory,
      () => startWith(cluster, follower, program),
      new RegExp(`format ${LOWEST_LEVEL}.*run (the|a) newer`),
    );
  },
);

test("a cluster with TLS and stored access keys serves no anonymous call during its migration, and keeps its keys", async ({
  skip,
}) => {
  const { program } = await buildRelease(releaseOf("0.2.0"), skip);
  const site = await SecureSite.create();
  // Release 0.2.0 has no `init`, and does not know the right `metrics` that the current one writes.
  site.install((await buildRelease(releaseOf("1.0.0"), skip)).program);
  await site.init();
  site.install(program);
  for (const id of NODES) site.start(id);
  await site.waitUntilReady(...NODES);
  const accessKey = await secure(site);
  const endpoints = NODES.map((id) => `https://${site.address(id)}`);
  await using client = createClient({
    endpoints,
    accessKey,
    tls: { ca: site.ca },
    timeoutMs: 60_000,
  });
  const orders = client.queue("orders");
  const send = async (text: string): Promise<string> => {
    const request = { queue: "orders", messages: [{ text }] };
    const options = { ca: site.ca, accessKey };
    const sent = await callWithRetries(endpoints[0] ?? "", "QueueService/Send", request, options);
    return textAt(listAt(sent, "results")[0], "messageId");
  };
  const unwanted = await send("unwanted");
  const old = await send("old");

  site.install();
  await site.stop(1);
  await expectRefusal(site.pathOn(1, "/var/lib/kqueuey"), () => site.start(1), BOTH_WAYS_FORWARD);
  await Promise.all(NODES.map((id) => site.node(id).kill()));
  for (const id of NODES) site.start(id);
  const statuses = await Promise.all(endpoints.map((url) => firstAnonymousStatus(url, site.ca)));
  expect(statuses).toEqual([401, 401, 401]);
  await site.waitUntilReady(...NODES);

  // The right `send` now covers cancelling the key's own messages, but still not receiving them.
  expect(await orders.cancel(unwanted)).toBe("cancelled");
  await expect(orders.receive()).rejects.toMatchObject({ code: "ACCESS_DENIED" });
  expect(await site.shell("kqueuey receive orders --json")).toContain(old);
  // This backup reuses the repository of release 0.2.0.
  await site.shell("kqueuey backup backups/ --retain 48; kqueuey verify backups/");
});

/** Stores those contents of the format fixtures that a release of this level supports. */
async function storeContents(connection: Connection, level: number): Promise<Notes> {
  const { client } = connection;
  // The recorded fixtures cover checkpoints, so this data stays in the log.
  let notes = await populate(connection, () => Promise.resolve());
  if (level >= PARTITIONS_LEVEL) {
    notes = { heldInPartition: await populatePartitions(connection), ...notes };
    await changePartitionsInLog(client);
  }
  if (level >= JOBS_LEVEL) {
    notes = { resultId: await populateJobs(client), ...notes };
    await changeJobsInLog(client);
  }
  return notes;
}

/** Adds a node to the cluster, waits until it is ready, and returns its URL. */
async function joinNode(cluster: Cluster): Promise<string> {
  const { token } = await createAdminClient({ endpoints: cluster.endpoints }).inviteMember();
  const [client, peer] = (await freePorts(2)).map((port) => `127.0.0.1:${port}`);
  const node = new Program([
    ...["serve", "--join", cluster.url(1), "--token", token, "--wal-segment-bytes", "16MiB"],
    ...[`--client-listen=${client}`, `--peer-listen=${peer}`],
    ...["--storage-directory", join(cluster.folder, "joined")],
  ]);
  onTestFailed(() => console.log(`--- the joining node\n${node.output}`));
  onTestFinished(() => node.kill());
  const url = `http://${client}`;
  await until(async () => (await readinessOf(url)).status === 200, {
    what: "the joining node to be ready",
  });
  return url;
}

/** Secures the cluster, creates the queue `orders`, takes a backup, and returns an access key that may only send. */
async function secure(site: SecureSite): Promise<{ id: string; secret: string }> {
  // Release 0.2.0 does not read the CA from a context.
  const env = { NODE_EXTRA_CA_CERTS: `${CLUSTER_FOLDER}/ca.crt` };
  await site.shell(
    "kqueuey cluster secure; kqueuey queue create orders; kqueuey backup backups/",
    env,
  );
  const created = await site.shell("kqueuey key create shop --allow send --json", env);
  return { id: "shop", secret: textAt(JSON.parse(created), "secret") };
}

/** Repeats a call without an access key while it fails with a retryable error, and returns its final HTTP status. */
function firstAnonymousStatus(url: string, ca: Buffer): Promise<number> {
  return until(
    () =>
      call(url, "QueueService/ListQueues", {}, { ca }).then(
        () => 200,
        (error: unknown) => error instanceof CallFailure && !error.retryable && error.status,
      ),
    { what: `a final response from ${url}` },
  );
}
