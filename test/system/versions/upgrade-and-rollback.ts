/** The scenario of a rolling upgrade and a rollback, which the tests run with several releases. */
import { join } from "node:path";
import { type ClusterClient, createClient } from "@kqueuey/client";
import { expect } from "vitest";
import { edgesOf } from "../edges/edge-processes.ts";
import type { Cluster } from "../harness/cluster.ts";
import { startCluster } from "../harness/fixture.ts";
import { expectCleanDrain, startLoad } from "../load/fixture.ts";
import type { BuiltRelease } from "./earlier-program.ts";
import {
  expectCurrentFeatures,
  expectFanOut,
  expectMessagesKept,
  expectPartitioning,
  expectScheduleKept,
  storeMessages,
  storeSchedule,
} from "./queue-checks.ts";
import { rollTo } from "./rolling-restart.ts";

/** Upgrades a cluster under load and rolls it back, and expects that it keeps all data. Each node has `edges` edges. */
export async function expectUpgradeAndRollback(
  earlier: BuiltRelease,
  { edges }: { readonly edges: number },
): Promise<void> {
  const cluster = await startCluster({
    program: earlier.program,
    flags: ["--edges", String(edges)],
  });
  await using client = createClient({ endpoints: cluster.endpoints, timeoutMs: 60_000 });
  const kept = await storeMessages(client);
  await storeSchedule(client);
  const load = await startLoad({ endpoints: cluster.endpoints }, [
    { batchMin: 20, sendPauseMs: 150 },
  ]);
  await load.waitForSends(100);
  const afterRestart = async (id: number): Promise<void> => {
    await edgesOf(cluster, id, edges);
    await load.waitForSends(100);
  };

  await rollTo(cluster, undefined, afterRestart);
  await expectScheduleKept(client);
  // The earlier release must read what the current version writes, both from checkpoints and from the log.
  await expectPartitioning(client, "kept", 2);
  await expectCurrentFeatures(client);
  await writeCheckpoints(cluster, client, earlier);
  await client.setQueueAttributes("work", { partitions: 3 });
  await expectFanOut(client, ["old", "new"]);

  await rollTo(cluster, earlier.program, afterRestart);
  await expectCleanDrain(load);
  await expectScheduleKept(client);
  await expectFanOut(client, ["old", "new"]);
  await expectMessagesKept(cluster.url(1), kept);
  expect(await client.queue("keyed").send({ body: "twice", key: "key" })).toMatchObject({
    duplicate: true,
  });
}

/** Makes every node write checkpoints with a deduplication key and a move task, by serving a backup. */
async function writeCheckpoints(
  cluster: Cluster,
  client: ClusterClient,
  earlier: BuiltRelease,
): Promise<void> {
  await client.createQueue("keyed");
  await client.queue("keyed").send({ body: "once", deduplicationId: "key" });
  await client.createQueue("moved");
  await client.startMoveTask("keyed", { destination: "moved" });
  for (const url of cluster.endpoints) {
    await earlier.run(["backup", join(cluster.folder, "backup.kq"), "--endpoint", url]);
  }
}
