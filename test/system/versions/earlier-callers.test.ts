/**
 * Tests the client library and the command line of the previous release against a new cluster with data groups. They
 * know only a node that has no replica of their queue's group. The library also uses the queue once it is partitioned.
 */
import { type ClusterClient, createClient } from "@kqueuey/client";
import { expect, test } from "vitest";
import { type Cluster, STABLE_LEADERS } from "../harness/cluster.ts";
import { shareCluster } from "../harness/fixture.ts";
import { until } from "../harness/until.ts";
import { buildRelease } from "./earlier-program.ts";
import { CURRENT_LEVEL, PREVIOUS_RELEASE } from "./releases.ts";

const sharedCluster = shareCluster({ nodes: 4, flags: STABLE_LEADERS });

test("the client library of the previous release sends, receives, dead-letters and runs a worker through a node without a replica, with and without partitions", async ({
  skip,
}) => {
  const library = await (await buildRelease(PREVIOUS_RELEASE, skip)).loadClient();
  const name = "library";
  const endpoints = [await createQueues(await sharedCluster(), name)];
  const use = async (discover: boolean): Promise<void> => {
    const client = library.createClient({ endpoints, discover, timeoutMs: 60_000 });
    await useQueue(client, name).finally(() => client.close());
  };
  await use(false);
  // With discovery, the client moves to the leader of group 0, or follows leader hints.
  await use(true);
  await using current = createClient({ endpoints, timeoutMs: 60_000 });
  await current.setQueueAttributes(name, { partitions: 3 });
  await use(true);
});

test("the command line of the previous release manages queues and messages through a node without a replica", async ({
  skip,
}) => {
  const earlier = await buildRelease(PREVIOUS_RELEASE, skip);
  const name = "commands";
  const endpoint = await createQueues(await sharedCluster(), name);
  const kqueuey = async (line: string): Promise<string> =>
    (await earlier.run([...line.split(" "), "--endpoint", endpoint])).stdout;

  expect(await kqueuey("cluster status")).toContain("leader");
  await kqueuey(`queue create ${name}.fifo --fifo`);
  expect(await kqueuey("queue list")).toContain(`${name}.fifo`);
  await kqueuey(`queue delete ${name}.fifo`);
  await kqueuey(`queue set ${name} --visibility-timeout 5m`);
  await kqueuey(`send ${name} hello`);
  expect(JSON.parse(await kqueuey(`queue show ${name} --json`))).toMatchObject({ available: 1 });
  expect(await kqueuey(`message peek ${name}`)).toContain("hello");
  expect(await kqueuey("top --json")).toContain(name);
  expect(await kqueuey("dlq list")).toContain(`${name}-dead`);
  expect(JSON.parse(await kqueuey("cluster lost --json"))).toMatchObject({ count: 0 });
  expect(JSON.parse(await kqueuey("cluster nodes --json"))).toMatchObject({
    level: CURRENT_LEVEL,
  });
  await kqueuey(`queue pause ${name}`);
  await kqueuey(`queue resume ${name}`);
  expect(await kqueuey(`receive ${name} --wait 10s --ack`)).toContain("hello");
  expect(JSON.parse(await kqueuey(`queue show ${name} --json`))).toMatchObject({
    available: 0,
    inFlight: 0,
  });
});

/** Creates a queue whose dead-letter queue is in another group. Returns the URL of a node without a replica of it. */
async function createQueues(cluster: Cluster, name: string): Promise<string> {
  await using client = createClient({ endpoints: cluster.endpoints, timeoutMs: 60_000 });
  const groups = await until(
    async () => {
      const all = (await client.clusterStatus()).groups ?? [];
      const isSettled = all.every((group) => !group.isFounding && group.leaving.length === 0);
      return all.length === 5 && isSettled && all;
    },
    { what: "four active data groups" },
  );
  const dead = `${name}-dead`;
  await client.createQueue(dead);
  await client.createQueue(name);
  await client.setQueueAttributes(name, { deadLetter: { queue: dead, maximumReceives: 2 } });
  const { raftGroup } = await client.describeQueue(name);
  const { replicas = [] } = groups.find(({ id }) => id === raftGroup) ?? {};
  expect(replicas).toHaveLength(3);
  return cluster.url(cluster.running.find((id) => !replicas.includes(id)) ?? 0);
}

/** Uses only methods that the previous release has. */
async function useQueue(client: ClusterClient, name: string): Promise<void> {
  const queue = client.queue(name);
  const { messageId } = await queue.send("fails");
  for (const attempt of [1, 2]) {
    const [message] = await queue.receive({ waitMs: 10_000 });
    expect([message?.id, message?.attempt]).toEqual([messageId, attempt]);
    expect(message?.remainingMs()).toBeGreaterThan(0);
    expect(await message?.extend(60_000)).toBe(true);
    expect(await message?.release()).toBe(true);
  }
  await until(
    async () => {
      expect(await queue.receive()).toEqual([]);
      return (await client.describeQueue(`${name}-dead`)).available === 1;
    },
    { what: "the dead letter" },
  );
  await client.redrive(name);

  const texts = Array.from({ length: 200 }, (_, number) => `order ${number}`);
  const handled = new Set<string>();
  const worker = queue.work(({ text }) => void handled.add(text));
  await queue.sendBatch(texts);
  await expect.poll(() => handled).toEqual(new Set(["fails", ...texts]));
  await worker.stop();
  await expect
    .poll(async () => (await client.listRedrives(name))[0])
    .toMatchObject({ status: "completed", moved: 1 });
  await queue.send("purged");
  await client.purgeQueue(name);
  expect(await client.describeQueue(name)).toMatchObject({ available: 0, inFlight: 0 });
  expect((await client.listQueues()).queues).toContain(name);
  expect((await client.clusterStatus()).nodes).toHaveLength(4);
}
