/**
 * Records data directories and backups of the current version as fixtures for formats.test.ts. Run it once for each
 * new format, with the fixtures' name and their contents, and never again after that format has been released:
 *
 *     node scripts/run.mjs test/system/formats/write.ts 2.0.0-features features
 *
 * A file in the repository has at most 64 KiB, so the contents are divided among the recordings in `RECORDINGS`.
 * Add `--drop-replicas` after `queues` if the format of the WAL has changed. It makes the fixture larger.
 */
import assert from "node:assert/strict";
import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { createAdminClient, createClient } from "@kqueuey/client";
import { createCluster } from "../harness/cluster.ts";
import { identityFlags } from "../harness/commands.ts";
import { Program } from "../harness/node-process.ts";
import { until } from "../harness/until.ts";
import { filesOf } from "../nemesis/corruption.ts";
import { populate, useDeduplicationKey } from "./contents.ts";
import {
  BACKUP_FILE,
  BACKUP_FOLDER,
  CLUSTER_ID,
  DATA_FOLDER,
  OPERATIONS_FOLDER,
  REPOSITORY,
  RESTORED_FOLDER,
} from "./directories.ts";
import { EMPTY_QUEUE, sealingKeyOf, writeAccessKeys } from "./features/access-keys.ts";
import { BULK_BODY, BULK_COUNT, OUTAGE_MS } from "./features/backlogs.ts";
import {
  AGEING_FEATURES,
  BULK_FEATURES,
  FEATURES,
  FURTHER_FEATURES,
  writeFeatures,
} from "./features/catalogue.ts";
import { DAY_MS, RECORDED_AT_MS } from "./features/feature.ts";
import { UNIQUE_JOBS } from "./features/jobs.ts";
import { createTarget, sendFollowUps, TARGET_QUEUE, takeChild } from "./features/transit.ts";
import { changeJobsInLog, populateJobs } from "./job-contents.ts";
import { pack, unpack } from "./packed-folders.ts";
import { changePartitionsInLog, populatePartitions } from "./partitioned-contents.ts";
import { clockOf, setClock } from "./shifted-clock.ts";

/** With four nodes, every node lacks one group, and one group can be stopped while another works. */
const NODES = 4;
const KEY = "order-17";
const WAIT_MS = 300_000;

const RECORDINGS = new Map([
  ["queues", { nodes: NODES, record: recordQueues }],
  ["features", { nodes: 1, record: recordFeatures }],
  ["aged", { nodes: 1, record: recordAged }],
  ["log", { nodes: 1, record: recordLog }],
  ["operations", { nodes: 1, record: recordOperations }],
  // With five nodes, group 0 keeps its quorum while a data group has lost its own.
  ["transit", { nodes: 5, record: recordTransit }],
]);

const [name, contents = "", flag] = process.argv.slice(2);
const recording = RECORDINGS.get(contents);
if (recording === undefined)
  throw new Error(`usage: write.ts NAME ${[...RECORDINGS.keys()].join("|")}`);

// Elections are not the subject here, and a busy machine would cause many.
const flags = ["--election-timeout-ms", "8000"];
const cluster = await createCluster({
  id: CLUSTER_ID,
  nodes: recording.nodes,
  flags,
  env: clockOf,
});
// The date is in the past, so a check that depends on the real date fails at once instead of months later.
let now = setClock(cluster.folder, RECORDED_AT_MS);
const client = createClient({ endpoints: cluster.endpoints, timeoutMs: WAIT_MS });
const connection = { client, url: cluster.url(1) };
const backupFolder = join(cluster.folder, "backup");
try {
  cluster.startAll();
  await cluster.leader();
  // Group 0 writes a checkpoint once the cluster has its identity, which must not cover the commands for the log.
  await until(() => cluster.nodes.every(({ id }) => manifestsOf(id, [0]) !== ""), {
    what: "the first checkpoint of group 0",
  });
  await recording.record();
} catch (error) {
  console.error(cluster.logs());
  throw error;
} finally {
  await client.close();
  await cluster.stop();
}

/** Records the queues, data groups, partitions and job control of feature levels 1 to 5. */
async function recordQueues(): Promise<void> {
  await placeReplicas(flag === "--drop-replicas" ? [3, 5, 3] : [3]);
  mkdirSync(backupFolder);
  const plain = await populate(connection, checkpointAll);
  await archiveKey();
  const heldInPartition = await populatePartitions(connection);
  const notes = { key: KEY, heldInPartition, resultId: await populateJobs(client), ...plain };
  await backUp();
  save(BACKUP_FOLDER, pack(backupFolder, { ...notes, writtenAtMs: now() }));
  rmSync(backupFolder, { recursive: true });
  await changePartitionsInLog(client);
  await changeJobsInLog(client);
  const deadLetterId = await strandDeadLetter();
  await stop(cluster.running);
  const all = { ...notes, deadLetterId, nodes: NODES, writtenAtMs: now() };
  save(DATA_FOLDER, pack(cluster.folder, all));
}

/** Records each feature in a checkpoint. */
async function recordFeatures(): Promise<void> {
  await recordCheckpoint(await writeFeatures(connection, "saved", FEATURES), {});
}

/** Records features after compaction and archiving, a detached segment, and a log that follows the checkpoint. */
async function recordAged(): Promise<void> {
  const aged = await writeFeatures(connection, "aged", AGEING_FEATURES);
  await compactAndArchive();
  const saved = await writeFeatures(connection, "saved", { ...FURTHER_FEATURES, ...BULK_FEATURES });
  await recordCheckpoint([...aged, ...saved], { ...AGEING_FEATURES, ...FURTHER_FEATURES });
}

/** Records a checkpoint with the `saved` instances and a log with `logged`, and then a backup and its restore. */
async function recordCheckpoint(saved: readonly unknown[], logged: typeof FEATURES): Promise<void> {
  mkdirSync(backupFolder);
  await backUp();
  const backup = pack(backupFolder, { features: saved, writtenAtMs: now() });
  rmSync(backupFolder, { recursive: true });
  await recordLog(logged, saved);
  save(BACKUP_FOLDER, backup);

  rmSync(cluster.node(1).directory, { recursive: true });
  unpack(backup).writeTo(backupFolder);
  const args = ["restore", join(backupFolder, BACKUP_FILE), ...identityFlags(cluster, 1)];
  const restore = new Program(args, { env: clockOf(cluster.folder) });
  assert.equal((await restore.ended()).code, 0, restore.output);
  rmSync(backupFolder, { recursive: true });
  save(RESTORED_FOLDER, pack(cluster.folder, { features: saved, writtenAtMs: now() }));
}

/** Records features in the log, after the `saved` instances that a checkpoint already holds. */
async function recordLog(logged = FEATURES, saved: readonly unknown[] = []): Promise<void> {
  const checkpoints = manifestsOf(1);
  const features = [...saved, ...(await writeFeatures(connection, "logged", logged))];
  await stop([1]);
  assert.equal(manifestsOf(1), checkpoints, "a checkpoint covers the commands for the log");
  save(DATA_FOLDER, pack(cluster.folder, { features, nodes: 1, writtenAtMs: now() }));
}

/** Records a repository with a manual and an automatic backup, and access keys in a checkpoint and in the log. */
async function recordOperations(): Promise<void> {
  const sealingKey = sealingKeyOf(cluster.folder);
  writeFileSync(sealingKey.KQUEUEY_SEALING_KEY_FILE, "the sealing key of the format fixtures\n");
  const repository = join(cluster.folder, REPOSITORY);
  await client.createQueue(EMPTY_QUEUE);
  await backUp(repository);
  await stop([1]);
  // This makes the first automatic backup due as soon as it is configured.
  now = setClock(cluster.folder, now() + DAY_MS);
  cluster.start(1, sealingKey);
  await cluster.leader();
  const savedKeys = await writeAccessKeys(connection.url, "saved");
  const features = await writeFeatures(connection, "saved", { unique: UNIQUE_JOBS });
  await stop([1]);
  const node = cluster.start(1, { ...sealingKey, KQUEUEY_BACKUP_TO: repository });
  await until(() => node.output.includes("backup.completed"), { what: "an automatic backup" });
  const checkpoints = manifestsOf(1);
  const loggedKeys = await writeAccessKeys(connection.url, "logged");
  await stop([1]);
  assert.equal(manifestsOf(1), checkpoints, "a checkpoint covers the commands for the log");
  const notes = { features, savedKeys, loggedKeys, writtenAtMs: now() };
  save(OPERATIONS_FOLDER, pack(cluster.folder, notes));
}

/**
 * Records messages and a child's report in transit from topics, a deleted and a purged queue, in a checkpoint and a
 * log.
 */
async function recordTransit(): Promise<void> {
  await placeReplicas([3]);
  await createTarget(client);
  const stopped = (await replicasOf(TARGET_QUEUE)).filter((id) => id !== 1).slice(0, 2);
  const sources: string[] = [];
  for (let i = 0; sources.length < 2; i++) {
    await client.createQueue(`source-${i}`);
    const replicas = await replicasOf(`source-${i}`);
    if (!stopped.every((id) => replicas.includes(id))) sources.push(`source-${i}`);
  }
  const [deleted = "", purged = ""] = sources;
  const child = await takeChild(client, deleted, "parent");
  await stop(stopped);
  await child.ack();
  const inTransit = ["parent", ...(await sendFollowUps(client, deleted, "deleted"))];
  inTransit.push(...(await sendFollowUps(client, purged, "purged")));
  await client.deleteQueue(deleted);
  await client.purgeQueue(purged);
  // A node checkpoints its groups to free a full segment that has few live bodies.
  const ids = (await replicasOf(purged)).filter((id) => !stopped.includes(id));
  const groups = [await cluster.groupOf(purged)];
  const before = ids.map((id) => manifestsOf(id, groups));
  await fillSegment(purged);
  await until(() => ids.every((id, i) => manifestsOf(id, groups) !== before[i]), {
    what: "a checkpoint of the outboxes",
  });
  inTransit.push(...(await sendFollowUps(client, purged, "logged")));
  await client.deleteQueue(purged);
  await stop(cluster.running);
  const notes = { inTransit, nodes: cluster.nodes.length, writtenAtMs: now() };
  save(DATA_FOLDER, pack(cluster.folder, notes));
}

/** Makes node 1 archive request ids and counters by skipping time, and compact its first WAL segment by filling it. */
async function compactAndArchive(): Promise<void> {
  await stop([1]);
  now = setClock(cluster.folder, now() + OUTAGE_MS);
  cluster.startAll();
  await client.createQueue("bulk");
  await fillSegment("bulk");
  await until(
    async () => {
      await client.queue("bulk").send("other");
      const { topics } = await client.listTopics();
      if (topics.some(({ isRepartitioning }) => isRepartitioning)) return false;
      return ["keys-", "bodies-"].every((prefix) => filesNamed(1, prefix).length > 0);
    },
    { what: "the archives and a body segment", intervalMsMin: 3_000, timeoutMs: WAIT_MS },
  );
}

/** Passes more data through a queue than fits into a WAL segment. */
async function fillSegment(queueName: string): Promise<void> {
  const queue = client.queue(queueName);
  for (let i = 0; i < BULK_COUNT; i++) {
    await queue.send(BULK_BODY);
    await queue.tombstone(await queue.receive({ waitMs: 10_000 }));
  }
}

function filesNamed(id: number, prefix: string): string[] {
  const { directory } = cluster.node(id);
  return readdirSync(directory, { recursive: true, encoding: "utf8" })
    .filter((path) => basename(path).startsWith(prefix))
    .map((path) => join(directory, path));
}

/** Returns the contents of a node's checkpoint manifests, which change with every checkpoint. */
function manifestsOf(id: number, groups: readonly number[] = [0, 1]): string {
  return groups
    .flatMap((group) => filesOf(cluster.node(id).directory, "manifest", group))
    .map((path) => readFileSync(path, "hex"))
    .join();
}

/** Sets each replication factor in turn. Lowering it leaves drop records in the WAL. */
async function placeReplicas(factors: readonly number[]): Promise<void> {
  const admin = createAdminClient({ endpoints: cluster.endpoints, timeoutMs: WAIT_MS });
  const nodes = cluster.nodes.length;
  for (const replicas of factors) {
    await admin.changePlan?.({ replicas });
    await until(
      async () => {
        const plan = await admin.getPlan?.();
        const { groups } = await cluster.status(1);
        const placed = groups.filter(
          (group) => group.id > 0 && group.replicas.length === Math.min(replicas, nodes),
        );
        return placed.length === nodes && plan?.running.length === 0 && plan.next.length === 0;
      },
      { what: `a replication factor of ${replicas}`, timeoutMs: WAIT_MS },
    );
  }
}

/** A node that serves a backup writes a checkpoint of each of its replicas. */
async function checkpointAll(): Promise<void> {
  for (const url of cluster.endpoints) {
    const isServed = async (): Promise<boolean> => {
      const response = await fetch(`${url}/backup`);
      await response.arrayBuffer();
      return response.ok;
    };
    await until(isServed, { what: `a backup from ${url}` });
  }
}

async function backUp(location = join(backupFolder, BACKUP_FILE)): Promise<void> {
  const program = new Program(["backup", location, "--endpoint", cluster.url(1)]);
  assert.equal((await program.ended()).code, 0, program.output);
}

/** Uses a deduplication key, and waits the minute or two until an active group has archived it to a `keys-*` file. */
async function archiveKey(): Promise<void> {
  await useDeduplicationKey(client, KEY);
  const replicas = await replicasOf("bulk");
  const hasArchive = (id: number): boolean => filesNamed(id, "keys-").length > 0;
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
  const manifestOf = (id: number): string => manifestsOf(id, [group]);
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
