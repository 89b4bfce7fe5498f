/**
 * Tests a rolling upgrade from each earlier release to the current version, a rollback and a second upgrade, all under
 * load. After the feature level is raised, the cluster must use data groups, its existing queues must accept
 * partitions and job options, its schedules must continue, and the release must refuse to start.
 */
import { createHash } from "node:crypto";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { type Client, createAdminClient, createClient, type JobClient } from "@kqueuey/client";
import { expect, onTestFailed, onTestFinished, test } from "vitest";
import type { Cluster } from "../harness/cluster.ts";
import { run } from "../harness/commands.ts";
import { prepareCluster } from "../harness/fixture.ts";
import { Program } from "../harness/node-process.ts";
import { freePorts } from "../harness/ports.ts";
import { readinessOf } from "../harness/readiness.ts";
import { call, listAt, numberAt, textAt } from "../harness/rpc.ts";
import { until } from "../harness/until.ts";
import { Workload } from "../harness/workload.ts";
import {
  type BuiltRelease,
  buildRelease,
  GROUPS_LEVEL,
  JOBS_LEVEL,
  PARTITIONS_LEVEL,
  type Release,
} from "./earlier-program.ts";
import { TESTED_RELEASES } from "./releases.ts";
import { rollTo, startWith, stopNode } from "./rolling-restart.ts";

/** The highest feature level of the current version. */
const CURRENT_LEVEL = 6;
const HOUR_MS = 3_600_000;

/** What a client learned from the earlier release about the two messages of the queue `kept`. */
interface Kept {
  readonly receiptHandle: string;
  readonly waitingId: string;
}

test.for(TESTED_RELEASES)(
  "a cluster of release $version loses no message in an upgrade, a rollback and a second upgrade, and then uses data groups and partitions",
  { timeout: 600_000 },
  async (release, { skip }) => {
    const earlier = await buildRelease(release, skip);
    const cluster = await prepareCluster();
    for (const { id } of cluster.nodes) startWith(cluster, id, earlier.program);
    await cluster.leader();
    await using client = createClient({ endpoints: cluster.endpoints, timeoutMs: 60_000 });
    const kept = await storeMessages(client);
    if (release.level >= JOBS_LEVEL) await storeSchedule(client);
    const workloads = [await startWorkload(cluster, "work")];
    const waitForMoreSends = async (): Promise<void> => {
      for (const { history } of workloads) {
        const goal = history.acknowledgedCount + 100;
        await until(() => history.acknowledgedCount >= goal, { what: "100 more sends" });
      }
    };
    await waitForMoreSends();

    await rollTo(cluster, undefined, waitForMoreSends);
    // The earlier release must be able to read a queue that the current version has created.
    await client.createQueue("old-dead");
    if (release.level < PARTITIONS_LEVEL)
      await expect(client.setQueueAttributes("work", { partitions: 2 })).rejects.toMatchObject({
        code: "UNSAFE",
      });
    if (release.level < JOBS_LEVEL)
      await expect(client.setQueueAttributes("work", { maxMessages: 9 })).rejects.toThrow(
        /cluster upgrade/,
      );
    await expect(client.createTopic("events")).rejects.toThrow(/cluster upgrade/);
    if (release.hasBackups) await writeCheckpoints(cluster, client, earlier);
    await rollTo(cluster, earlier.program, waitForMoreSends);
    await rollTo(cluster, undefined, waitForMoreSends);

    // Upgrading the program does not raise the feature level. Only `cluster upgrade` does.
    await expect
      .poll(() => clusterCommand(cluster, "nodes"))
      .toMatchObject({ level: release.level, nextLevel: CURRENT_LEVEL });
    expect(await clusterCommand(cluster, "upgrade")).toMatchObject({ level: CURRENT_LEVEL });
    await waitForGroups(client, 3);
    workloads.push(await startWorkload(cluster, "new-work"));
    await waitForMoreSends();
    expect((await client.describeQueue("new-work")).raftGroup).toBeGreaterThan(0);
    const { raftGroup = 0 } = await client.describeQueue("work");
    expect(raftGroup > 0).toBe(release.level >= GROUPS_LEVEL);
    if (release.level >= JOBS_LEVEL) await expectScheduleKept(client);

    // The messages and the receipt of `kept` stay in its old partition, which is in group 0 for the first releases.
    await expectPartitioning(client, "work", 3);
    await expectPartitioning(client, "kept", release.level < GROUPS_LEVEL ? 1 : 2);
    await expectRefusalToStart(cluster, earlier.program);
    await waitForMoreSends();
    await client.createQueue("new");
    await client.createQueue("new-dead");
    await expectJobControl(client, "old");
    await expectFanOut(client, ["old", "new"]);
    await expectDeadLetter(client, "old", "new-dead");
    await expectDeadLetter(client, "new", "old-dead");

    const joined = await joinNode(cluster);
    await waitForGroups(client, 4);
    await expectMessagesKept(joined, kept);
    await waitForMoreSends();
    await Promise.all(workloads.map((workload) => workload.stopSenders()));
    for (const workload of workloads) {
      workload.startWorkers(2);
      await workload.drain();
      expect(workload.history.violations()).toEqual([]);
    }
  },
);

test.for(TESTED_RELEASES.flatMap((release) => [[1], [2, 3]].map((ids) => ({ ...release, ids }))))(
  "a new cluster whose nodes $ids run release $version works at that release's feature level, and can be upgraded",
  async ({ ids, ...release }, { skip }) => {
    const earlier = await buildRelease(release, skip);
    const cluster = await prepareCluster();
    for (const { id } of cluster.nodes) {
      startWith(cluster, id, ids.includes(id) ? earlier.program : undefined);
    }
    await cluster.leader();
    await using client = createClient({ endpoints: cluster.endpoints, timeoutMs: 60_000 });
    const kept = await storeMessages(client);
    await expectForwarding(cluster, client, release);
    const current = cluster.url(ids.includes(1) ? 2 : 1);
    const level = async (): Promise<number> =>
      numberAt(await call(current, "ClusterService/Status", {}), "level");
    await expect.poll(level).toBe(release.level);

    for (const id of ids) {
      await stopNode(cluster, id);
      startWith(cluster, id, undefined);
      await cluster.leader();
    }
    expect(await clusterCommand(cluster, "upgrade")).toMatchObject({ level: CURRENT_LEVEL });
    await waitForGroups(client, 3);
    await expectMessagesKept(current, kept);
  },
);

/** Creates the queues `old` and `kept`. The latter gets one message in flight and one that waits. */
async function storeMessages(client: Client): Promise<Kept> {
  await client.createQueue("old");
  await client.createQueue("kept", { attributes: { visibilityTimeoutMs: HOUR_MS } });
  const queue = client.queue("kept");
  await queue.send("in flight");
  const [held] = await queue.receive({ waitMs: 10_000 });
  const { messageId } = await queue.send("waiting");
  return { receiptHandle: held?.receiptHandle ?? "", waitingId: messageId };
}

/** Creates the queue `scheduled` with a schedule that keeps at most one message in it. */
async function storeSchedule(client: JobClient): Promise<void> {
  await client.createQueue("scheduled");
  const queue = client.queue("scheduled");
  await queue.putSchedule("report", { everyMs: 1_000, overlap: "skip", message: "tick" });
}

/** Expects that the schedule from `storeSchedule` is listed, and that it sends a message for a later tick. */
async function expectScheduleKept(client: JobClient): Promise<void> {
  const queue = client.queue("scheduled");
  expect((await queue.listSchedules()).schedules).toMatchObject([
    { name: "report", everyMs: 1_000, overlap: "skip", isPaused: false },
  ]);
  // The first message may be from before the upgrade. The second one is sent only after the first is acknowledged.
  for (const ordinal of ["first", "second"]) {
    const messages = await queue.receive({ maxMessages: 10, waitMs: 20_000 });
    const texts = messages.map(({ text }) => text);
    expect(texts, `the ${ordinal} receive`).toEqual(["tick"]);
    await queue.tombstone(messages);
  }
}

/** Expects that every node serves a queue of every group, so that each version forwards calls to the other. */
async function expectForwarding(cluster: Cluster, client: Client, release: Release): Promise<void> {
  const hasGroups = release.level >= GROUPS_LEVEL;
  if (hasGroups) await waitForGroups(client, 3);
  for (const queue of hasGroups ? ["one", "two", "three"] : ["one"]) {
    for (const url of cluster.endpoints) {
      const workload = new Workload({ endpoints: [url], queue });
      await workload.createQueue();
      await workload.send(1);
      expect(await workload.depth()).toMatchObject({ available: 1 });
      expect(await workload.tombstone(await workload.receive(1))).toEqual(["effective"]);
    }
  }
  if (!hasGroups) return;
  for (const url of cluster.endpoints) {
    await using caller = createClient({ endpoints: [url], discover: false, timeoutMs: 60_000 });
    expect((await caller.listQueueStats()).queues).toHaveLength(5);
  }
}

/**
 * Makes every node write checkpoints, by serving a backup to the earlier release. They include a deduplication key and
 * a move task, which higher feature levels store differently.
 */
async function writeCheckpoints(
  cluster: Cluster,
  client: Client,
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

/** Expects that a queue of the earlier release delivers by priority and keeps results. */
async function expectJobControl(client: JobClient, name: string): Promise<void> {
  const queue = client.queue(name);
  const plain = await queue.send("plain");
  const { messageId } = await queue.send({
    body: "urgent",
    priority: "high",
    keepResultMs: HOUR_MS,
  });
  await queue.tombstone(await queue.receive({ maxMessages: 1 }));
  expect((await queue.result(messageId)).status).toBe("done");
  expect(await queue.cancel(plain.messageId)).toBe("cancelled");
}

/** Expects that a publish reaches each of these queues. */
async function expectFanOut(client: Required<JobClient>, names: readonly string[]): Promise<void> {
  const topic = client.topic("events");
  for (const name of names) await topic.subscribe(name);
  await topic.publish("event");
  for (const queue of names.map((name) => client.queue(name))) {
    const messages = await queue.receive({ maxMessages: 10, waitMs: 20_000 });
    expect(messages.map(({ text }) => text)).toEqual(["event"]);
    await queue.tombstone(messages);
  }
}

/** Partitions a queue that has messages, and expects that its new partitions are in data groups. */
async function expectPartitioning(client: Client, queue: string, count: number): Promise<void> {
  await client.setQueueAttributes(queue, { partitions: count });
  const { partitions = [] } = await client.describeQueue(queue);
  const [old, ...added] = partitions;
  expect(old).toMatchObject({ generation: 0, isDraining: true });
  expect(added.filter((each) => each.raftGroup > 0 && !each.isDraining)).toHaveLength(count);
}

async function startWorkload(cluster: Cluster, queue: string): Promise<Workload> {
  const workload = new Workload({ endpoints: cluster.endpoints, queue });
  await workload.createQueue({ visibilityTimeoutMs: 3_000 });
  workload.startSenders(1);
  workload.startWorkers(1);
  return workload;
}

/** Runs a `kqueuey cluster` subcommand and returns its JSON output. */
async function clusterCommand(cluster: Cluster, command: string): Promise<unknown> {
  const { stdout } = await run(["cluster", command, "--endpoint", cluster.url(1), "--json"]);
  return JSON.parse(stdout);
}

/** Waits until there are `count` active data groups. */
async function waitForGroups(client: Client, count: number): Promise<void> {
  await until(
    async () => {
      const { groups = [] } = await client.clusterStatus();
      return groups.filter(({ id, isFounding }) => id > 0 && !isFounding).length === count;
    },
    { what: `${count} active data groups` },
  );
}

/** Expects that `program` refuses a follower's directory and leaves it unchanged. Restarts the node afterwards. */
async function expectRefusalToStart(cluster: Cluster, program: string): Promise<void> {
  const follower = cluster.otherThan(await cluster.leader());
  const { directory } = cluster.node(follower);
  await stopNode(cluster, follower);
  const before = digestsOf(directory);
  const rolledBack = startWith(cluster, follower, program);
  expect((await rolledBack.ended()).code).not.toBe(0);
  expect(rolledBack.output).toMatch(/format 6.*run (the|a) newer/);
  expect(digestsOf(directory)).toEqual(before);
  startWith(cluster, follower, undefined);
  await cluster.leader();
}

/** Returns the path and the digest of every file below `directory`. */
function digestsOf(directory: string): string[] {
  return readdirSync(directory, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => join(entry.parentPath, entry.name))
    .sort()
    .map((path) => `${path} ${createHash("sha256").update(readFileSync(path)).digest("hex")}`);
}

/** Expects that a failed message moves from `source` to `target` with its id, and that a move task returns it. */
async function expectDeadLetter(client: Client, source: string, target: string): Promise<void> {
  await client.setQueueAttributes(source, { deadLetter: { queue: target, maximumReceives: 1 } });
  const queue = client.queue(source);
  const { messageId } = await queue.send("fails");
  await queue.release(await queue.receive({ waitMs: 10_000 }));
  const dead = await until(
    async () => {
      expect(await queue.receive()).toEqual([]);
      return (await client.queue(target).receive({ waitMs: 500 }))[0];
    },
    { what: `a dead letter in queue ${target}` },
  );
  expect([dead.id, dead.text, dead.deadLetterSource]).toEqual([messageId, "fails", source]);
  await dead.release();
  await client.startMoveTask(target);
  const returned = await queue.receive({ maxMessages: 10, waitMs: 20_000 });
  expect(returned.map(({ text }) => text)).toEqual(["fails"]);
  await queue.tombstone(returned);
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

/** Expects that the node at `url` honours the receipt handle and the message id from `storeMessages`. */
async function expectMessagesKept(url: string, kept: Kept): Promise<void> {
  const queue = new Workload({ endpoints: [url], queue: "kept" });
  const received = listAt(await queue.call("Receive", { maxMessages: 10 }), "messages");
  expect(received.map((message) => textAt(message, "messageId"))).toEqual([kept.waitingId]);
  expect(await queue.call("Tombstone", { receiptHandles: [kept.receiptHandle] })).toMatchObject({
    results: [{ outcome: "effective" }],
  });
}
