/** Tests pauses, request ids and leader hints at a node that has no replica of the queue's data group. */
import { encodeUtf8, must } from "@kqueuey/base";
import { expect, test } from "vitest";
import { startRpcServer } from "../../../test/rpc/rpc-server.ts";
import { TestClient } from "../../../test/rpc/stream-client.ts";
import { leaderOfQueue } from "../../api/rpc/leader-hint.ts";
import { MemoryCluster } from "../../testing/memory-cluster.ts";
import type { CallContext } from "../broker.ts";
import { CallAborter } from "../call-signal.ts";
import { QueueDirectory } from "./queue-directory.ts";

const call: CallContext = { principal: "tester", signal: new CallAborter() };
const PLAIN = { attributes: {}, extra: {}, tags: {} };

async function setUp() {
  const cluster = new MemoryCluster({ nodes: 4 });
  await cluster.broker.createQueue(call, "q", PLAIN);
  cluster.advance(200);
  const { group } = must(new QueueDirectory(cluster.node.engine).findLocal("q"), "the queue");
  const outsider = must(
    cluster.nodes.find(({ engine }) => engine.replica(group) === undefined),
    "a node without a replica",
  );
  const send = async (context: Partial<CallContext>, text = "a"): Promise<unknown> => {
    const message = { body: encodeUtf8(text), attributes: [] };
    const [result] = await outsider.broker.send({ ...call, ...context }, "q", [message]);
    return result?.ok === true ? result.sequence : result?.error.code;
  };
  return { cluster, group, outsider, send };
}

test("a pause through a node without a replica withholds messages until it is undone", async () => {
  const { outsider, send } = await setUp();
  const receive = async (): Promise<number> =>
    (await outsider.broker.receive(call, "q", { maxMessages: 1 })).count;
  await send({});
  expect(await outsider.broker.pauseQueue(call, "q", true)).toBe(true);
  expect((await outsider.broker.clusterStatus(call)).pausedQueues).toEqual(["q"]);
  expect(await receive()).toBe(0);
  expect(await outsider.broker.pauseQueue(call, "q", false)).toBe(true);
  expect(await receive()).toBe(1);
});

test("the group's leader deduplicates a retry, but never a first attempt", async () => {
  const { outsider, send } = await setUp();
  const [first, retry] = [{ requestId: "r", isFirstTry: true }, { requestId: "r" }];
  expect([await send(first), await send(retry), await send(first)]).toEqual([1, 1, 2]);
  const receive = async (context: Partial<CallContext>): Promise<unknown> => {
    const options = { maxMessages: 1, waitMs: 0 };
    const { messages } = await outsider.broker.receive({ ...call, ...context }, "q", options);
    return messages[0]?.fencingToken;
  };
  expect([await receive(first), await receive(retry), await receive(first)]).toEqual([1, 1, 2]);
});

test("a first attempt whose response was lost is not stored again by the router's retry", async () => {
  const { cluster, group, outsider, send } = await setUp();
  const { engine } = outsider;
  const leader = engine.leaderOf(group);
  const { onFrame } = engine;
  const REPLY = 3;
  engine.onFrame = (from, channel, bytes) => {
    if (bytes[0] !== REPLY) return onFrame.call(engine, from, channel, bytes);
    engine.onFrame = onFrame;
    engine.onPeerDown(from, channel);
  };
  const sent = send({ requestId: "r", isFirstTry: true });
  await expect.poll(() => engine.leaderOf(group)).toBe(0);
  cluster.advanceUntil("the leader is known again", () => engine.leaderOf(group) === leader);
  cluster.advance(100);
  expect([await sent, await send({})]).toEqual([1, 2]);
});

test("a retry gets its original result although the queue now rejects the message", async () => {
  const { cluster, outsider, send } = await setUp();
  const large = "x".repeat(2_000);
  expect(await send({ requestId: "r" }, large)).toBe(1);
  const attributes = { maximumMessageBytes: 1_024 };
  await cluster.leader.broker.setQueueAttributes(call, "q", { ...PLAIN, attributes });
  cluster.advance(200);
  expect(outsider.engine.isMetadataCurrent).toBe(true);
  expect(await send({ requestId: "r" }, large)).toBe(1);
  expect(await send({ requestId: "other" }, large).catch(() => "rejected")).not.toBeTypeOf(
    "number",
  );
});

test("a response names the leader of the queue's group, and its successor after a failover", async () => {
  const { cluster, group, outsider } = await setUp();
  await using server = await startRpcServer(outsider.broker, {
    leaderUrl: (queue) => `http://node-${leaderOfQueue(outsider.engine, queue)}`,
  });
  const client = new TestClient(server);
  await client.hello();
  for (const requestId of [1, 3]) {
    const old = cluster.leaderOf(group);
    old.engine.schedule(() => old.engine.replica(group)?.raft.stepDownFor("shutdown"));
    cluster.advance(200);
    const hint = `http://node-${cluster.leaderOf(group).id}`;
    expect(cluster.leaderOf(group)).not.toBe(old);
    client.send(requestId, ["a"]);
    expect((await client.next()).leaderUrl).toBe(hint);
    client.receive(requestId + 1);
    expect((await client.next()).leaderUrl).toBe(hint);
  }
  expect(leaderOfQueue(outsider.engine, "missing")).toBe(cluster.leader.id);
});
