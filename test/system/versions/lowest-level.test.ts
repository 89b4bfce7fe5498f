/** Tests the rise from the lowest served feature level, and new clusters in which only some nodes are current. */
import { createAdminClient, createClient } from "@kqueuey/client";
import { expect, test } from "vitest";
import type { Cluster } from "../harness/cluster.ts";
import { prepareCluster, startCluster } from "../harness/fixture.ts";
import { HttpQueue } from "../harness/http-queue.ts";
import { until } from "../harness/until.ts";
import { expectCleanDrain, startLoad } from "../load/fixture.ts";
import { expectLevel, expectLowestLevel, expectRefusal, waitForGroups } from "./cluster-checks.ts";
import { buildRelease } from "./earlier-program.ts";
import {
  expectMessagesKept,
  expectScheduleKept,
  storeMessages,
  storeSchedule,
} from "./queue-checks.ts";
import { CURRENT_LEVEL, LOWEST_LEVEL_RELEASE, ROLLING_RELEASES } from "./releases.ts";
import { rollTo, startWith, stopNode } from "./rolling-restart.ts";

test("the feature level rises under load once every node is upgraded, and the earlier release then refuses the data", async ({
  skip,
}) => {
  const earlier = await buildRelease(LOWEST_LEVEL_RELEASE, skip);
  const cluster = await startCluster({ program: earlier.program });
  const options = { endpoints: cluster.endpoints, timeoutMs: 60_000 };
  await using client = createClient(options);
  const kept = await storeMessages(client);
  await storeSchedule(client);
  const load = await startLoad({ endpoints: cluster.endpoints }, [
    { batchMin: 20, sendPauseMs: 150 },
  ]);
  await load.waitForSends(100);
  await rollTo(cluster, undefined, () => load.waitForSends(100));
  await expectLowestLevel(cluster);

  const admin = createAdminClient(options);
  await until(() => admin.upgradeCluster(), { what: "the upgrade of the cluster" });
  await expect.poll(async () => (await cluster.status(1)).level).toBe(CURRENT_LEVEL);
  await load.waitForSends(100);
  await expectCleanDrain(load);
  await expectScheduleKept(client);
  await expectMessagesKept(cluster.url(1), kept);

  await stopNode(cluster, 1);
  await expectRefusal(
    cluster.node(1).directory,
    () => startWith(cluster, 1, earlier.program),
    new RegExp(`format ${CURRENT_LEVEL}.*run (the|a) newer`),
  );
});

test.for(ROLLING_RELEASES.flatMap((release) => [[1], [2, 3]].map((ids) => ({ release, ids }))))(
  "a new cluster whose nodes $ids run release $release.version serves every queue through every node",
  async ({ release, ids }, { skip }) => {
    const earlier = await buildRelease(release, skip);
    const cluster = await prepareCluster();
    for (const { id } of cluster.nodes) {
      startWith(cluster, id, ids.includes(id) ? earlier.program : undefined);
    }
    await expectLevel(cluster, release.level);
    await using client = createClient({ endpoints: cluster.endpoints, timeoutMs: 60_000 });
    await waitForGroups(client, 3);
    await expectForwarding(cluster);
  },
);

/** Expects that every node serves a queue of every group, so that each version forwards calls to the other. */
async function expectForwarding(cluster: Cluster): Promise<void> {
  for (const name of ["one", "two", "three"]) {
    for (const url of cluster.endpoints) {
      const queue = await HttpQueue.create(url, name);
      await queue.send(1);
      expect(await queue.depth()).toMatchObject({ available: 1 });
      expect(await queue.tombstone(await queue.receive())).toEqual(["effective"]);
    }
  }
  for (const url of cluster.endpoints) {
    await using caller = createClient({ endpoints: [url], discover: false, timeoutMs: 60_000 });
    expect((await caller.listQueueStats()).queues).toHaveLength(3);
  }
}
