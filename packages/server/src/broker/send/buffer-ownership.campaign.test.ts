/**
 * Tests that nothing reads a pooled buffer after its release. Each buffer is overwritten when it is released, as the
 * next call could do at any time.
 */
import { WireWriter } from "@kqueuey/contract";
import { afterEach, expect, onTestFinished, test, vi } from "vitest";
import { startRpcServer } from "../../../test/rpc/rpc-server.ts";
import { TestClient } from "../../../test/rpc/stream-client.ts";
import { until } from "../../../test/until.ts";
import { MemoryCluster } from "../../testing/memory-cluster.ts";
import type { Broker } from "../broker.ts";
import { CallAborter } from "../call-signal.ts";
import { CommandWriterPool } from "./command-writer-pool.ts";

const BODY = Buffer.alloc(100_000, "body");
const PACKED = { bytes: BODY, lengths: Uint32Array.of(BODY.length) };
const context = { principal: "test", signal: new CallAborter() };

afterEach(() => {
  vi.restoreAllMocks();
});

async function startCluster(nodes: number): Promise<MemoryCluster> {
  const cluster = new MemoryCluster({ nodes });
  await cluster.broker.createQueue(context, "q", { attributes: {}, extra: {}, tags: {} });
  cluster.advance(500);
  return cluster;
}

function overwriteReleasedCommands() {
  return vi.spyOn(CommandWriterPool.prototype, "recycle").mockImplementation((writer) => {
    writer.view().fill(0xdd);
  });
}

/** Returns for each stored message whether its body is intact. */
async function intactBodies(broker: Broker): Promise<boolean[]> {
  const query = { state: "all", after: 0, limit: 10, bodyBytes: BODY.length } as const;
  const { messages } = await broker.peekMessages(context, "q", query);
  return messages.map(({ body }) => BODY.equals(body));
}

/** Crashes every node but one. Returns a function that restarts them and waits for the election. */
function loseQuorum(cluster: MemoryCluster, survivor: MemoryCluster["node"]): () => void {
  const others = cluster.nodes.filter((node) => node !== survivor);
  for (const node of others) cluster.crash(node);
  return () => {
    for (const node of others) cluster.restart(node);
    cluster.advance(10_000);
  };
}

/** Lets a call run up to the point at which it waits for the cluster's time to advance. */
function yieldToCall(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve));
}

test("a send that is retried after a failover stores its body intact", async () => {
  const cluster = await startCluster(3);
  const recycle = overwriteReleasedCommands();
  const { follower } = cluster;
  const restore = loseQuorum(cluster, follower);
  const sent = follower.broker.sendPacked(context, "q", PACKED);
  await yieldToCall();
  restore();
  await expect(sent).resolves.toMatchObject({ count: 1 });
  expect(recycle).toHaveBeenCalledOnce();
  expect(await intactBodies(follower.broker)).toEqual([true]);
});

test("a send that is cancelled during a failover is not retried from its released buffer", async () => {
  const cluster = await startCluster(3);
  const recycle = vi.spyOn(CommandWriterPool.prototype, "recycle");
  const { follower } = cluster;
  const restore = loseQuorum(cluster, follower);
  const signal = new CallAborter();
  const sent = follower.broker.sendPacked({ ...context, signal }, "q", PACKED);
  await yieldToCall();
  signal.abort();
  await expect(sent).rejects.toMatchObject({ code: "CANCELLED" });
  expect(recycle).toHaveBeenCalledOnce();
  // This buffer is left intact, because only a valid command would show that it was read again.
  restore();
  expect(await intactBodies(follower.broker)).toEqual([]);
});

test("a large response on the stream is written before its buffer is released", async () => {
  const { broker } = await startCluster(1);
  await broker.sendPacked(context, "q", PACKED);
  await using server = await startRpcServer(broker);
  const client = new TestClient(server);
  onTestFinished(() => client.socket.terminate());
  await client.hello();
  const giveBack = vi.spyOn(WireWriter.prototype, "giveBack").mockImplementation((frame) => {
    frame.fill(0xdd);
  });
  client.receive(1);
  expect((await client.received()).map(({ body }) => BODY.equals(body))).toEqual([true]);
  await until(() => giveBack.mock.calls.length > 0);
});
