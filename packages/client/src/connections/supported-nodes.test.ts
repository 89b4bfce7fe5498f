/** Tests the client against nodes that introduce themselves with a lower feature level or protocol version. */
import { PROTOCOL_VERSION_MIN } from "@kqueuey/contract";
import { expect, onTestFinished, test } from "vitest";
import { withWelcome } from "../../test/older-transport.ts";
import { createClient } from "../index.ts";
import { createTestCluster } from "../testing/index.ts";

const ADVICE = expect.stringContaining("run kqueuey cluster upgrade");

function start(changes: Parameters<typeof withWelcome>[1]) {
  const kq = createTestCluster({ nodes: 1, time: "manual" });
  const transport = withWelcome(kq.transport, changes);
  const client = createClient({ endpoints: kq.endpoints, transport, timeoutMs: 5_000 });
  onTestFinished(() => client.close());
  return { kq, client };
}

test("a call to a cluster below level 9 fails with the command that upgrades it", async () => {
  const { kq, client } = start({ featureLevel: 8 });
  const outcome = client.createQueue("q").catch((error: unknown) => error);
  await kq.advance(6_000);
  expect(await outcome).toMatchObject({ code: "UNAVAILABLE", message: ADVICE });
});

test("a call waits for a node that announces level 8 only while it starts", async () => {
  const welcome = { featureLevel: 8 };
  const { kq, client } = start(welcome);
  const outcome = client.createQueue("q");
  await kq.advance(1_000);
  welcome.featureLevel = 9;
  await kq.advance(3_000);
  expect(await outcome).toEqual({ created: true });
});

test("a node of release 2.0.0 at level 9 is sent the features of its protocol version", async () => {
  const { client } = start({ protocolVersion: 24, featureLevel: 9 });
  await client.createQueue("q");
  await client.setQueueAttributes("q", { retentionMs: 60_000 });
  expect((await client.listQueues({ retentionMs: 60_000 })).queues).toEqual(["q"]);
});

test("a node of release 1.3.0 is not sent a retention that it would ignore", async () => {
  const { client } = start({ protocolVersion: PROTOCOL_VERSION_MIN, featureLevel: 9 });
  await client.createQueue("q");
  const refusal = { code: "UNSUPPORTED", message: ADVICE };
  await expect(client.setQueueAttributes("q", { retentionMs: null })).rejects.toMatchObject(
    refusal,
  );
  await expect(client.listQueues({ retentionMs: 60_000 })).rejects.toMatchObject(refusal);
});
