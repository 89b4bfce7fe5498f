/** Tests the broker's behaviour during startup and the defaults of optional call parameters. */
import { encodeUtf8, must } from "@kqueuey/base";
import { expect, test } from "vitest";
import { MemoryCluster } from "../testing/memory-cluster.ts";
import type { Broker, ReceivedMessage } from "./broker.ts";
import { CallAborter } from "./call-signal.ts";
import { ClusterSecret } from "./calls/cluster-secret.ts";

const call = { principal: "tester", signal: new CallAborter() };
const MESSAGE = { body: encodeUtf8("a"), attributes: [] };

async function setUp(): Promise<MemoryCluster> {
  const cluster = new MemoryCluster();
  await cluster.broker.createQueue(call, "q", { attributes: {}, extra: {}, tags: {} });
  return cluster;
}

async function receive(broker: Broker): Promise<ReceivedMessage> {
  const { messages } = await broker.receive(call, "q", { maxMessages: 1 });
  return must(messages[0], "a message");
}

test("a starting node reports no leader and rejects sends as UNAVAILABLE without storing them", async () => {
  const cluster = await setUp();
  const { node } = cluster;
  cluster.crash(node);
  node.start();
  const unknown = { leader: undefined, level: 1 };
  expect(await node.broker.clusterStatus(call)).toMatchObject({ ...unknown, term: 0 });
  cluster.crash(node);
  cluster.restart(node);
  const status = node.broker.clusterStatus(call);
  const sent = node.broker.send(call, "q", [MESSAGE]).catch((error: unknown) => error);
  expect(await status).toMatchObject({ leader: undefined });
  cluster.advance(5_000);
  expect(await sent).toMatchObject({
    code: "UNAVAILABLE",
    message: "this node is still starting: try again shortly",
  });
  expect(await node.broker.describeQueue(call, "q")).toMatchObject({ available: 0 });
  expect(await node.broker.clusterStatus(call)).toMatchObject({ leader: 1 });
});

test("the cluster secret is cached after the first read", async () => {
  const secret = new ClusterSecret((await setUp()).node.engine);
  expect(secret.get()).toBe(secret.get());
});

test("an expired lease can be extended only if the caller sets the `revives` option", async () => {
  const cluster = await setUp();
  const { broker } = cluster;
  await broker.send(call, "q", [MESSAGE]);
  const { receiptHandle } = await receive(broker);
  cluster.advance(31_000);
  const lease = { receiptHandle, visibilityTimeoutMs: 5_000 };
  expect(await broker.extend(call, "q", [lease])).toMatchObject([{ reason: "stale" }]);
  const revived = await broker.extend(call, "q", [lease], { revives: true });
  expect(revived).toEqual([{ ok: true, effective: true }]);
});

test("a released delivery counts as a receive unless the caller marks it as unprocessed with `notBegun`", async () => {
  const { broker } = await setUp();
  await broker.send(call, "q", [MESSAGE]);
  const release = async (options?: { readonly notBegun: boolean }): Promise<number> => {
    const { receiptHandle, receiveCount } = await receive(broker);
    await broker.release(call, "q", [{ receiptHandle, delayMs: 0 }], options);
    return receiveCount;
  };
  expect([
    await release({ notBegun: true }),
    await release(),
    await release({ notBegun: false }),
    await release(),
  ]).toEqual([1, 1, 2, 3]);
});
