/** Tests the rolling upgrade of a cluster that runs the previous release, but was never raised to its level. */
import { createAdminClient, createClient } from "@kqueuey/client";
import { lastReleaseOf } from "@kqueuey/sim";
import { expect, test } from "vitest";
import { startCluster } from "../harness/fixture.ts";
import { until } from "../harness/until.ts";
import { expectCleanDrain, startLoad } from "../load/fixture.ts";
import { expectLevel, expectLowestLevel, waitForGroups } from "./cluster-checks.ts";
import { expectDefaultQueueKept, storeDefaultQueue } from "./default-queue.ts";
import { buildRelease } from "./earlier-program.ts";
import {
  expectCurrentFeatures,
  expectMessagesKept,
  expectScheduleKept,
  storeMessages,
  storeSchedule,
} from "./queue-checks.ts";
import { CURRENT_LEVEL, LOWEST_LEVEL, LOWEST_LEVEL_RELEASE, releaseOf } from "./releases.ts";
import { rollTo, startWith, stopNode } from "./rolling-restart.ts";

const OLD_LEVEL = LOWEST_LEVEL - 1;

test("a cluster of the previous release at its lower level serves the current client, and loses no message under load when it is upgraded, rolled back and upgraded again", {
  timeout: 900_000,
}, async ({ skip }) => {
  const founder = await buildRelease(releaseOf(lastReleaseOf(OLD_LEVEL)), skip);
  const { program } = await buildRelease(LOWEST_LEVEL_RELEASE, skip);
  const cluster = await startCluster({ program: founder.program });
  const options = { endpoints: cluster.endpoints, timeoutMs: 60_000 };
  await using writer = (await founder.loadClient()).createClient(options);
  await waitForGroups(writer, cluster.nodes.length);
  await writer.close();
  await rollTo(cluster, program, () => expectLevel(cluster, OLD_LEVEL));

  await using client = createClient(options);
  const kept = await storeMessages(client);
  await storeSchedule(client);
  await storeDefaultQueue(client);
  const load = await startLoad({ endpoints: cluster.endpoints }, [
    { batchMin: 20, sendPauseMs: 150 },
  ]);
  await load.waitForSends(100);
  await expectLevel(cluster, OLD_LEVEL);
  const expectService = async (): Promise<void> => {
    await load.waitForSends(100);
    await expectLowestLevel(cluster);
  };

  // The first upgraded node has the level raised, and can then be rolled back on its own.
  const follower = cluster.otherThan(await cluster.leader());
  await stopNode(cluster, follower);
  await startWith(cluster, follower, undefined).waitForOutput(/migration\.finished/);
  await expectService();
  await stopNode(cluster, follower);
  startWith(cluster, follower, program);
  await expectService();

  for (const next of [undefined, program, undefined]) await rollTo(cluster, next, expectService);
  await until(() => createAdminClient(options).upgradeCluster(), { what: "the cluster's upgrade" });
  for (const { id } of cluster.nodes)
    await expect.poll(async () => (await cluster.status(id)).level).toBe(CURRENT_LEVEL);
  await load.waitForSends(100);
  await expectCleanDrain(load);
  await expectScheduleKept(client);
  await expectCurrentFeatures(client);
  await expectMessagesKept(cluster.url(1), kept);
  await expectDefaultQueueKept(client);
});
