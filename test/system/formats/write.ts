/**
 * Records the data directories and a backup of the current version as fixtures for formats.test.ts. Run it once for
 * each new format, with the fixtures' name, and never again after that format has been released:
 *
 *     node scripts/run.mjs test/system/formats/write.ts 0.5.0-jobs
 *
 * Add `--drop-replicas` after the name if the format of the WAL has changed. It makes the fixture larger.
 */
import assert from "node:assert/strict";
import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { createAdminClient, createClient } from "@kqueuey/client";
import { createCluster } from "../harness/cluster.ts";
import { Program } from "../harness/node-process.ts";
import { until } from "../harness/until.ts";
import { filesOf } from "../nemesis/corruption.ts";
import { populate, useDeduplicationKey } from "./contents.ts";
import { BACKUP_FILE, BACKUP_FOLDER, CLUSTER_ID, DATA_FOLDER } from "./directories.ts";
import { changeJobsInLog, populateJobs } from "./job-contents.ts";
import { pack } from "./packed-folders.ts";
import { changePartitionsInLog, populatePartitions } from "./partitioned-contents.ts";

/** With four nodes, every node lacks one group, and one group can be stopped while another works. */
const NODES = 4;
const BULK_BODY = "x".repeat(1_000_000);
const KEY = "order-17";
const WAIT_MS = 300_000;

const [name, flag] = process.argv.slice(2);
if (name === undefined) throw new Error("missing argument: the name of the fixture, such as 0.5.0");

// Elections are not the subject here, and a busy machine would cause many.
const flags = ["--election-timeout-ms", "8000"];
const cluster = await createCluster({ id: CLUSTER_ID, nodes: NODES, flags });
const client = createClient({ endpoints: cluster.endpoints, timeoutMs: WAIT_MS });
const backupFolder = join(cluster.folder, "backup");
try {
  cluster.startAll();
  await cluster.leader();
  await placeReplicas(flag === "--drop-replicas" ? [3, 5, 3] : [3]);
  mkdirSync(backupFolder);
  const plain = await populate(client, checkpointAll);
  await archiveKey();
  const heldInPartition = await populatePartitions(client);
  const notes = { key: KEY, heldInPartition, resultId: await populateJobs(client), ...plain };
  await backUp();
  save(BACKUP_FOLDER, pack(backupFolder, { ...notes, writtenAtMs: Date.now() }));
  rmSync(backupFolder, { recursive: true });
  await changePartitionsInLog(client);
  await changeJobsInLog(client);
  const deadLetterId = await strandDeadLetter();
  await stop(cluster.running);
  const all = { ...notes, deadLetterId, nodes: NODES, writtenAtMs: Date.now() };
  save(DATA_FOLDER, pack(cluster.folder, all));
} catch (error) {
  console.error(cluster.logs());
  throw error;
} finally {
  await client.close();
  await cluster.stop();
}

/** Sets each replication factor in turn. Lowering it leaves drop records in the WAL. */
async function placeReplicas(factors: readonly number[]): Promise<void> {
  const admin = createAdminClient({ endpoints: cluster.endpoints, timeoutMs: WAIT_MS });
  for (const replicas of factors) {
    await admin.changePlan?.({ replicas });
    await until(
      async () => {
        const plan = await admin.getPlan?.();
        const { groups } = await cluster.status(1);
        const placed = groups.filter(
          (group) => group.id > 0 && group.replicas.length === Math.min(replicas, NODES),
        );
        return placed.length === NODES && plan?.running.length === 0 && plan.next.length === 0;
      },
      { what: `a replication factor of ${replicas}`, timeoutMs: WAIT_MS },
    );
  }
}

/** A node that serves a backup writes a checkpoint of each of its replicas. */
async function checkpointAll(): Promise<void> {
  await client.createQueue("bulk");
  for (const url of cluster.endpoints) {
    const isServed = async (): Promise<boolean> => {
      const response = await fetch(`${url}/backup`);
      await response.arrayBuffer();
      return response.ok;
    };
    await until(isServed, { what: `a backup from ${url}` });
  }
}

async function backUp(): Promise<void> {
  const file = join(backupFolder, BACKUP_FILE);
  const program = new Program(["backup", file, "--endpoint", cluster.url(1)]);
  assert.equal((await program.ended()).code, 0, program.output);
}

/** Uses a deduplication key, and waits the minute or two until an active group has archived it to a `keys-*` file. */
async function archiveKey(): Promise<void> {
  await useDeduplicationKey(client, KEY);
  const replicas = await replicasOf("bulk");
  const hasArchive = (id: number): boolean =>
    readdirSync(cluster.node(id).directory, { recursive: true, encoding: "utf8" }).some((path) =>
      basename(path).startsWith("keys-"),
    );
  await until(
    async () => {
      // Send rarely, because request ids are random bytes that do not compress in the fixture.
      await pause(10_000);
      await client.queue("bulk").send("other");
      return replicas.every(hasArchive);
    },
    { what: "the deduplication key to be archived on every replica", timeoutMs: WAIT_MS },
  );
  await client.purgeQueue("bulk");
}

/**
 * Stops two nodes, so that the group of the queue `failed` has no quorum, and leaves a dead letter for it in the outbox
 * of the queue `failing`. Returns the message's id once the outbox is in a checkpoint.
 */
async function strandDeadLetter(): Promise<string> {
  await client.createQueue("failing");
  await client.createQueue("failed");
  const deadLetter = { queue: "failed", maximumReceives: 1 };
  await client.setQueueAttributes("failing", { deadLetter, visibilityTimeoutMs: WAIT_MS });
  const group = await cluster.groupOf("failing");
  const source = await replicasOf("failing");
  const target = await replicasOf("failed");
  const outside = target.find((id) => !source.includes(id));
  const shared = target.find((id) => source.includes(id));
  assert.ok(outside !== undefined && shared !== undefined, "the two groups have the same nodes");
  await stop([outside, shared]);

  const failing = client.queue("failing");
  const { messageId } = await failing.send("dead letter");
  await failing.release(await failing.receive({ waitMs: 10_000 }));
  assert.deepEqual(await failing.receive(), []);
  await forceCheckpoint(
    group,
    source.filter((id) => id !== shared),
  );
  return messageId;
}

/** Passes bulk data through the queue `failing` until the nodes `ids` have written a new checkpoint of its group. */
async function forceCheckpoint(group: number, ids: readonly number[]): Promise<void> {
  const manifestOf = (id: number): string =>
    filesOf(cluster.node(id).directory, "manifest", group)
      .map((path) => readFileSync(path, "hex"))
      .join();
  const before = ids.map(manifestOf);
  const queue = client.queue("failing");
  await until(
    async () => {
      await queue.send(BULK_BODY);
      await queue.tombstone(await queue.receive({ waitMs: 10_000 }));
      return ids.every((id, index) => manifestOf(id) !== before[index]);
    },
    { what: `a checkpoint of group ${group}`, timeoutMs: WAIT_MS },
  );
}

async function replicasOf(queue: string): Promise<readonly number[]> {
  const group = await cluster.groupOf(queue);
  return (await cluster.status(1)).groups.find(({ id }) => id === group)?.replicas ?? [];
}

async function stop(ids: readonly number[]): Promise<void> {
  for (const id of ids) cluster.program(id).signal("SIGTERM");
  await Promise.all(ids.map((id) => cluster.program(id).ended()));
}

function save(folder: URL, packed: Uint8Array): void {
  const file = new URL(`${name}.br`, folder);
  mkdirSync(folder, { recursive: true });
  writeFileSync(file, packed);
  console.log(`${file.pathname}: ${packed.length} bytes`);
}
