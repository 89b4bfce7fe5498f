/** Tests topics together with access keys, edges, partitions, follow-ups, a full subscriber and a restore. */
import { type ClusterClient, createClient } from "@kqueuey/client";
import { expect, onTestFinished, test } from "vitest";
import { edgesOf } from "../edges/edge-processes.ts";
import type { Cluster } from "../harness/cluster.ts";
import { startCluster } from "../harness/fixture.ts";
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
  await client.topic("events").subscribe("reminders");
  const event = {
    body: "due",
    key: "k",
    at: new Date(Date.now() + 3_600_000),
    priority: "high",
  } as const;
  const { messageId } = await client.topic("events").publish(event);
  await client.updateTopic("events", { attributes: { partitions: 2 } });
  const duplicate = { messageId, duplicate: true };
  expect(await (await connect(source, 2)).topic("events").publish(event)).toMatchObject(duplicate);

  const restored = await connect(await backUpAndRestore(source), 1);
  expect(await restored.topic("events").publish(event)).toMatchObject({ messageId });
  expect(await restored.describeQueue("reminders")).toMatchObject({ available: 0, delayed: 1 });
  await restored.topic(TOPIC).publishBatch([order(3), order(5)]);
  await expectOrders(restored, "all.fifo", [5]);
  await expectOrders(restored, "small.fifo", [1, 3, 4, 5]);
  await expect
    .poll(() => restored.describeTopic(TOPIC))
    .toMatchObject({ counts: { published: 5, backlog: 0, dropped: 0 } });
});

async function connect(cluster: Cluster, node: number): Promise<ClusterClient> {
  await edgesOf(cluster, node, 1);
  const client = createClient({
    endpoints: [cluster.url(node)],
    accessKey: ADMIN,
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
