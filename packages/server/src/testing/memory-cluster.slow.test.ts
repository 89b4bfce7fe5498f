/** Tests that the test controls time in an in-memory cluster, and that the engine's guarantees hold under that time. */
import { encodeUtf8 } from "@kqueuey/base";
import { expect, test } from "vitest";
import { CallAborter } from "../broker/call-signal.ts";
import { QueueDirectory } from "../broker/calls/queue-directory.ts";
import { MemoryCluster } from "./memory-cluster.ts";

const call = { principal: "tester", signal: new CallAborter() };
const NO_SETTINGS = { attributes: {}, extra: {}, tags: {} };

test("a lease expires at exactly the millisecond to which the test advances time", async () => {
  const cluster = new MemoryCluster();
  const { broker } = cluster;
  await broker.createQueue(call, "q", NO_SETTINGS);
  await broker.send(call, "q", [{ body: encodeUtf8("a"), attributes: [] }]);
  const first = await broker.receive(call, "q", { maxMessages: 1 });
  expect(first.count).toBe(1);
  cluster.advance(29_999);
  expect((await broker.receive(call, "q", { maxMessages: 1 })).count).toBe(0);
  cluster.advance(1);
  expect((await broker.receive(call, "q", { maxMessages: 1 })).count).toBe(1);
  cluster.advance(345_600_000);
  expect(await broker.describeQueue(call, "q")).toMatchObject({ available: 0, inFlight: 0 });
});

test("a follower's replica is stale until time advances, but its reads are consistent", async () => {
  const cluster = new MemoryCluster({ nodes: 3 });
  const { leader, follower } = cluster;
  const isReplicated = (): boolean =>
    new QueueDirectory(follower.engine).findLocal("q") !== undefined;
  await leader.broker.createQueue(call, "q", { ...NO_SETTINGS, attributes: { receiveWaitMs: 5 } });
  expect(isReplicated()).toBe(false);
  const view = await follower.broker.describeQueue(call, "q");
  expect(view.attributes.receiveWaitMs).toBe(5);
  cluster.advance(1_000);
  expect(isReplicated()).toBe(true);
});

test("advancing in the longest steps causes no election in any group", () => {
  const cluster = new MemoryCluster({ nodes: 3 });
  const terms = (): number[] => [...cluster.node.engine.replicas()].map(({ role }) => role.term);
  const before = terms();
  cluster.advance(300_000);
  expect(terms()).toEqual(before);
});
