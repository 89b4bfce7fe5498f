/** The scenario of a rolling upgrade and a rollback, which the tests run with several releases. */
import { execFileSync } from "node:child_process";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { type ClusterClient, createClient, moveCallsOf } from "@kqueuey/client";
import { expect } from "vitest";
import { edgesOf } from "../edges/edge-processes.ts";
import type { Cluster } from "../harness/cluster.ts";
import { run } from "../harness/commands.ts";
import { startCluster } from "../harness/fixture.ts";
import { callWithRetries } from "../harness/rpc.ts";
import { expectCleanDrain, startLoad } from "../load/fixture.ts";
import { expectLevel } from "./cluster-checks.ts";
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

const KEYED_JOB = { body: "finished", slot: "s", key: "k", keepResultMs: 3_600_000 };
const CURRENT_FOLDER = fileURLToPath(new URL("../../../packages/cli/", import.meta.url));

/**
 * Upgrades a cluster under load and rolls it back, and expects that it keeps all data and stays at `level`, which is
 * the feature level of the earlier release. Each node has `edges` edges.
 */
export async function expectUpgradeAndRollback(
  earlier: BuiltRelease,
  { level, edges }: { readonly level: number; readonly edges: number },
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
  const expectVersion = async (folder: string): Promise<void> => {
    await expectLevel(cluster, level);
    await expectRunningFrom(cluster, folder, edges);
  };

  await expectVersion(dirname(earlier.program));
  await rollTo(cluster, undefined, afterRestart);
  await expectVersion(CURRENT_FOLDER);
  await expectScheduleKept(client);
  // The earlier release must read what the current version writes, both from checkpoints and from the log.
  await expectPartitioning(client, "kept", 2);
  await expectCurrentFeatures(client);
  await useLevelDependentCalls(cluster, client, "saved");
  const repository = join(cluster.folder, "repository/");
  await run(["backup", repository, "--endpoint", cluster.url(1)]);
  await writeCheckpoints(cluster, client, earlier);
  await useLevelDependentCalls(cluster, client, "logged");
  await client.setQueueAttributes("work", { partitions: 3 });
  await expectFanOut(client, ["old", "new"]);

  await rollTo(cluster, earlier.program, afterRestart);
  await expectVersion(dirname(earlier.program));
  await expectCleanDrain(load);
  await expectScheduleKept(client);
  await expectFanOut(client, ["old", "new"]);
  await expectMessagesKept(cluster.url(1), kept);
  expect(await client.queue("keyed").send({ body: "twice", key: "key" })).toMatchObject({
    duplicate: true,
  });
  for (const queue of ["saved", "logged"].map((name) => client.queue(name))) {
    expect(await queue.send(KEYED_JOB)).toMatchObject({ duplicate: true });
    expect(await queue.receive({ maxMessages: 10, waitMs: 20_000 })).toMatchObject([
      { text: "postponed", receiveCount: 1 },
    ]);
  }
  await earlier.run(["verify", repository]);
}

/**
 * Expects that every node and edge runs a program in `folder`. Nothing else tells the versions apart, because the
 * current one has the version number and may have the feature level of the previous release.
 */
async function expectRunningFrom(cluster: Cluster, folder: string, edges: number): Promise<void> {
  for (const { id } of cluster.nodes) {
    for (const pid of [cluster.program(id).pid, ...(await edgesOf(cluster, id, edges))]) {
      const args = ["-ww", "-o", "args=", "-p", String(pid)];
      expect(execFileSync("ps", args, { encoding: "utf8" })).toContain(` ${folder}`);
    }
  }
}

/** Makes calls whose commands or effects depend on the feature level, and leaves one message in a new queue. */
async function useLevelDependentCalls(
  cluster: Cluster,
  client: ClusterClient,
  name: string,
): Promise<void> {
  await client.createQueue(name);
  const queue = client.queue(name);
  // The lease on a worker's last attempt has another form at level 9.
  const once = client.queue(`${name}-once`);
  await client.createQueue(once.name, { attributes: { attempts: 1 } });
  await once.send({ body: "unique", slot: "s", replace: false });
  const worker = once.work(() => undefined);
  await expect.poll(() => worker.stats().completed).toBe(1);
  await worker.stop();
  await moveCallsOf(client).lockExport(name, "", "holder");
  await queue.sendBatch([KEYED_JOB, { body: "purged", slot: "other", key: "other" }]);
  await queue.tombstone(await queue.receive({ maxMessages: 1, waitMs: 20_000 }));
  // The purge cancels this running job.
  await queue.receive({ visibilityTimeoutMs: 2_000, waitMs: 20_000 });
  await client.purgeQueue(name);
  await queue.send("postponed");
  const [message] = await queue.receive({ waitMs: 20_000 });
  const entries = [{ receiptHandle: message?.receiptHandle, postpone: true, batchCap: 1 }];
  await callWithRetries(cluster.url(1), "QueueService/Release", { queue: name, entries });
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
