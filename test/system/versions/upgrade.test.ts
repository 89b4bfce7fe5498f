/** Tests clusters in which the current version runs beside the previous release. */
import { join } from "node:path";
import { type ClusterClient, createAdminClient, createClient } from "@kqueuey/client";
import { expect, test } from "vitest";
import type { Cluster } from "../harness/cluster.ts";
import { prepareCluster, startCluster } from "../harness/fixture.ts";
import { until } from "../harness/until.ts";
import { Workload } from "../harness/workload.ts";
import { startLoad } from "./background-load.ts";
import { expectLowestLevel, expectRefusal, waitForGroups } from "./cluster-checks.ts";
import { type BuiltRelease, buildRelease } from "./earlier-program.ts";
import {
  expectCurrentFeatures,
  expectFanOut,
  expectMessagesKept,
  expectPartitioning,
  expectScheduleKept,
  storeMessages,
  storeSchedule,
} from "./queue-checks.ts";
import { CURRENT_LEVEL, PREVIOUS_RELEASE } from "./releases.ts";
import { rollTo, startWith, stopNode } from "./rolling-restart.ts";

test("a cluster of the previous release loses no message in a rolling upgrade and a rollback under load", {
  timeout: 600_000,
}, async ({ skip }) => {
  const previous = await buildRelease(PREVIOUS_RELEASE, skip);
  const cluster = await startCluster({ program: previous.program });
  await using client = createClient({ endpoints: cluster.endpoints, timeoutMs: 60_000 });
  const kept = await storeMessages(client);
  await storeSchedule(client);
  const load = await startLoad(cluster);

  await rollTo(cluster, undefined, load.waitForProgress);
  await expectScheduleKept(client);
  // The previous release must read what the current version writes, both from checkpoints and from the log.
  await expectPartitioning(client, "kept", 2);
  await expectCurrentFeatures(client);
  await writeCheckpoints(cluster, client, previous);
  await client.setQueueAttributes("work", { partitions: 3 });
  await expectFanOut(client, ["old", "new"]);

  await rollTo(cluster, previous.program, load.waitForProgress);
  await load.finish();
  await expectScheduleKept(client);
  await expectFanOut(client, ["old", "new"]);
  await expectMessagesKept(cluster.url(1), kept);
  expect(await client.queue("keyed").send({ body: "twice", key: "key" })).toMatchObject({
    duplicate: true,
  });
});

test("the feature level rises under load once every node is upgraded, and the previous release then refuses the data", async ({
  skip,
}) => {
  const previous = await buildRelease(PREVIOUS_RELEASE, skip);
  const cluster = await startCluster({ program: previous.program });
  const options = { endpoints: cluster.endpoints, timeoutMs: 60_000 };
  await using client = createClient(options);
  const kept = await storeMessages(client);
  await storeSchedule(client);
  const load = await startLoad(cluster);
  await rollTo(cluster, undefined, load.waitForProgress);
  await expectLowestLevel(cluster);

  const admin = createAdminClient(options);
  await until(() => admin.upgradeCluster(), { what: "the upgrade of the cluster" });
  await expect.poll(async () => (await cluster.status(1)).level).toBe(CURRENT_LEVEL);
  await load.waitForProgress();
  await load.finish();
  await expectScheduleKept(client);
  await expectMessagesKept(cluster.url(1), kept);

  await stopNode(cluster, 1);
  await expectRefusal(
    cluster.node(1).directory,
    () => startWith(cluster, 1, previous.program),
    new RegExp(`format ${CURRENT_LEVEL}.*run (the|a) newer`),
  );
});

test.for([{ ids: [1] }, { ids: [2, 3] }])(
  "a new cluster whose nodes $ids run the previous release serves every queue through every node",
  async ({ ids }, { skip }) => {
    const previous = await buildRelease(PREVIOUS_RELEASE, skip);
    const cluster = await prepareCluster();
    for (const { id } of cluster.nodes) {
      startWith(cluster, id, ids.includes(id) ? previous.program : undefined);
    }
    await expectLowestLevel(cluster);
    await using client = createClient({ endpoints: cluster.endpoints, timeoutMs: 60_000 });
    await waitForGroups(client, 3);
    await expectForwarding(cluster);
  },
);

/** Expects that every node serves a queue of every group, so that each version forwards calls to the other. */
async function expectForwarding(cluster: Cluster): Promise<void> {
  for (const queue of ["one", "two", "three"]) {
    for (const url of cluster.endpoints) {
      const workload = new Workload({ endpoints: [url], queue });
      await workload.createQueue();
      await workload.send(1);
      expect(await workload.depth()).toMatchObject({ available: 1 });
      expect(await workload.tombstone(await workload.receive(1))).toEqual(["effective"]);
    }
  }
  for (const url of cluster.endpoints) {
    await using caller = createClient({ endpoints: [url], discover: false, timeoutMs: 60_000 });
    expect((await caller.listQueueStats()).queues).toHaveLength(3);
  }
}

/** Makes every node write checkpoints with a deduplication key and a move task, by serving a backup. */
async function writeCheckpoints(
  cluster: Cluster,
  client: ClusterClient,
  previous: BuiltRelease,
): Promise<void> {
  await client.createQueue("keyed");
  await client.queue("keyed").send({ body: "once", deduplicationId: "key" });
  await client.createQueue("moved");
  await client.startMoveTask("keyed", { destination: "moved" });
  for (const url of cluster.endpoints) {
    await previous.run(["backup", join(cluster.folder, "backup.kq"), "--endpoint", url]);
  }
}
