/** Tests a rolling upgrade from the previous release, its rollback and a second upgrade, on nodes that have edges. */
import { execFileSync } from "node:child_process";
import { dirname, join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { type ClusterClient, createAdminClient, createClient } from "@kqueuey/client";
import { expect, test } from "vitest";
import { edgesOf } from "../edges/edge-processes.ts";
import type { Cluster } from "../harness/cluster.ts";
import { run } from "../harness/commands.ts";
import { startCluster } from "../harness/fixture.ts";
import { startMoveTask } from "../harness/move-tasks.ts";
import { callWithRetries } from "../harness/rpc.ts";
import { until } from "../harness/until.ts";
import { expectCleanDrain, startLoad } from "../load/fixture.ts";
import { expectLevel, expectRefusal } from "./cluster-checks.ts";
import {
  expectDefaultQueueKept,
  expectEarlierCallers,
  storeDefaultQueue,
} from "./default-queue.ts";
import { EarlierCallers } from "./earlier-callers.ts";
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

const EDGES = 1;
const KEYED_JOB = { body: "finished", slot: "s", key: "k", keepResultMs: 3_600_000 };
const CURRENT_FOLDER = fileURLToPath(new URL("../../../packages/cli/", import.meta.url));

test("a cluster of the previous release loses no message under load when it is upgraded, rolled back, upgraded again and raised to the current feature level", {
  timeout: 900_000,
}, async ({ skip }) => {
  const earlier = await buildRelease(PREVIOUS_RELEASE, skip);
  const cluster = await startCluster({
    program: earlier.program,
    flags: ["--edges", String(EDGES)],
  });
  const options = { endpoints: cluster.endpoints, timeoutMs: 60_000 };
  await using client = createClient(options);
  const kept = await storeMessages(client);
  const { attributes } = await client.describeQueue("old-dead");
  await storeSchedule(client);
  const load = await startLoad({ endpoints: cluster.endpoints }, [
    { batchMin: 20, sendPauseMs: 150 },
  ]);
  const callers = await EarlierCallers.start(cluster, earlier);
  const expectService = async (id: number): Promise<void> => {
    await Promise.all([load.waitForSends(100), callers.expectService(id)]);
  };
  await expectService(1);
  await expectRunningFrom(cluster, dirname(earlier.program));
  const switchTo = async (program: string | undefined): Promise<void> => {
    await rollTo(cluster, program, async (id) => {
      await edgesOf(cluster, id, EDGES);
      await expectService(id);
    });
    await expectLevel(cluster, PREVIOUS_RELEASE.level);
    await expectRunningFrom(cluster, program === undefined ? CURRENT_FOLDER : dirname(program));
    await expectScheduleKept(client);
  };

  await switchTo(undefined);
  await writeCurrentState(cluster, client, earlier);
  await expectEarlierCallers(cluster, earlier);

  await switchTo(earlier.program);
  await expectCurrentStateKept(cluster, client, earlier);
  await expectEarlierCallers(cluster, earlier);

  await switchTo(undefined);
  await until(() => createAdminClient(options).upgradeCluster(), { what: "the cluster's upgrade" });
  for (const { id } of cluster.nodes)
    await expect.poll(async () => (await cluster.status(id)).level).toBe(CURRENT_LEVEL);
  await expectService(1);
  await expectEarlierCallers(cluster, earlier);
  await expectCleanDrain(load, callers.load);
  await callers.expectCommandsKept(client);
  await expectScheduleKept(client);
  await expectFanOut(client, ["old", "new"]);
  await expectMessagesKept(cluster.url(1), kept);
  await expectDefaultQueueKept(client);
  // New defaults do not apply to the queues that the previous release has created.
  expect((await client.describeQueue("old-dead")).attributes).toEqual(attributes);

  if (PREVIOUS_RELEASE.level === CURRENT_LEVEL) return;
  await stopNode(cluster, 1);
  await expectRefusal(
    cluster.node(1).directory,
    () => startWith(cluster, 1, earlier.program),
    new RegExp(`format ${CURRENT_LEVEL}.*run (the|a) newer`),
  );
});

/** Makes the current version write state that the previous release must read from checkpoints and from the log. */
async function writeCurrentState(
  cluster: Cluster,
  client: ClusterClient,
  earlier: BuiltRelease,
): Promise<void> {
  await expectPartitioning(client, "kept", 2);
  await expectCurrentFeatures(client);
  await storeDefaultQueue(client);
  await useLevelDependentCalls(cluster, client, "saved");
  await run(["backup", repositoryOf(cluster), "--endpoint", cluster.url(1)]);
  await writeCheckpoints(cluster, client, earlier);
  await useLevelDependentCalls(cluster, client, "logged");
  await client.setQueueAttributes("work", { partitions: 3 });
  await expectFanOut(client, ["old", "new"]);
}

/** Expects that the previous release has kept the state from `writeCurrentState`, and can read its backup. */
async function expectCurrentStateKept(
  cluster: Cluster,
  client: ClusterClient,
  earlier: BuiltRelease,
): Promise<void> {
  await expectFanOut(client, ["old", "new"]);
  expect(await client.queue("keyed").send({ body: "twice", key: "key" })).toMatchObject({
    duplicate: true,
  });
  for (const name of ["saved", "logged"]) {
    expect(await client.queue(name).send(KEYED_JOB)).toMatchObject({ duplicate: true });
    for (const [queue, text] of Object.entries({
      [name]: "postponed",
      [`${name}-once`]: "stopped",
    })) {
      expect(await client.queue(queue).receive({ maxMessages: 10, waitMs: 20_000 })).toMatchObject([
        { text, attempt: 1 },
      ]);
    }
  }
  await earlier.run(["verify", repositoryOf(cluster)]);
}

function repositoryOf(cluster: Cluster): string {
  return join(cluster.folder, "repository/");
}

/**
 * Expects that every node and edge runs a program in `folder`. Nothing else tells the versions apart, because the
 * current one may have the version number and the feature level of the previous release.
 */
async function expectRunningFrom(cluster: Cluster, folder: string): Promise<void> {
  for (const { id } of cluster.nodes) {
    for (const pid of [cluster.program(id).pid, ...(await edgesOf(cluster, id, EDGES))]) {
      const args = ["-ww", "-o", "args=", "-p", String(pid)];
      expect(execFileSync("ps", args, { encoding: "utf8" })).toContain(` ${folder}`);
    }
  }
}

/** Makes calls whose commands or effects depend on the feature level, and leaves a message in two new queues. */
async function useLevelDependentCalls(
  cluster: Cluster,
  client: ClusterClient,
  name: string,
): Promise<void> {
  await client.createQueue(name);
  const queue = client.queue(name);
  const once = client.queue(`${name}-once`);
  await client.createQueue(once.name, { attributes: { attempts: 1 } });
  await once.send({ body: "unique", slot: "s", replace: false });
  await once.send("stopped");
  // The worker is stopped during the only attempt of the second job, which must not use that attempt.
  const worker = once.work(
    ({ text }, { signal }) => (text === "stopped" ? pause(60_000, 0, { signal }) : undefined),
    { concurrency: 2, stopTimeoutMs: 3_000, onError: () => undefined },
  );
  await expect.poll(() => worker.stats()).toMatchObject({ completed: 1, running: 1 });
  await worker.stop();
  await client.lockExport(name, "", "holder");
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
  await client.queue("keyed").send({ body: "once", key: "key" });
  await client.createQueue("moved");
  await startMoveTask(cluster.url(1), "keyed", "moved");
  for (const url of cluster.endpoints) {
    await earlier.run(["backup", join(cluster.folder, "backup.kq"), "--endpoint", url]);
  }
}
