/** A user's TypeScript program. Old and new compilers type-check it, and tsx runs it. */
import { type ClusterClient, createClient, type Message } from "@kqueuey/client";
import { startTestCluster } from "@kqueuey/client/testing";

async function workOnOne(client: ClusterClient): Promise<Message> {
  await client.ensureQueue("typescript");
  const orders = client.queue("typescript");
  await orders.send({ body: "order 1", attributes: { kind: "test" } });
  return new Promise((resolve) => {
    orders.work(async (message, { signal }) => {
      if (!signal.aborted) resolve(message);
    });
  });
}

async function main(): Promise<void> {
  const cluster = await startTestCluster();
  const client: ClusterClient = createClient(cluster);
  const message = await workOnOne(client);
  console.log(message.text, message.attributes["kind"]);
  await client.close();
  await cluster.stop();
}

void main();
