/** Tests the client against nodes that introduce themselves with a lower feature level or protocol version. */
import { expect, onTestFinished, test } from "vitest";
import { withWelcome } from "../../test/older-transport.ts";
import { createClient } from "../index.ts";
import { createTestCluster } from "../testing/index.ts";

function start(changes: Parameters<typeof withWelcome>[1]) {
  const kq = createTestCluster({ nodes: 1, time: "manual" });
  const transport = withWelcome(kq.transport, changes);
  const client = createClient({ endpoints: kq.endpoints, transport, timeoutMs: 5_000 });
  onTestFinished(() => client.close());
  return { kq, client };
}

test("a node of release 2.0.0 at level 9 is sent the features of its protocol version", async () => {
  const { client } = start({ protocolVersion: 24, featureLevel: 9 });
  await client.createQueue("q");
  await client.setQueueAttributes("q", { retentionMs: 60_000 });
  expect((await client.listQueues({ retentionMs: 60_000 })).queues).toEqual(["q"]);
});
