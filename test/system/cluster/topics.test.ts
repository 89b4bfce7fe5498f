/** Tests topics together with access keys, edges, partitions, follow-ups, a full subscriber and a restore. */
import { type ClusterClient, createAdminClient, createClient } from "@kqueuey/client";
import { expect, onTestFinished, test } from "vitest";
import { edgesOf } from "../edges/edge-processes.ts";
import type { Cluster } from "../harness/cluster.ts";
import { startCluster } from "../harness/fixture.ts";
import { call } from "../harness/rpc.ts";
import { until } from "../harness/until.ts";
import { ADMIN, backUpAndRestore, SECURED } from "./secured-cluster.ts";

const TOPIC = "orders.fifo";
const order = (id: number) => ({ data: { id }, groupId: "müller", key: `order-${id}` });

test("copies arrive once and in order from every node, and a backlog survives a restore", async () => {
  const source = await startCluster(SECURED);
  const client = await connect(source, 1);
  const fifo = { contentBasedDeduplication: false, deduplicationScope: "messageGroup" } as const;
  await client.createTopic(TOPIC, { attributes: { partitions: 2, ...fifo } });
  await client.createQueue("all.fifo", { attributes: { partitions: 2, fifo } });
  await client.createQueue("small.fifo", { attributes: { maxMessages: 1 } });
  await client.createQueue("checkout");
  const topic = client.topic(TOPIC);
  await topic.subscribe("all.fifo");
  await topic.subscribe("small.fifo", { filter: { id: [{ "anything-but": 2 }] } });

  for (const node of [1, 2, 3])
    await (await connect(source, node)).topic(TOPIC).publish(order(node));
  await client.updateTopic(TOPIC, { attributes: { partitions: 3 } });
  const worker = client.queue("checkout").work((_, context) => void context.send(topic, order(4)));
  await client.queue("checkout").call("pay");
  await worker.stop();
  await expectOrders(client, "all.fifo", [1, 2, 3, 4]);
  await expect
    .poll(() => client.describeTopic(TOPIC))
    .toMatchObject({ counts: { published: 4, backlog: 2 } });

  await client.createQueue("reminders");
  await client.createQueue("audit", { attributes: { partitions: 2 } });
  await client.topic("events").subscribe("audit");
  await client.topic("events").subscribe("reminders");
  const event = {
    body: "due",
    key: "k",
    at: new Date(Date.now() + 3_600_000),
    priority: "high",
  } as const;
  const { messageId, matched } = await client.topic("events").publish(event);
  expect(matched).toBe(2);
  await client.updateTopic("events", { attributes: { partitions: 2 } });
  const duplicate = { messageId, duplicate: true };
  expect(await (await connect(source, 2)).topic("events").publish(event)).toMatchObject(duplicate);

  await expectSearchWithinRights(source, messageId);

  const restored = await connect(await backUpAndRestore(source), 1);
  expect(await restored.topic("events").publish(event)).toMatchObject({ messageId });
  expect(await restored.describeQueue("reminders")).toMatchObject({ available: 0, delayed: 1 });
  await expect.poll(() => findQueues(restored, messageId)).toEqual(["audit", "reminders"]);
  await restored.topic(TOPIC).publishBatch([order(3), order(5)]);
  await expectOrders(restored, "all.fifo", [5]);
  await expectOrders(restored, "small.fifo", [1, 3, 4, 5]);
  await expect
    .poll(() => restored.describeTopic(TOPIC))
    .toMatchObject({ counts: { published: 5, backlog: 0, dropped: 0 } });
});

/** Through every node, a key finds only the copy in the queue that it may receive from. */
async function expectSearchWithinRights(cluster: Cluster, publishId: string): Promise<void> {
  const admin = createAdminClient({ endpoints: cluster.endpoints, accessKey: ADMIN });
  const { secret } = await admin.createKey("auditor", { allow: ["receive:audit", "send"] });
  for (const node of [1, 2, 3]) {
    const accessKey = { id: "auditor", secret };
    await until(() => call(cluster.url(node), "QueueService/ListQueues", {}, { accessKey }), {
      what: `node ${node} to accept the access key`,
    });
    const client = await connect(cluster, node, accessKey);
    await expect
      .poll(() => client.findMessages(publishId))
      .toMatchObject({
        matches: [{ queue: "audit", state: "delayed", message: { publishId } }],
        gaps: [{ reason: "no_history", queues: ["audit"] }],
        examined: 1,
        queuesSearched: 1,
      });
    for (const queue of ["reminders", "missing"])
      await expect(client.findMessages("due", { queues: [queue] })).rejects.toMatchObject({
        code: "ACCESS_DENIED",
      });
  }
}

async function findQueues(client: ClusterClient, text: string): Promise<string[]> {
  return (await client.findMessages(text)).matches.map(({ queue }) => queue);
}

async function connect(cluster: Cluster, node: number, accessKey = ADMIN): Promise<ClusterClient> {
  await edgesOf(cluster, node, 1);
  const client = createClient({
    endpoints: [cluster.url(node)],
    accessKey,
    discover: false,
  });
  onTestFinished(() => client.close());
  return client;
}

async function expectOrders(
  client: ClusterClient,
  queue: string,
  ids: readonly number[],
): Promise<void> {
  const seen: number[] = [];
  const worker = client.queue<{ id: number }>(queue).work(({ data }) => void seen.push(data.id));
  await expect.poll(() => seen).toEqual(ids);
  await worker.stop();
}
